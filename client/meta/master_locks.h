#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "client/append/append_guards.h"
#include "client/file_locks.h"
#include "client/restart/lock_journal.h"
#include "client/rpc/lock_client.h"
#include "client/rpc/session.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/status.h"

namespace appendfs {

// Implements FileLocks with requests to the master. Held locks are also recorded here, so that they
// can be reclaimed after a master restart or failover. When the session expires, the next one takes
// them again. The users of a lock that has passed on are notified.
//
// A lock covers the appends that were queued under it: it is released only after they have
// completed, and until then they carry its guard (AppendGuards). Owned by the client. Thread-safe.
class MasterLocks final : public FileLocks {
 public:
  struct Appends {
    AppendGuards& guards;
    // Calls its second argument as Appender::AfterDelivery does.
    std::function<void(InodeId, absl::AnyInvocable<void() &&>)> after_delivery;
  };
  MasterLocks(std::unique_ptr<LockClient> master, Session& session, const Clock& clock,
              Executor& timers, Duration timeout, Appends appends, LockJournal* journal = nullptr);
  ~MasterLocks() override;

  // Takes over the locks, unfinished unlocks and guards of an earlier process. Call it before any
  // other method, once the appenders have that process's records.
  void Restore();
  // Stops all callbacks from the master. Afterwards `timers` may be destroyed, and then this
  // object.
  void Stop() { master_->Stop(); }

  void Lock(const FileLock& lock, bool wait, std::shared_ptr<LockUser> user, Done done) override;
  void Unlock(const FileLock& lock, Done done) override;
  bool HasAny(const FileLock& lock) const override;
  absl::StatusOr<std::optional<Holder>> Test(const FileLock& lock) override;

  // Reclaims all held locks from a restarted master, which knows the session but none of its locks.
  // An error means that the reclaim must be retried. Blocks.
  absl::Status Reclaim(ClientId client);
  // A new session has replaced the old one. Asks for its locks in the background.
  void OnNewSession(ClientId client);
  // The master has refused the file's guard: its locks are lost.
  void OnGuardRefused(InodeId inode);

 private:
  struct Key {
    InodeId inode;
    bool whole_file = false;
    uint64_t owner = 0;
    auto operator<=>(const Key&) const = default;
  };
  struct Held {
    LockRanges ranges;
    int32_t pid = 0;
    // The handles to notify if the lock is lost; a process may lock through several handles.
    std::set<std::shared_ptr<LockUser>> users;
  };
  // One lock or unlock call, across all its retries.
  struct Call {
    FileLock lock;
    v1::SetLockRequest::Action action{};
    std::atomic<uint64_t> number = 0;
    uint64_t request = 0;  // see RequestJournal
    // An earlier process has sent this call, and may have withdrawn it too.
    std::atomic<bool> is_inherited = false;
    std::atomic<bool> awaits_delivery = false;  // a downgrade waits for the file's appends
    bool has_in_doubt = false;                  // see v1::SetLockRequest
    // When the call fails for lack of the cluster. Waiting for a holder moves it.
    std::atomic<Duration> deadline{};
    std::shared_ptr<LockUser> user;
    absl::Mutex mutex;
    Done done ABSL_GUARDED_BY(mutex);  // null once the call has completed
    bool sent ABSL_GUARDED_BY(mutex) = false;
    bool interrupted ABSL_GUARDED_BY(mutex) = false;
  };
  using CallPtr = std::shared_ptr<Call>;
  // An owner's unlocks of a file that the master has not yet acknowledged. A retry of them may
  // arrive at any time until then and would release newer locks too, so the owner's next lock
  // requests are queued behind them.
  struct Unlocks {
    size_t unanswered = 0;
    size_t unsent = 0;  // those among them that wait for the file's appends
    std::vector<CallPtr> behind;
  };
  // The session and the number of reclaims when a lock was requested. A granted lock is valid only
  // if it is included in every later reclaim. So a request that was sent before a reclaim is
  // repeated.
  struct RequestOrigin {
    ClientId client;
    uint64_t reclaims = 0;
    bool operator==(const RequestOrigin&) const = default;
  };

  static Key KeyOf(const FileLock& lock) { return {lock.inode, lock.whole_file, lock.owner}; }
  CallPtr NewCall(const FileLock& lock, v1::SetLockRequest::Action action, Done done);
  void AssignNumber(Call& call);
  void BeginUnlock(const CallPtr& call);
  void SendUnlock(const CallPtr& call);
  // Returns true if the call has completed or was interrupted.
  static bool IsOver(Call& call);
  // Returns true if the lock request must wait for appends under an earlier lock.
  bool MustAwaitDelivery(Call& call) const;
  // Notifies the users of a lost lock and forgets it. Call DrainLost after unlocking.
  void Lose(std::map<Key, Held>::iterator held) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Removes the guards of lost locks, once their records have completed.
  void DrainLost();
  void Drain(InodeId inode);
  void RemoveGuardIfUnlocked(InodeId inode) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  v1::ReclaimLocksRequest ListHeld(ClientId client) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void LoseRefused(const v1::ReclaimLocksRequest& request, const v1::ReclaimLocksResponse& response)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Asks for the locks of `former_`. Every retry sends the same request.
  void Retake(const v1::ReclaimLocksRequest& request);
  void OnRetaken(const v1::ReclaimLocksRequest& request, RequestOrigin origin,
                 const absl::StatusOr<v1::ReclaimLocksResponse>& response);
  bool IsRetaking() const;
  void Attempt(const CallPtr& call);
  // Returns false if the lock request was completed or interrupted, or must wait for an unlock.
  bool MaySend(const CallPtr& call);
  RequestOrigin CurrentOrigin() const;
  void OnAnswer(const CallPtr& call, RequestOrigin origin,
                const absl::StatusOr<v1::SetLockResponse>& answer);
  // Moves the deadline of a waiting call, whose attempt has timed out, as far as a holder explains.
  void ExtendForHolder(Call& call) const;
  void OnUnlockAnswer(const CallPtr& call, RequestOrigin origin, const absl::Status& answer);
  // Removes and returns the lock requests queued behind this unlock. While the unlock keeps
  // failing, they get its errors.
  std::vector<CallPtr> TakeBehind(const FileLock& unlocked, bool answered);
  void OnWithdrawn(const CallPtr& call);
  void ScheduleRetry(const CallPtr& call);
  void Interrupt(const CallPtr& call, const absl::Status& why);
  void Abandon(const CallPtr& call, const absl::Status& why, bool has_nothing);
  // Notifies the owner's users of a lost lock, if the owner has locked any part of this span.
  void NotifyLost(const FileLock& lock) const;
  void NotifyUsers(const Held& held) const;
  // Copies the owner's current locks to the journal.
  void Save(const Key& key) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Records a granted lock and completes the call, unless it has already completed. Returns false
  // if the session or master has changed, so that the lock must be requested again.
  bool Grant(const CallPtr& call, RequestOrigin origin);
  bool Has(const FileLock& lock) const;
  void Forget(const FileLock& lock);
  // Takes the call's callback. Returns null if the call has already completed.
  static Done TakeDone(Call& call);
  static void Answer(const CallPtr& call, absl::StatusOr<LockOutcome> outcome);

  Session& session_;
  const Clock& clock_;
  Executor& timers_;
  const Duration timeout_;
  const Appends appends_;
  LockJournal* const journal_;  // null unless another process may take over
  std::atomic<uint64_t> last_number_{0};
  std::atomic<size_t> held_count_{0};

  mutable absl::Mutex mutex_;
  RequestOrigin origin_ ABSL_GUARDED_BY(mutex_);
  // The ended session to which `held_` belongs, until the master has answered Retake.
  ClientId former_ ABSL_GUARDED_BY(mutex_);
  std::map<Key, Held> held_ ABSL_GUARDED_BY(mutex_);
  std::map<Key, Unlocks> unlocks_ ABSL_GUARDED_BY(mutex_);
  // The files whose guard belongs to a lost lock, with the users of that lock.
  std::map<InodeId, std::set<std::shared_ptr<LockUser>>> lost_ ABSL_GUARDED_BY(mutex_);
  std::vector<InodeId> newly_lost_ ABSL_GUARDED_BY(mutex_);  // for the next DrainLost

  const std::unique_ptr<LockClient> master_;
};

}  // namespace appendfs
