#pragma once

#include <memory>

#include "cli/support/master_admin_client.h"
#include "client/appendfs.h"

namespace appendfs::csi {

// Returns a client for the operator RPCs of one CSI request, with the masters and the identity of
// `options`. It tries the current leader first, so an unresponsive master does not add a timeout to
// every RPC.
absl::StatusOr<std::unique_ptr<cli::MasterAdminClient>> ConnectAdmin(const ClientOptions& options);

// Treats NO_ENTRY as success, for removals that may be repeated.
inline absl::Status IgnoreMissing(const absl::Status& status) {
  return HasReason(status, v1::NO_ENTRY) ? absl::OkStatus() : status;
}

}  // namespace appendfs::csi
