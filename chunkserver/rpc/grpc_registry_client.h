#pragma once

#include <memory>
#include <string>

#include "chunkserver/engine/registry_client.h"
#include "common/security/credentials.h"

namespace appendfs {

// Returns a gRPC client for one master's ServerRegistry. Heartbeats time out after `timeout`.
// Registrations and replica reports take the master longer, and have minimum timeouts of their own.
// Connecting may take half of `timeout`, and at least a second.
std::unique_ptr<RegistryClient> MakeGrpcRegistryClient(const std::string& address, Duration timeout,
                                                       std::shared_ptr<Credentials> credentials);

}  // namespace appendfs
