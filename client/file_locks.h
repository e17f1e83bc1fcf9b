#pragma once

#include <atomic>
#include <memory>
#include <optional>

#include "absl/functional/any_invocable.h"
#include "common/file_lock.h"
#include "common/status.h"

namespace appendfs {

enum class LockOutcome { kGranted, kCollides, kDeadlock };

// A user of a locked file that must stop if the lock is lost. The library sets `lost` when that
// happens, and never clears it.
struct LockUser {
  std::atomic<bool> lost = false;
  // Raised from before the user checks `lost` until it has queued its record. The library then
  // knows that the record belongs to the lost lock.
  std::atomic<int> writes = 0;
};

// Advisory locks, as in flock(2) and fcntl(2), across all clients of the cluster. Obtained from
// Client::locks (appendfs.h). Thread-safe. Callbacks run on a library thread or on the calling
// thread, and must not block.
class FileLocks {
 public:
  virtual ~FileLocks() = default;

  // Lock waits for the cluster only for the client's timeout. With `wait`, it waits for another
  // holder without a limit, until the lock is granted or the caller's Interruption fires. In that
  // case `done` receives INTERRUPTED, and no new lock is held.
  using Done = absl::AnyInvocable<void(absl::StatusOr<LockOutcome>) &&>;
  virtual void Lock(const FileLock& lock, bool wait, std::shared_ptr<LockUser> user, Done done) = 0;
  // Releases the lock, once the appends that are queued for the file have completed. If they take
  // long, `done` is called without waiting for them. If the master is unreachable for longer than
  // the timeout, `done` receives that error, and the unlock is retried in the background.
  virtual void Unlock(const FileLock& lock, Done done) = 0;
  // Returns true if the owner of `lock` has any lock of that kind on the file. Sends no request,
  // and is nearly free if the client has no locks.
  virtual bool HasAny(const FileLock& lock) const = 0;

  struct Holder {
    bool ours = false;  // the lock is held by this client
    FileLock lock;
  };
  // Returns a lock that conflicts with `lock`, if there is one. Blocks.
  virtual absl::StatusOr<std::optional<Holder>> Test(const FileLock& lock) = 0;
};

}  // namespace appendfs
