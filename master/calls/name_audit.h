#pragma once

#include <optional>

#include "common/security/audit.h"
#include "master/calls/leader_context.h"
#include "master/calls/peer_registry.h"
#include "proto/master.pb.h"

namespace appendfs {

// These return the audit entry for a removal or a rename, without its address and result, or
// nullopt unless the caller is an operator. Call them before the change, while its paths exist.
std::optional<AuditEntry> AuditEntryFor(const LeaderContext& context, const Caller& caller,
                                        const v1::UnlinkRequest& request);
std::optional<AuditEntry> AuditEntryFor(const LeaderContext& context, const Caller& caller,
                                        const v1::RenameRequest& request);

}  // namespace appendfs
