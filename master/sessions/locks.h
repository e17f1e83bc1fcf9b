#pragma once

#include <cstdint>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/lock_table.h"
#include "common/status.h"
#include "master/base/session_table.h"
#include "proto/locks.pb.h"

namespace appendfs {

// A set of integers stored as intervals. Made for sequence numbers that arrive nearly in order, so
// that a million of them take almost no memory. Not thread-safe.
class IntervalSet {
 public:
  bool Contains(uint64_t number) const {
    auto after = intervals_.upper_bound(number);
    return after != intervals_.begin() && std::prev(after)->second >= number;
  }
  void Insert(uint64_t number) {
    if (Contains(number)) return;
    uint64_t first = number, last = number;
    auto after = intervals_.upper_bound(number);
    if (after != intervals_.end() && after->first == number + 1) {
      last = after->second;
      after = intervals_.erase(after);
    }
    if (after != intervals_.begin() && std::prev(after)->second == number - 1) {
      first = std::prev(after)->first;
    }
    intervals_[first] = last;
  }
  size_t intervals() const { return intervals_.size(); }

 private:
  std::map<uint64_t, uint64_t> intervals_;  // maps the first number of an interval to its last
};

// Tracks the clients that have lost a lock but may still append, and fences them before the file's
// next lock is granted (docs/design/waiting-and-locks.md). Until then their appends harm no other
// holder, and are allowed. Owned by Locks; not thread-safe.
class FormerHolders {
 public:
  struct Options {
    // An earlier leader may have granted locks on all lower inodes, and has left no record of them.
    InodeId first_new_inode;
    // See ChunkManager::FenceTail.
    std::function<bool(InodeId, TailEpoch&)> fence = [](InodeId, TailEpoch&) { return true; };
  };
  // `holders` are the clients that may have had locks under the previous leader.
  FormerHolders(Options options, const std::vector<ClientId>& holders)
      : options_(std::move(options)), unreclaimed_(holders.begin(), holders.end()) {}

  // Records that the client has reported its locks, and that one of them is on `inode`.
  void OnReclaimed(ClientId client) { unreclaimed_.erase(client); }
  void OnReclaimed(InodeId inode) { is_fenced_.try_emplace(inode, false); }
  // Records that appends under a lock may still arrive. Only `client`, if set, may send more.
  void OnLost(InodeId inode, ClientId client);
  // Returns true if a lock on the file may be granted now. Otherwise advances the fencing.
  bool Fence(InodeId inode);
  // Returns true if no other client has asked for the file's lock since `client` has lost it.
  bool MayAppend(ClientId client, InodeId inode) const;
  // Records a request that conflicts with the locks which clients have not reclaimed.
  void OnRequested(const FileLock& lock);
  // Returns true if `client` may have held `lock` under the previous leader, and this leader has
  // had no request that conflicts with it.
  bool IsUncontested(ClientId client, const FileLock& lock) const;

 private:
  struct Lost {
    std::set<ClientId> may_append;
    TailEpoch ending;
  };

  const Options options_;
  std::set<ClientId> unreclaimed_;
  // The old inodes that were locked under this leader, and whether the earlier holders are fenced.
  absl::flat_hash_map<InodeId, bool> is_fenced_;
  absl::flat_hash_map<InodeId, Lost> lost_;
  // The strongest request for each old inode and kind of lock, while a client has not reclaimed.
  absl::flat_hash_map<std::pair<InodeId, bool>, LockMode> requested_;
};

// Implements the RPCs of the `FileLocks` service, independently of the transport. Locks are kept in
// memory only. After a restart or failover, no lock is granted until every earlier client that may
// hold locks has reclaimed them, or the grace period has ended. A client that reclaims later, or
// under a new session, gets back the locks that no other client has taken.
//
// The owner of this object must call EndClient when a session ends. Thread-safe and never blocks: a
// waiting request is answered on the thread that releases the conflicting lock.
class Locks {
 public:
  // The grace period. A client that is still alive reclaims its locks within a few seconds.
  static constexpr Duration kGrace = std::chrono::seconds(20);

  // `holders` are the clients from before the restart or failover that may hold locks. They lose
  // those that they last had before the incarnation `last_granting`, which may have passed them on.
  Locks(SessionTable& sessions, const std::vector<ClientId>& holders, const Clock& clock,
        FormerHolders::Options fencing = {}, uint64_t last_granting = 0);

  // Each RPC fails with SESSION_EXPIRED if the client has no session.
  using SetDone = absl::AnyInvocable<void(absl::StatusOr<v1::SetLockResponse>) &&>;
  void Set(const v1::SetLockRequest& request, SetDone done);
  absl::StatusOr<v1::WithdrawLockResponse> Withdraw(const v1::WithdrawLockRequest& request);
  absl::StatusOr<v1::TestLockResponse> Test(const v1::TestLockRequest& request);
  // Restores a client's locks after a restart, a failover or the end of its session. `refused` has
  // the indices of those that the client is no longer allowed to hold.
  using ReclaimDone = absl::AnyInvocable<void(absl::StatusOr<v1::ReclaimLocksResponse>) &&>;
  void Reclaim(const v1::ReclaimLocksRequest& request, absl::flat_hash_set<int> refused,
               ReclaimDone done);
  // Returns OK if appends that `client` has made under a lock on the file may get a tail, and
  // otherwise LOCK_LOST, or NOT_READY. Call it after the tail has been chosen.
  absl::Status CheckMayAppend(ClientId client, InodeId inode);

  // Releases the locks of a client when its session has ended.
  void EndClient(ClientId client);

 private:
  using Outcome = v1::SetLockResponse::Outcome;
  // Responses to send after the mutex is released.
  struct Answer {
    SetDone done;
    absl::StatusOr<Outcome> outcome;
  };
  using Answers = std::vector<Answer>;
  static void Send(Answers answers);

  absl::Status CheckSession(ClientId client) const;
  absl::Status CheckGrace(ClientId client, bool unlock) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool InGrace() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  v1::ReclaimLocksResponse ApplyReclaim(const v1::ReclaimLocksRequest& request,
                                        const absl::flat_hash_set<int>& refused);
  void ApplySet(const v1::SetLockRequest& request, const FileLock& lock, SetDone done);
  void SetLocked(const v1::SetLockRequest& request, const FileLock& lock, SetDone done,
                 Answers& answers) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Keeps the file's locks from being granted before a fence. The waiters have to ask again.
  void RequireFence(InodeId inode, ClientId former, Answers& answers)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  // Adds the responses for waiting requests that have been granted.
  void CollectGranted(Answers& answers) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  SessionTable& sessions_;
  const Clock& clock_;
  const Duration grace_end_;
  const uint64_t last_granting_;

  absl::Mutex mutex_;
  LockTable table_ ABSL_GUARDED_BY(mutex_);
  std::map<LockCall, SetDone> waiting_ ABSL_GUARDED_BY(mutex_);
  // The sequence numbers of each client's lock requests that have been answered.
  std::map<ClientId, IntervalSet> done_ ABSL_GUARDED_BY(mutex_);
  std::set<ClientId> to_reclaim_ ABSL_GUARDED_BY(mutex_);
  // The session that has taken an ended session's lock on a file again. Appends that are on their
  // way still name the ended one.
  std::map<std::pair<ClientId, InodeId>, ClientId> successors_ ABSL_GUARDED_BY(mutex_);
  FormerHolders former_holders_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
