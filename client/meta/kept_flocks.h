#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "client/meta/master_locks.h"
#include "common/util/lru_map.h"

namespace appendfs {

// Keeps an exclusive flock after its release, and passes it among the client's owners
// (docs/design/waiting-and-locks.md#kept-locks). It shares the mutex of MasterLocks, so that a lock
// cannot be lost while it changes hands. Thread-safe.
class MasterLocks::KeptFlocks {
 public:
  explicit KeptFlocks(MasterLocks& locks) : locks_(locks) {}

  void Restore();
  // Returns whether the owner of `lock` holds it, or nullopt if the file has no kept lock.
  std::optional<bool> IsHeldBy(const FileLock& lock) const;
  // If the owner of `lock` holds a kept lock, ends the keeping, and returns the owner that the
  // master knows.
  std::optional<uint64_t> EndKeepingFor(const FileLock& lock);
  // Returns true if the request waits for a kept lock, or has been answered.
  bool ServeLocally(const CallPtr& call);
  // Returns true if the unlock is that of a kept lock, and has taken `done`.
  bool Unlock(const FileLock& lock, Done& done);
  // Answers the waiters that it can, and releases a lock that may not be kept any longer.
  // `unlocked` is the callback of the holder's unlock, if that is the occasion.
  void ServeWaiters(InodeId inode, Done unlocked = nullptr);
  // Call it after locks may have been lost.
  void ServeAllWaiters();

 private:
  // An exclusive flock that the owners in this client take in turns. The master and `held_` know it
  // under the owner that asked first.
  struct Kept {
    enum class State { kRequested, kGranted, kReleasing } state = State::kRequested;
    uint64_t owner = 0;
    std::optional<uint64_t> holder = {};  // unset while no program holds the lock
    uint64_t number = 0;                  // of the request that the master has granted
    Duration until{};                     // the lock passes to another owner only before this
    std::vector<CallPtr> waiters = {};    // they have not been sent to the master
  };
  // A dead host blocks the lock that it has kept. So it is kept only if the next request is likely
  // to come from this client.
  struct FlockUse {
    Duration repeats_until{};    // a request before this continues a series
    Duration contended_until{};  // set by a recall
  };

  void OnAnswered(const Call& call, bool is_granted);
  void OnKeepingEnded(v1::KeepLockRequest request, bool is_recalled);
  // Returns the waiter's outcome, or nullopt if it must go on waiting.
  std::optional<LockOutcome> ServeWaiter(const Call& call, Kept& kept, Held& held)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(locks_.mutex_);
  // Forgets the file's Kept, and starts its waiters over.
  void End(InodeId inode);

  MasterLocks& locks_;
  std::map<InodeId, Kept> kept_ ABSL_GUARDED_BY(locks_.mutex_);
  LruMap<InodeId, FlockUse> flock_use_ ABSL_GUARDED_BY(locks_.mutex_){1000};
};

}  // namespace appendfs
