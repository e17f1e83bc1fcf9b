#pragma once

#include <functional>
#include <memory>
#include <string>

#include "chunkserver/archive/access_client.h"
#include "common/security/credentials.h"

namespace appendfs {

// Returns a client that sends each call to the address that `leader` returns at that moment.
std::unique_ptr<ArchiveAccessClient> MakeGrpcAccessClient(std::function<std::string()> leader,
                                                          std::shared_ptr<Credentials> credentials);

}  // namespace appendfs
