#pragma once

#include <sys/types.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "fuse/keeper/keeper_channel.h"

namespace appendfs::fuse {

// Expires the kernel's directory entries through a small child process of the daemon.
//
// The kernel makes such an invalidation wait for the directory's lock, and not even SIGKILL ends
// the wait. If a pending request held that lock, a killed daemon would never exit, and its keeper
// could never start the daemon that answers the request. The child may wait instead: it holds
// nothing that the next daemon needs, and it exits when it has finished the dead daemon's work.
//
// Add and Flush must be called by one thread at a time. Stop is thread-safe.
class EntryInvalidator {
 public:
  // Forks the child. Call it while the daemon has one thread and little memory. Returns null if the
  // child cannot be started.
  static std::unique_ptr<EntryInvalidator> Start();

  // Passes /dev/fuse to the child. Call it before the first Add.
  void Attach(int device);
  void Add(uint64_t parent, std::string_view name);
  // Waits until the kernel has expired all added entries. Returns false if the child has ended.
  bool Flush();
  // Ends a running Flush, and makes all later ones fail.
  void Stop();

 private:
  EntryInvalidator(UniqueFd socket, pid_t child) : channel_(std::move(socket)), child_(child) {}
  void SendBatch();

  const KeeperChannel channel_;
  const pid_t child_;
  std::string batch_;  // kernel notifications that are not sent yet
  bool has_failed_ = false;
  std::atomic<bool> is_stopped_ = false;
};

}  // namespace appendfs::fuse
