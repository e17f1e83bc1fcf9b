#pragma once

#include <optional>
#include <string>

#include "client/appendfs.h"
#include "common/security/identity_file.h"
#include "common/security/join_token.h"
#include "common/status.h"

namespace appendfs::cli {

// Decides about a join on a host that may have joined before. Returns the host's saved identity if
// the cluster accepts it and the token would give the same, and nullopt if the host should join.
// Returns ENTRY_EXISTS if the join would take access from a running mount. Uses `identity` and
// `timeout` of the options, and changes nothing.
absl::StatusOr<std::optional<StoredIdentity>> FindServingIdentity(const JoinToken& token,
                                                                  const std::string& name,
                                                                  ClientOptions options);

}  // namespace appendfs::cli
