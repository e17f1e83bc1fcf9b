#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "client/file_locks.h"
#include "client/restart/lock_journal.h"
#include "common/lock_table.h"

namespace appendfs::fuse {

// The locks of a host's own directory, or of a mount with the option `local_lock`. They exclude
// only the programs of this mount, and need no request. The inode of a lock is a log id, or the
// provisional number of a file that was created during an outage. Owned by MountState. Thread-safe.
class LocalLocks final : public FileLocks {
 public:
  // `log_of` returns the log id for a provisional number, or a provisional number while there is
  // none. With a `journal`, the locks are kept there, and start as an earlier daemon has left them.
  LocalLocks(std::function<InodeId(InodeId)> log_of, LockJournal* journal);

  void Lock(const FileLock& lock, bool wait, std::shared_ptr<LockUser> user, Done done) override;
  void Unlock(const FileLock& lock, Done done) override;
  bool HasAny(const FileLock& lock) const override;
  absl::StatusOr<std::optional<Holder>> Test(const FileLock& lock) override;

 private:
  struct Waiter {
    FileLock lock;
    Done done;
  };

  // Moves the locks of the files that have got their log, and returns `lock` for its log.
  FileLock OnLog(FileLock lock) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Save(const FileLock& lock) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Unlocks the mutex, and answers the waiters that have got their locks.
  void UnlockAndAnswer() ABSL_UNLOCK_FUNCTION(mutex_);
  void Withdraw(uint64_t number, const absl::Status& why);

  const std::function<InodeId(InodeId)> log_of_;
  LockJournal* const journal_;
  std::atomic<bool> is_empty_ = true;  // lets a close skip the mutex

  mutable absl::Mutex mutex_;
  mutable LockTable table_ ABSL_GUARDED_BY(mutex_);
  // The log of each provisional number that was locked. The client forgets that before the kernel.
  mutable std::map<InodeId, InodeId> logs_ ABSL_GUARDED_BY(mutex_);
  mutable std::vector<InodeId> unresolved_ ABSL_GUARDED_BY(mutex_);
  std::map<uint64_t, Waiter> waiters_ ABSL_GUARDED_BY(mutex_);  // by the number of the call
  uint64_t last_number_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace appendfs::fuse
