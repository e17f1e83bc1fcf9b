#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "client/file_locks.h"
#include "client/restart/request_journal.h"
#include "client/restart/shared_records.h"
#include "common/file_lock.h"
#include "common/ids.h"

namespace appendfs {

// A copy of a client's file locks in shared memory. The master keeps the locks of a session while
// its process is replaced, but the next process needs this copy to release them, and to reclaim
// them after a failover. Thread-safe.
class LockJournal {
 public:
  using Users = std::set<std::shared_ptr<LockUser>>;

  LockJournal(SharedRecords& records, RequestJournal& requests)
      : records_(records), requests_(requests) {}

  // Returns the LockUser of a handle, which is marked if an earlier process lost its locks.
  std::shared_ptr<LockUser> UserOf(uint64_t handle);
  void OnHandleReleased(uint64_t handle);
  void OnLost(const Users& users);

  // The locks of one owner on one file. The span and mode of `owner` are unused.
  struct Held {
    FileLock owner;
    ClientId client;
    std::vector<LockRanges::Range> ranges;
    Users users;
  };
  // The locks that the master has granted are kept apart from those of the option `local_lock`.
  enum class Scope { kCluster, kLocal };
  // Stores the locks, or erases them if there are no ranges.
  void Save(const Held& held, Scope scope = Scope::kCluster);
  std::vector<Held> LoadHeld(Scope scope = Scope::kCluster);

  // Returns the number that an earlier process used for the lock call of this request, or 0.
  uint64_t FindCall(uint64_t request) const;
  // Returns an unused call number, and notes it for `request`, which may be 0.
  uint64_t NewCall(uint64_t request);
  uint64_t last_call() const { return records_.GetCounter(Counter::kLockCalls); }

  // An unlock must reach the master even if its request has been answered.
  void BeginUnlock(uint64_t call, const FileLock& lock);
  void EndUnlock(uint64_t call) { records_.Erase({RecordKind::kUnlock, call}); }
  std::vector<std::pair<uint64_t, FileLock>> LoadUnlocks() const;

 private:
  std::vector<uint64_t> HandlesOf(const Users& users) const;

  SharedRecords& records_;
  RequestJournal& requests_;

  mutable absl::Mutex mutex_;
  absl::flat_hash_map<uint64_t, std::shared_ptr<LockUser>> users_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_map<const LockUser*, uint64_t> handles_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
