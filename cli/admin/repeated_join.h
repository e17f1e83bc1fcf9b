#pragma once

#include <optional>
#include <string>

#include "client/appendfs.h"
#include "common/security/identity_file.h"
#include "common/security/join_token.h"
#include "common/status.h"

namespace appendfs::cli {

// What a join does on a host that may have joined before.
struct JoinPlan {
  std::optional<StoredIdentity> kept;  // the saved identity, if the token would give the same
  std::string name;                    // otherwise the name to request
  std::string mount_point;             // a running mount that would load the new identity
};

// Returns ENTRY_EXISTS if the join would take access from a running mount, unless it `replaces` the
// identity in any case. Uses `identity` and `timeout` of the options, and changes nothing.
absl::StatusOr<JoinPlan> PlanJoin(const JoinToken& token, const std::string& name, bool replaces,
                                  ClientOptions options);

}  // namespace appendfs::cli
