#include "master/sessions/locks.h"

#include <glog/logging.h>

#include <algorithm>
#include "common/file_lock_proto.h"
#include "common/planted.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

absl::Status FencingError(InodeId inode) {
  return MakeError(v1::NOT_READY, StrCat("inode=", inode,
                                         ": the lock's former holder is being fenced at the "
                                         "chunkservers: retry"));
}

}  // namespace

void FormerHolders::OnLost(InodeId inode, ClientId client) {
  Lost& lost = lost_[inode];
  if (client) lost.may_append.insert(client);
  lost.ending = {};  // the client may know the epoch that an earlier fence has started
}

bool FormerHolders::Fence(InodeId inode) {
  const bool is_old = inode < options_.first_new_inode;
  if (!lost_.contains(inode) && (!is_old || is_fenced_[inode])) return true;
  Lost& lost = lost_[inode];
  lost.may_append.clear();
  if (!PLANTED(kGrantUnfenced) && !options_.fence(inode, lost.ending)) return false;
  lost_.erase(inode);
  if (is_old) is_fenced_[inode] = true;
  return true;
}

bool FormerHolders::MayAppend(ClientId client, InodeId inode) const {
  if (const auto lost = lost_.find(inode); lost != lost_.end())
    return lost->second.may_append.contains(client);
  return unreclaimed_.contains(client) && inode < options_.first_new_inode &&
         !is_fenced_.contains(inode);
}

void FormerHolders::OnRequested(const FileLock& lock) {
  if (unreclaimed_.empty() || lock.inode >= options_.first_new_inode) return;
  LockMode& strongest = requested_[{lock.inode, lock.whole_file}];
  strongest = std::max(strongest, lock.mode);
}

bool FormerHolders::IsUncontested(ClientId client, const FileLock& lock) const {
  if (!unreclaimed_.contains(client) || lock.inode >= options_.first_new_inode) return false;
  const auto other = requested_.find({lock.inode, lock.whole_file});
  return other == requested_.end() || std::max(other->second, lock.mode) == LockMode::kShared;
}

Locks::Locks(SessionTable& sessions, const std::vector<ClientId>& holders, const Clock& clock,
             FormerHolders::Options fencing, uint64_t last_granting)
    : sessions_(sessions),
      clock_(clock),
      grace_end_(clock.Monotonic() + kGrace),
      last_granting_(last_granting),
      to_reclaim_(holders.begin(), holders.end()),
      former_holders_(std::move(fencing), holders) {}

void Locks::Send(Answers answers) {
  for (auto& [done, outcome] : answers) {
    if (!outcome.ok()) {
      std::move(done)(outcome.status());
      continue;
    }
    v1::SetLockResponse response;
    response.set_outcome(*outcome);
    std::move(done)(std::move(response));
  }
}

absl::Status Locks::CheckSession(ClientId client) const {
  if (sessions_.IsLive(client)) return absl::OkStatus();
  return MakeError(v1::SESSION_EXPIRED,
                   StrCat("client ", client, " has no session: open a new one"));
}

bool Locks::InGrace() const { return !to_reclaim_.empty() && clock_.Monotonic() < grace_end_; }

absl::Status Locks::CheckGrace(ClientId client, bool unlock) const {
  // During the grace period only unlocks are allowed, and only after the client has reclaimed its
  // locks.
  if (!InGrace() || (unlock && !to_reclaim_.contains(client))) return absl::OkStatus();
  return MakeError(
      v1::NOT_READY,
      "the master has restarted and is waiting for clients to reclaim their locks: retry");
}

void Locks::Set(const v1::SetLockRequest& request, SetDone done) {
  const ClientId client(request.client_id());
  if (absl::Status live = CheckSession(client); !live.ok()) return std::move(done)(live);
  const absl::StatusOr<FileLock> lock = FromProto(request.lock());
  if (!lock.ok()) return std::move(done)(lock.status());
  if (request.action() == v1::SetLockRequest::UNLOCK)
    return ApplySet(request, *lock, std::move(done));
  sessions_.RecordLockUse(client, [this, request, lock = *lock,
                                   done = std::move(done)](const absl::Status& recorded) mutable {
    if (!recorded.ok()) return std::move(done)(recorded);
    ApplySet(request, lock, std::move(done));
  });
}

void Locks::ApplySet(const v1::SetLockRequest& request, const FileLock& lock, SetDone done) {
  const ClientId client(request.client_id());
  Answers answers;
  {
    absl::MutexLock locked(&mutex_);
    absl::Status refused = CheckGrace(client, request.action() == v1::SetLockRequest::UNLOCK);
    if (refused.ok()) {
      SetLocked(request, lock, std::move(done), answers);
    } else {
      answers.push_back({std::move(done), std::move(refused)});
    }
  }
  // If the session ended concurrently, EndClient may have run before the lock was added.
  if (!sessions_.IsLive(client)) EndClient(client);
  Send(std::move(answers));
}

void Locks::SetLocked(const v1::SetLockRequest& request, const FileLock& lock, SetDone done,
                      Answers& answers) {
  const LockCall call{ClientId(request.client_id()), request.number()};
  const v1::SetLockRequest::Action action = request.action();
  const bool unlock = action == v1::SetLockRequest::UNLOCK;
  IntervalSet& answered = done_[call.client];
  if (answered.Contains(call.number)) {  // the request is a retry after a lost response
    answers.push_back({std::move(done), unlock || table_.Has(call.client, lock)
                                            ? v1::SetLockResponse::GRANTED
                                            : v1::SetLockResponse::WITHDRAWN});
    return;
  }
  if (table_.Waits(call)) {
    waiting_[call] = std::move(done);  // the retry replaces the abandoned original
    return;
  }
  if (!unlock) former_holders_.OnRequested(lock);
  // An unlock can overtake a late reclaim that still names the lock, which no one would release.
  if (unlock && to_reclaim_.contains(call.client))
    former_holders_.OnRequested(
        {.inode = lock.inode, .whole_file = lock.whole_file, .mode = LockMode::kExclusive});
  Outcome outcome = v1::SetLockResponse::GRANTED;
  if (unlock) {
    if (request.has_in_doubt() && table_.HasAny(call.client, lock.inode))
      RequireFence(lock.inode, ClientId(), answers);
    table_.Unlock(call.client, lock);
  } else if (!former_holders_.Fence(lock.inode)) {
    answers.push_back({std::move(done), FencingError(lock.inode)});
    return;
  } else {
    switch (table_.Lock(call, lock, action == v1::SetLockRequest::LOCK_OR_WAIT)) {
      case LockTable::Answer::kGranted: break;
      case LockTable::Answer::kConflict: outcome = v1::SetLockResponse::COLLIDES; break;
      case LockTable::Answer::kDeadlock: outcome = v1::SetLockResponse::DEADLOCK; break;
      case LockTable::Answer::kWaits:
        waiting_[call] = std::move(done);
        CollectGranted(answers);
        return;
    }
  }
  answered.Insert(call.number);
  answers.push_back({std::move(done), outcome});
  CollectGranted(answers);
}

void Locks::RequireFence(InodeId inode, ClientId former, Answers& answers) {
  former_holders_.OnLost(inode, former);
  for (const LockCall& call : table_.WaitersFor(inode)) {
    table_.Withdraw(call);
    if (auto waiting = waiting_.extract(call); !waiting.empty())
      answers.push_back({std::move(waiting.mapped()), FencingError(inode)});
  }
}

absl::Status Locks::CheckMayAppend(ClientId client, InodeId inode) {
  absl::MutexLock locked(&mutex_);
  const auto successor = successors_.find({client, inode});
  if (table_.HasAny(client, inode) || PLANTED(kTailAfterLockLost) ||
      (successor != successors_.end() && table_.HasAny(successor->second, inode)))
    return absl::OkStatus();
  // Any client may still reclaim the lock.
  APPENDFS_RETURN_IF_ERROR(CheckGrace(client, /*unlock=*/false));
  if (former_holders_.MayAppend(client, inode)) return absl::OkStatus();
  return MakeError(v1::LOCK_LOST, StrCat("inode=", inode, ": client=", client,
                                         " has lost the lock under which it was appending"));
}

void Locks::CollectGranted(Answers& answers) {
  for (const LockCall& call : table_.TakeGranted()) {
    done_[call.client].Insert(call.number);
    auto waiting = waiting_.extract(call);
    if (!waiting.empty())
      answers.push_back({std::move(waiting.mapped()), v1::SetLockResponse::GRANTED});
  }
}

absl::StatusOr<v1::WithdrawLockResponse> Locks::Withdraw(const v1::WithdrawLockRequest& request) {
  const LockCall call{ClientId(request.client_id()), request.number()};
  APPENDFS_RETURN_IF_ERROR(CheckSession(call.client));
  APPENDFS_ASSIGN_OR_RETURN(const FileLock lock, FromProto(request.lock()));
  Answers answers;
  v1::WithdrawLockResponse response;
  {
    absl::MutexLock locked(&mutex_);
    IntervalSet& answered = done_[call.client];
    if (answered.Contains(call.number)) {
      response.set_granted(table_.Has(call.client, lock));
    } else {
      table_.Withdraw(call);
      answered.Insert(call.number);
      auto waiting = waiting_.extract(call);
      if (!waiting.empty())
        answers.push_back({std::move(waiting.mapped()), v1::SetLockResponse::WITHDRAWN});
    }
    CollectGranted(answers);
  }
  Send(std::move(answers));
  return response;
}

absl::StatusOr<v1::TestLockResponse> Locks::Test(const v1::TestLockRequest& request) {
  const ClientId client(request.client_id());
  APPENDFS_RETURN_IF_ERROR(CheckSession(client));
  APPENDFS_ASSIGN_OR_RETURN(const FileLock lock, FromProto(request.lock()));
  absl::MutexLock locked(&mutex_);
  APPENDFS_RETURN_IF_ERROR(CheckGrace(client, /*unlock=*/false));
  v1::TestLockResponse response;
  if (auto holder = table_.FindConflict(client, lock)) {
    response.set_collides(true);
    response.set_holder(holder->client.value());
    *response.mutable_lock() = ToProto(holder->lock);
  }
  return response;
}

void Locks::Reclaim(const v1::ReclaimLocksRequest& request, absl::flat_hash_set<int> refused,
                    ReclaimDone done) {
  const ClientId client(request.client_id());
  if (absl::Status live = CheckSession(client); !live.ok()) return std::move(done)(live);
  if (request.former_client_id() == 0) return std::move(done)(ApplyReclaim(request, refused));
  if (sessions_.IsLive(ClientId(request.former_client_id())))
    return std::move(done)(MakeError(
        v1::INVALID, StrCat("client=", request.former_client_id(), " still has its session")));
  sessions_.RecordLockUse(client, [this, request, refused = std::move(refused),
                                   done = std::move(done)](const absl::Status& recorded) mutable {
    if (!recorded.ok()) return std::move(done)(recorded);
    std::move(done)(ApplyReclaim(request, refused));
  });
}

v1::ReclaimLocksResponse Locks::ApplyReclaim(const v1::ReclaimLocksRequest& request,
                                             const absl::flat_hash_set<int>& refused) {
  const ClientId client(request.client_id());
  const ClientId holder =
      request.former_client_id() ? ClientId(request.former_client_id()) : client;
  v1::ReclaimLocksResponse response;
  {
    absl::MutexLock locked(&mutex_);
    const bool in_time = InGrace() && holder == client && to_reclaim_.contains(client);
    const bool has_missed_term =
        request.incarnation() != 0 && request.incarnation() < last_granting_;
    // That a lock is free is not enough, because another client may have held it in the meantime.
    // All locks are judged first, because granting one ends the lapse of its owner's other ranges.
    std::vector<std::optional<FileLock>> wanted(request.locks_size());
    for (int i = 0; i < request.locks_size(); ++i) {
      const absl::StatusOr<FileLock> lock = FromProto(request.locks(i));
      if (!lock.ok() || refused.contains(i)) continue;
      if (table_.Has(client, *lock) || table_.HasLapsed(holder, *lock) ||
          (!has_missed_term && (in_time || former_holders_.IsUncontested(holder, *lock))))
        wanted[i] = *lock;
    }
    for (uint32_t i = 0; i < wanted.size(); ++i) {
      if (!wanted[i] ||
          table_.Lock({client, 0}, *wanted[i], /*wait=*/false) != LockTable::Answer::kGranted) {
        response.add_lost(i);
        continue;
      }
      former_holders_.OnReclaimed(wanted[i]->inode);
      if (holder != client) successors_[{holder, wanted[i]->inode}] = client;
    }
    // A delayed copy of this request must not bring back a lock that the client has released.
    to_reclaim_.erase(holder);
    former_holders_.OnReclaimed(holder);
    if (holder != client) table_.ForgetLapsed(holder);
    if (response.lost_size() > 0)
      LOG(WARNING) << "client=" << client << " has lost " << response.lost_size() << " of "
                   << request.locks_size() << " locks";
  }
  if (!sessions_.IsLive(client)) EndClient(client);
  return response;
}

void Locks::EndClient(ClientId client) {
  Answers answers;
  std::vector<SetDone> dropped;  // waiting requests of the ended session
  {
    absl::MutexLock locked(&mutex_);
    to_reclaim_.erase(client);
    for (const InodeId inode : table_.LockedExclusively(client))
      RequireFence(inode, client, answers);
    table_.EndClient(client);
    done_.erase(client);
    std::erase_if(successors_, [client](const auto& one) { return one.second == client; });
    for (auto at = waiting_.lower_bound({client, 0});
         at != waiting_.end() && at->first.client == client; at = waiting_.erase(at))
      dropped.push_back(std::move(at->second));
    CollectGranted(answers);
  }
  for (SetDone& done : dropped)
    std::move(done)(MakeError(v1::SESSION_EXPIRED, StrCat("client ", client, " has no session")));
  Send(std::move(answers));
}

}  // namespace appendfs
