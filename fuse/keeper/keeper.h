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

// Counts the requests to stop a mount. The first one flushes the queues, and the second discards
// them. SIGHUP never adds to another signal, because systemd sends it right after SIGTERM.
class StopSignalCounter {
 public:
  void Add(int signal) { (signal == SIGHUP ? hangups_ : others_)++; }
  int count() const { return others_ == 0 && hangups_ > 0 ? 1 : others_; }

 private:
  int hangups_ = 0, others_ = 0;
};

// Returns an error if the next daemon would fail to start, so that the current one must stay.
using SuccessorCheck = std::function<absl::Status()>;

// Returns an error if the kernel or this process's limits do not allow a keeper.
absl::Status CheckKeeperSupport(const MountOptions& options);

// Runs the keeper of a mount (docs/design/keeper.md): starts a daemon, holds /dev/fuse and the
// shared memory, and starts another daemon whenever one ends without unmounting. Forwards SIGTERM,
// SIGINT and SIGHUP. Calls `ready` when the first daemon serves. The daemon dies with the keeper.
//
// Returns the wait status (waitpid(2)) of the last daemon, or an error if the keeper has given up.
// Other threads of the process must block all signals. The process must exit afterwards.
absl::StatusOr<int> RunKeeper(const MountOptions& options, const std::function<void()>& ready,
                              const SuccessorCheck& check_successor = nullptr);

}  // namespace appendfs::fuse
