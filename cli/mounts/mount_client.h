#pragma once

#include <chrono>
#include <memory>
#include <string>

#include "common/status.h"
#include "proto/mount.pb.h"

namespace appendfs::cli {

// Client for the control socket of a local mount daemon. Hides gRPC from the subcommands.
// Thread-safe.
class MountClient {
 public:
  // Does not connect to the daemon until the first call.
  MountClient(const std::string& socket, std::chrono::milliseconds timeout);
  ~MountClient();

  // `GetStats` and `Abort` fail with UNREACHABLE (no daemon listens on the socket, or this user may
  // not use it), TIMED_OUT or VERSION_MISMATCH.
  absl::StatusOr<v1::GetMountStatsResponse> GetStats();
  absl::StatusOr<v1::AbortMountResponse> Abort();
  // Also returns the errors of Client::ReportSpool.
  absl::Status ReportSpool();
  // Also returns the errors of Client::DropBacklog.
  absl::StatusOr<v1::DropBacklogResponse> DropBacklog(v1::DropBacklogRequest request);
  // May also fail because the daemon was replaced before it could respond.
  absl::Status Restart();

 private:
  class Implementation;
  std::unique_ptr<Implementation> implementation_;
};

}  // namespace appendfs::cli
