#pragma once

#include <csignal>
#include <functional>

#include "common/status.h"
#include "fuse/state/options.h"

namespace appendfs::fuse {

// The first argument of a daemon that a keeper has started. The next is the descriptor of its
// KeeperChannel. A release without a keeper rejects this flag and exits.
inline constexpr char kDaemonFlag[] = "--keeper-daemon";

// Makes a keeper replace its daemon with the installed program.
inline constexpr int kRestartSignal = SIGUSR2;

// Returns an error if the kernel or this process's limits do not allow a keeper.
absl::Status CheckKeeperSupport(const MountOptions& options);

// Runs the keeper of a mount (docs/design/keeper.md): starts a daemon, holds /dev/fuse and the
// shared memory, and starts another daemon whenever one ends without unmounting. Forwards SIGTERM,
// SIGINT and SIGHUP. Calls `ready` when the first daemon serves. The daemon dies with the keeper.
//
// Returns the wait status (waitpid(2)) of the last daemon, or an error if the keeper has given up.
// The process must have no other thread, and must exit afterwards.
absl::StatusOr<int> RunKeeper(const MountOptions& options, const std::function<void()>& ready);

}  // namespace appendfs::fuse
