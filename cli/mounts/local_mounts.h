#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "common/os/mount_table.h"
#include "common/status.h"
#include "proto/mount.pb.h"

namespace appendfs::cli {

// Timeout for requests to a mount daemon. It is short, because a running daemon responds
// immediately.
inline constexpr std::chrono::milliseconds kDaemonTimeout{3000};
// How long `umount` waits for the daemon to exit. Slightly longer than the daemon's default
// --timeout, for which it tries to flush before it exits.
inline constexpr std::chrono::milliseconds kShutdownTimeout{35000};

// The state of a local mount, determined without blocking on the mount.
enum class MountState {
  kServing,       // the mount's daemon responds
  kOffline,       // the daemon responds, but reaches no master, so its records stay in the spool
  kUnresponsive,  // the control socket does not respond in time, or denies this user
  kDead,          // the daemon is gone: every access to the mount fails with ENOTCONN
};
std::string_view StateName(MountState state);

struct MountReport {
  MountEntry mount;
  MountState state = MountState::kUnresponsive;
  std::optional<v1::GetMountStatsResponse> stats;  // set only if `state` is kServing or kOffline
  absl::Status error;                              // set if the daemon does not respond
};

// Queries the local mounts, waiting at most `timeout` for each.
absl::StatusOr<std::vector<MountReport>> ReportMounts(std::chrono::milliseconds timeout);
MountReport ReportMount(const MountEntry& mount, std::chrono::milliseconds timeout);

// Returns the mount at `path`, which may be relative, without accessing the mount itself. Returns
// NO_ENTRY if there is none.
absl::StatusOr<MountEntry> FindMountAt(const std::string& path);
// Returns true if the mount has a keeper. `pid` is then the keeper's.
inline bool HasKeeper(const v1::GetMountStatsResponse& stats) {
  return stats.daemon_pid() != stats.pid();
}

// Returns the path of the daemon's control socket.
std::string SocketOf(const MountEntry& mount);
// Returns NOT_PERMITTED if a user other than the mount's owner could have created the control
// socket.
absl::Status CheckSocketOf(const MountEntry& mount);

// Returns true if accesses to the mount fail with ENOTCONN because its daemon is gone. The check
// may hang, so it runs in a separate thread for at most `timeout`.
bool IsDead(const std::string& mountpoint, std::chrono::milliseconds timeout);

// Unmounts, through fusermount3 if this user lacks the privilege. A busy mount gives NOT_PERMITTED,
// unless `lazy` is set: then it is detached now and released after its last use. Does not wait for
// the daemon.
absl::Status Detach(const std::string& mountpoint, bool lazy);

}  // namespace appendfs::cli
