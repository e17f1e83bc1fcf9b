#include "client/meta/master_locks.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "client/rpc/master_client.h"
#include "common/file_lock_proto.h"
#include "common/interruption.h"
#include "common/planted.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

// A waiting lock request is resent this often, in case the master has changed.
constexpr Duration kWaitAttemptTimeout = std::chrono::seconds(20);
constexpr Duration kWithdrawTimeout = std::chrono::seconds(2);
constexpr Duration kRetryDelay = std::chrono::milliseconds(50);
// How long the caller of an unlock waits for the file's appends. A healthy cluster is faster.
constexpr Duration kMaxDeliveryWait = std::chrono::milliseconds(300);

// A host's directory has one set of locks, which is its mount's. Only a mount that has begun with
// the master's locks goes on with them (MountState::MakeLocalLocks).
absl::Status CheckMasterKeepsLocks(const Session& session, uint64_t earlier_calls) {
  if (earlier_calls != 0 || session.root_path().empty()) return absl::OkStatus();
  return MakeError(v1::NOT_SUPPORTED,
                   StrCat("the locks of ", session.root_path(),
                          " are kept by this host's mount: open the file there, and use flock(2) "
                          "or fcntl(2)"));
}

}  // namespace

MasterLocks::MasterLocks(std::unique_ptr<LockClient> master, Session& session, const Clock& clock,
                         Executor& timers, Duration timeout, Appends appends, LockJournal* journal)
    : session_(session),
      clock_(clock),
      timers_(timers),
      timeout_(timeout),
      appends_(std::move(appends)),
      journal_(journal),
      origin_{session.id()},
      master_(std::move(master)) {}

MasterLocks::~MasterLocks() = default;

void MasterLocks::Restore() {
  if (journal_ != nullptr) last_number_ = journal_->last_call();
  {
    absl::MutexLock locked(&mutex_);
    for (const auto& saved : journal_ ? journal_->LoadHeld() : std::vector<LockJournal::Held>()) {
      Held held{.pid = saved.owner.pid, .users = saved.users};
      for (const LockRanges::Range& range : saved.ranges) held.ranges.Set(range.span, range.mode);
      held_.insert_or_assign(KeyOf(saved.owner), std::move(held));
      if (saved.client != origin_.client) former_ = saved.client;
    }
    held_count_ = held_.size();
    for (const InodeId inode : appends_.guards.Files()) {
      const auto held = held_.lower_bound({inode});
      if ((held == held_.end() || held->first.inode != inode) && lost_.try_emplace(inode).second)
        newly_lost_.push_back(inode);
    }
  }
  DrainLost();
  if (journal_ == nullptr) return;
  if (IsRetaking()) OnNewSession(CurrentOrigin().client);
  for (const auto& [number, lock] : journal_->LoadUnlocks()) {
    const CallPtr call = NewCall(lock, v1::SetLockRequest::UNLOCK, nullptr);
    call->number = number;
    call->has_in_doubt = true;  // the earlier process may have removed such a guard already
    BeginUnlock(call);
  }
}

void MasterLocks::Save(const Key& key) const {
  if (journal_ == nullptr) return;
  LockJournal::Held saved{.owner = {key.inode, key.whole_file, key.owner},
                          .client = former_ ? former_ : origin_.client};
  if (const auto held = held_.find(key); held != held_.end()) {
    saved.owner.pid = held->second.pid;
    saved.ranges = held->second.ranges.All();
    saved.users = held->second.users;
  }
  journal_->Save(saved);
}

void MasterLocks::AssignNumber(Call& call) {
  const uint64_t next = ++last_number_;
  call.number = journal_ == nullptr ? next : journal_->NewCall(call.request);
}

MasterLocks::CallPtr MasterLocks::NewCall(const FileLock& lock, v1::SetLockRequest::Action action,
                                          Done done) {
  auto call = std::make_shared<Call>();
  call->lock = lock;
  call->action = action;
  call->deadline = clock_.Monotonic() + timeout_;
  absl::MutexLock call_lock(&call->mutex);
  call->done = std::move(done);
  return call;
}

void MasterLocks::Lock(const FileLock& lock, bool wait, std::shared_ptr<LockUser> user, Done done) {
  if (absl::Status kept = CheckMasterKeepsLocks(session_, last_number_); !kept.ok())
    return std::move(done)(std::move(kept));
  // The master releases a shared flock before it grants the exclusive one (LockTable).
  if (lock.whole_file && lock.mode == LockMode::kExclusive && HasAny(lock) && !Has(lock))
    Forget(lock);
  const CallPtr call = NewCall(
      lock, wait ? v1::SetLockRequest::LOCK_OR_WAIT : v1::SetLockRequest::LOCK, std::move(done));
  call->user = std::move(user);
  call->request = RequestJournal::Current();
  // The master may have granted or queued the earlier process's call. Only the same number finds
  // that call again.
  if (journal_ != nullptr) call->number = journal_->FindCall(call->request);
  call->is_inherited = call->number != 0;
  if (call->is_inherited) {
    absl::MutexLock call_lock(&call->mutex);
    call->sent = true;  // so that an interruption withdraws it
  } else {
    AssignNumber(*call);
  }
  // A downgrade lets readers in, which must see what was written under the exclusive lock.
  if (lock.mode == LockMode::kShared && HasAny(lock) && appends_.guards.Find(lock.inode).session) {
    call->awaits_delivery = true;
    appends_.after_delivery(lock.inode, [call] { call->awaits_delivery = false; });
  }
  Attempt(call);
  if (Interruption* interruption = Interruption::OfWorkHandedOn())
    interruption->Add([this, weak = std::weak_ptr(call), interruption] {
      if (const CallPtr waiting = weak.lock()) Interrupt(waiting, interruption->status());
    });
}

void MasterLocks::Unlock(const FileLock& lock, Done done) {
  if (absl::Status kept = CheckMasterKeepsLocks(session_, last_number_); !kept.ok())
    return std::move(done)(std::move(kept));
  const CallPtr call = NewCall(lock, v1::SetLockRequest::UNLOCK, std::move(done));
  AssignNumber(*call);
  if (journal_ != nullptr) journal_->BeginUnlock(call->number, lock);
  BeginUnlock(call);
}

// The lock counts as held until the unlock is sent, so that a new leader gets it in a reclaim.
void MasterLocks::BeginUnlock(const CallPtr& call) {
  {
    absl::MutexLock locked(&mutex_);
    Unlocks& unlocks = unlocks_[KeyOf(call->lock)];
    ++unlocks.unanswered;
    ++unlocks.unsent;
  }
  if (!HasAny(call->lock) || PLANTED(kUnlockUndelivered)) return SendUnlock(call);
  call->awaits_delivery = true;
  appends_.after_delivery(call->lock.inode, [this, call] { SendUnlock(call); });
  if (!call->awaits_delivery) return;
  timers_.PostAfter(kMaxDeliveryWait, [call] {
    if (call->awaits_delivery) Answer(call, LockOutcome::kGranted);
  });
}

void MasterLocks::SendUnlock(const CallPtr& call) {
  call->awaits_delivery = false;
  call->has_in_doubt |= appends_.guards.Find(call->lock.inode).in_doubt;
  Forget(call->lock);
  {
    absl::MutexLock locked(&mutex_);
    --unlocks_[KeyOf(call->lock)].unsent;
  }
  Attempt(call);
}

bool MasterLocks::IsOver(Call& call) {
  absl::MutexLock call_lock(&call.mutex);
  return call.done == nullptr || call.interrupted;
}

bool MasterLocks::MustAwaitDelivery(Call& call) const {
  if (IsOver(call)) return false;
  absl::MutexLock locked(&mutex_);
  const auto unlocks = unlocks_.find(KeyOf(call.lock));
  return call.awaits_delivery || lost_.contains(call.lock.inode) ||
         (unlocks != unlocks_.end() && unlocks->second.unsent > 0);
}

void MasterLocks::Lose(std::map<Key, Held>::iterator held) {
  const Key key = held->first;
  NotifyUsers(held->second);
  if (appends_.guards.Find(key.inode).session) {
    const auto [lost, is_new] = lost_.try_emplace(key.inode);
    lost->second.merge(held->second.users);
    if (is_new) newly_lost_.push_back(key.inode);
  }
  held_.erase(held);
  held_count_ = held_.size();
  Save(key);
}

void MasterLocks::DrainLost() {
  std::vector<InodeId> inodes;
  {
    absl::MutexLock locked(&mutex_);
    inodes.swap(newly_lost_);
  }
  for (const InodeId inode : inodes) Drain(inode);
}

void MasterLocks::Drain(InodeId inode) {
  {
    absl::MutexLock locked(&mutex_);
    if (std::ranges::any_of(lost_.at(inode), [](const auto& user) { return user->writes > 0; }))
      return timers_.PostAfter(kRetryDelay, [this, inode] { Drain(inode); });
  }
  appends_.after_delivery(inode, [this, inode] {
    absl::MutexLock locked(&mutex_);
    lost_.erase(inode);
    RemoveGuardIfUnlocked(inode);
  });
}

void MasterLocks::RemoveGuardIfUnlocked(InodeId inode) {
  const auto held = held_.lower_bound({inode});
  if (!lost_.contains(inode) && (held == held_.end() || held->first.inode != inode))
    appends_.guards.Remove(inode);
}

void MasterLocks::OnGuardRefused(InodeId inode) {
  {
    absl::MutexLock locked(&mutex_);
    for (auto at = held_.lower_bound({inode}); at != held_.end() && at->first.inode == inode;)
      Lose(at++);
  }
  DrainLost();
}

bool MasterLocks::HasAny(const FileLock& lock) const {
  if (held_count_.load(std::memory_order_relaxed) == 0) return false;
  absl::MutexLock locked(&mutex_);
  return held_.contains(KeyOf(lock));
}

MasterLocks::RequestOrigin MasterLocks::CurrentOrigin() const {
  absl::MutexLock locked(&mutex_);
  return {session_.id(), origin_.reclaims};
}

bool MasterLocks::MaySend(const CallPtr& call) {
  absl::MutexLock locked(&mutex_);
  absl::MutexLock call_lock(&call->mutex);
  if (call->done == nullptr || call->interrupted) return false;
  auto unlocks = unlocks_.find(KeyOf(call->lock));
  call->sent |= unlocks == unlocks_.end();
  if (unlocks == unlocks_.end()) return true;
  unlocks->second.behind.push_back(call);
  return false;
}

void MasterLocks::Attempt(const CallPtr& call) {
  if (IsRetaking() && (call->action == v1::SetLockRequest::UNLOCK || !IsOver(*call)))
    return OnAnswer(
        call, CurrentOrigin(),
        MakeError(v1::NOT_READY, "the locks of the last session are being taken again"));
  if (call->action != v1::SetLockRequest::UNLOCK) {
    if (MustAwaitDelivery(*call))
      return OnAnswer(call, CurrentOrigin(),
                      MakeError(v1::NOT_READY, StrCat("inode=", call->lock.inode,
                                                      ": the appends under an earlier lock have "
                                                      "not reached the chunkservers")));
    if (!MaySend(call)) return;
  }
  v1::SetLockRequest request;
  const RequestOrigin origin = CurrentOrigin();
  request.set_client_id(origin.client.value());
  request.set_number(call->number);
  request.set_action(call->action);
  request.set_has_in_doubt(call->has_in_doubt);
  *request.mutable_lock() = ToProto(call->lock);
  const Duration timeout = call->action == v1::SetLockRequest::LOCK_OR_WAIT
                               ? kWaitAttemptTimeout
                               : MasterClient::kAttempt;
  Duration until = clock_.Monotonic() + timeout;
  if (call->action != v1::SetLockRequest::UNLOCK) until = std::min(until, call->deadline.load());
  master_->Send(request, until,
                [this, call, origin](const absl::StatusOr<v1::SetLockResponse>& answer) {
                  if (call->action == v1::SetLockRequest::LOCK_OR_WAIT &&
                      HasReason(answer.status(), v1::TIMED_OUT))
                    ExtendForHolder(*call);
                  OnAnswer(call, origin, answer);
                });
}

void MasterLocks::ExtendForHolder(Call& call) const {
  {
    // A lock that its program has released is only waiting for the chunkservers.
    absl::MutexLock locked(&mutex_);
    for (auto at = unlocks_.lower_bound({call.lock.inode});
         at != unlocks_.end() && at->first.inode == call.lock.inode; ++at)
      if (at->second.unsent > 0) return;
  }
  const Duration served_until = std::min(clock_.Monotonic(), session_.unanswered_since());
  call.deadline = std::max(call.deadline.load(), served_until + timeout_);
}

void MasterLocks::OnAnswer(const CallPtr& call, RequestOrigin origin,
                           const absl::StatusOr<v1::SetLockResponse>& answer) {
  if (call->action == v1::SetLockRequest::UNLOCK)
    return OnUnlockAnswer(call, origin, answer.status());
  if (!answer.ok()) {
    if (HasReason(answer.status(), v1::SESSION_EXPIRED)) {
      session_.OnExpired(origin.client);
    } else if (!IsTransient(answer.status())) {
      return Answer(call, answer.status());
    }
    // Withdraw the request. The master may have granted the lock or may still do so, and it would
    // never be unlocked.
    if (clock_.Monotonic() >= call->deadline.load()) return Interrupt(call, answer.status());
    return ScheduleRetry(call);
  }
  switch (answer->outcome()) {
    case v1::SetLockResponse::COLLIDES: return Answer(call, LockOutcome::kCollides);
    case v1::SetLockResponse::DEADLOCK: return Answer(call, LockOutcome::kDeadlock);
    case v1::SetLockResponse::WITHDRAWN: return OnWithdrawn(call);
    default: break;
  }
  if (!Grant(call, origin)) ScheduleRetry(call);
}

void MasterLocks::OnUnlockAnswer(const CallPtr& call, RequestOrigin origin,
                                 const absl::Status& answer) {
  const bool expired = HasReason(answer, v1::SESSION_EXPIRED);
  if (expired) session_.OnExpired(origin.client);
  const bool answered = expired || !IsTransient(answer);
  if (answered && journal_ != nullptr) journal_->EndUnlock(call->number);
  // An expired session has lost its locks, so the unlock has succeeded.
  if (expired || answer.ok()) {
    Answer(call, LockOutcome::kGranted);
  } else if (answered || clock_.Monotonic() >= call->deadline.load()) {
    Answer(call, answer);
  }
  for (const CallPtr& lock : TakeBehind(call->lock, answered))
    answered ? Attempt(lock) : OnAnswer(lock, origin, answer);
  // Keep retrying even after the caller has timed out, because the unlock must reach the master.
  if (!answered) ScheduleRetry(call);
}

std::vector<MasterLocks::CallPtr> MasterLocks::TakeBehind(const FileLock& unlocked, bool answered) {
  absl::MutexLock locked(&mutex_);
  auto unlocks = unlocks_.find(KeyOf(unlocked));
  std::vector<CallPtr> behind = std::exchange(unlocks->second.behind, {});
  if (answered && --unlocks->second.unanswered == 0) unlocks_.erase(unlocks);
  return behind;
}

// Either Interrupt withdrew the request, or this is the retry of a request that was not granted and
// had its response lost.
void MasterLocks::OnWithdrawn(const CallPtr& call) {
  {
    absl::MutexLock call_lock(&call->mutex);
    if (call->interrupted) return;
  }
  if (call->is_inherited.exchange(false)) {
    AssignNumber(*call);
    return Attempt(call);
  }
  const bool waits = call->action == v1::SetLockRequest::LOCK_OR_WAIT;
  Answer(call, waits ? LockOutcome::kDeadlock : LockOutcome::kCollides);
}

void MasterLocks::ScheduleRetry(const CallPtr& call) {
  timers_.PostAfter(kRetryDelay, [this, call] { Attempt(call); });
}

void MasterLocks::Interrupt(const CallPtr& call, const absl::Status& why) {
  bool sent = false;
  {
    absl::MutexLock call_lock(&call->mutex);
    if (call->done == nullptr || std::exchange(call->interrupted, true)) return;
    sent = call->sent;
  }
  if (!sent) return Answer(call, why);
  v1::WithdrawLockRequest request;
  const RequestOrigin origin = CurrentOrigin();
  request.set_client_id(origin.client.value());
  request.set_number(call->number);
  *request.mutable_lock() = ToProto(call->lock);
  master_->Send(request, clock_.Monotonic() + kWithdrawTimeout,
                [this, call, origin, why](const absl::StatusOr<v1::WithdrawLockResponse>& answer) {
                  const bool granted = answer.ok() && answer->granted();
                  if (!granted || !Grant(call, origin)) Abandon(call, why, answer.ok() && !granted);
                });
}

void MasterLocks::Abandon(const CallPtr& call, const absl::Status& why, bool has_nothing) {
  Done done = TakeDone(*call);
  if (done == nullptr) return;  // the response to the lock request arrived first
  // If the outcome is unknown, treat the lock as not held, and unlock it before any new request for
  // it.
  if (!has_nothing) {
    // Only flock(2) may silently lose a lock during a conversion.
    if (!call->lock.whole_file) NotifyLost(call->lock);
    Unlock(call->lock, [](absl::StatusOr<LockOutcome>) {});
  }
  std::move(done)(why);
}

void MasterLocks::NotifyLost(const FileLock& lock) const {
  absl::MutexLock locked(&mutex_);
  auto held = held_.find(KeyOf(lock));
  if (held != held_.end() && held->second.ranges.Collision(lock.span, LockMode::kExclusive))
    NotifyUsers(held->second);
}

MasterLocks::Done MasterLocks::TakeDone(Call& call) {
  absl::MutexLock call_lock(&call.mutex);
  return std::exchange(call.done, nullptr);
}

void MasterLocks::Answer(const CallPtr& call, absl::StatusOr<LockOutcome> outcome) {
  if (Done done = TakeDone(*call)) std::move(done)(std::move(outcome));
}

bool MasterLocks::Grant(const CallPtr& call, RequestOrigin origin) {
  Done done;
  {
    absl::MutexLock locked(&mutex_);
    if (origin != origin_ || lost_.contains(call->lock.inode)) return false;
    done = TakeDone(*call);
    if (done == nullptr) return true;
    if (call->lock.mode == LockMode::kExclusive)
      appends_.guards.Add(call->lock.inode, origin.client);
    Held& held = held_[KeyOf(call->lock)];
    held.ranges.Set(call->lock.span, call->lock.mode);
    held.pid = call->lock.pid;
    if (call->user != nullptr) held.users.insert(call->user);
    Save(KeyOf(call->lock));
    held_count_ = held_.size();
  }
  std::move(done)(LockOutcome::kGranted);
  return true;
}

void MasterLocks::NotifyUsers(const Held& held) const {
  if (journal_ != nullptr) journal_->OnLost(held.users);
  for (const std::shared_ptr<LockUser>& user : held.users) user->lost = true;
}

bool MasterLocks::Has(const FileLock& lock) const {
  absl::MutexLock locked(&mutex_);
  auto held = held_.find(KeyOf(lock));
  return held != held_.end() && held->second.ranges.Has(lock.span, lock.mode);
}

void MasterLocks::Forget(const FileLock& lock) {
  absl::MutexLock locked(&mutex_);
  auto held = held_.find(KeyOf(lock));
  if (held == held_.end()) return;
  held->second.ranges.Clear(lock.span);
  if (held->second.ranges.empty()) held_.erase(held);
  Save(KeyOf(lock));
  held_count_ = held_.size();
  RemoveGuardIfUnlocked(lock.inode);
}

absl::StatusOr<std::optional<MasterLocks::Holder>> MasterLocks::Test(const FileLock& lock) {
  APPENDFS_RETURN_IF_ERROR(CheckMasterKeepsLocks(session_, last_number_));
  const Duration deadline = clock_.Monotonic() + timeout_;
  while (true) {
    const ClientId client = session_.id();
    v1::TestLockRequest request;
    request.set_client_id(client.value());
    *request.mutable_lock() = ToProto(lock);
    auto pending = std::make_shared<PendingAnswer<v1::TestLockResponse>>();
    master_->Send(request, std::min(deadline, clock_.Monotonic() + MasterClient::kAttempt),
                  [pending](absl::StatusOr<v1::TestLockResponse> answer) {
                    pending->Set(std::move(answer));
                  });
    const absl::StatusOr<v1::TestLockResponse> answer = pending->Take();
    if (answer.ok()) {
      if (!answer->collides()) return std::nullopt;
      APPENDFS_ASSIGN_OR_RETURN(const FileLock held, FromProto(answer->lock()));
      return Holder{answer->holder() == client.value(), held};
    }
    const bool expired = HasReason(answer.status(), v1::SESSION_EXPIRED);
    if (expired) session_.OnExpired(client);
    if (!expired && !IsTransient(answer.status())) return answer.status();
    if (clock_.Monotonic() >= deadline || !SleepUnlessInterrupted(kRetryDelay))
      return answer.status();
  }
}

v1::ReclaimLocksRequest MasterLocks::ListHeld(ClientId client) const {
  v1::ReclaimLocksRequest request;
  request.set_client_id(client.value());
  request.set_incarnation(session_.lock_incarnation());
  for (const auto& [key, held] : held_)
    for (const LockRanges::Range& range : held.ranges.All())
      *request.add_locks() =
          ToProto(FileLock{key.inode, key.whole_file, key.owner, range.span, range.mode, held.pid});
  return request;
}

void MasterLocks::LoseRefused(const v1::ReclaimLocksRequest& request,
                              const v1::ReclaimLocksResponse& response) {
  for (uint32_t index : response.lost()) {
    if (index >= static_cast<uint32_t>(request.locks_size())) continue;
    const v1::FileLockSpec& spec = request.locks(static_cast<int>(index));
    const auto held = held_.find({InodeId(spec.inode()), spec.whole_file(), spec.owner()});
    if (held != held_.end()) Lose(held);
  }
}

absl::Status MasterLocks::Reclaim(ClientId client) {
  v1::ReclaimLocksRequest request;
  {
    absl::MutexLock locked(&mutex_);
    ++origin_.reclaims;
    request = ListHeld(client);
    // A new leader believes a reclaim, but this session may never have had these locks.
    if (former_) request.clear_locks();
  }
  // The master expects no reclaim from a client that never requested a lock
  // (SessionRecord.has_no_locks). Such a client has no lock connection either, and after a restart
  // a thousand clients would open one at the same time.
  if (last_number_ == 0) return absl::OkStatus();
  auto pending = std::make_shared<PendingAnswer<v1::ReclaimLocksResponse>>();
  master_->Send(request, clock_.Monotonic() + MasterClient::kAttempt,
                [pending](absl::StatusOr<v1::ReclaimLocksResponse> answer) {
                  pending->Set(std::move(answer));
                });
  APPENDFS_ASSIGN_OR_RETURN(const v1::ReclaimLocksResponse answer, pending->Take());
  {
    absl::MutexLock locked(&mutex_);
    LoseRefused(request, answer);
  }
  DrainLost();
  return absl::OkStatus();
}

void MasterLocks::OnNewSession(ClientId client) {
  v1::ReclaimLocksRequest request;
  {
    absl::MutexLock locked(&mutex_);
    const ClientId ended = std::exchange(origin_.client, client);
    former_ = held_.empty() ? ClientId() : former_ ? former_ : ended;
    if (!former_) return;
    request = ListHeld(client);
    request.set_former_client_id(former_.value());
  }
  Retake(request);
}

bool MasterLocks::IsRetaking() const {
  absl::MutexLock locked(&mutex_);
  return static_cast<bool>(former_);
}

void MasterLocks::Retake(const v1::ReclaimLocksRequest& request) {
  master_->Send(request, clock_.Monotonic() + MasterClient::kAttempt,
                [this, request, origin = CurrentOrigin()](const auto& response) {
                  OnRetaken(request, origin, response);
                });
}

void MasterLocks::OnRetaken(const v1::ReclaimLocksRequest& request, RequestOrigin origin,
                            const absl::StatusOr<v1::ReclaimLocksResponse>& response) {
  const ClientId client(request.client_id());
  if (HasReason(response.status(), v1::SESSION_EXPIRED)) return session_.OnExpired(client);
  std::vector<CallPtr> unlocks;
  {
    absl::MutexLock locked(&mutex_);
    if (client != origin_.client) return;  // the next session has its own request
    if (IsTransient(response.status()) || origin.reclaims != origin_.reclaims)
      return timers_.PostAfter(kRetryDelay, [this, request] { Retake(request); });
    former_ = ClientId();
    if (response.ok()) LoseRefused(request, *response);
    while (!response.ok() && !held_.empty()) Lose(held_.begin());
    for (const v1::FileLockSpec& spec : request.locks()) {
      const FileLock lock = *FromProto(spec);
      if (held_.contains(KeyOf(lock))) {
        Save(KeyOf(lock));
        if (!lost_.contains(lock.inode)) appends_.guards.Renew(lock.inode, client);
        continue;
      }
      // The master may have granted a lock that was lost meanwhile. New requests wait for this.
      unlocks.push_back(NewCall(lock, v1::SetLockRequest::UNLOCK, nullptr));
      AssignNumber(*unlocks.back());
      unlocks.back()->has_in_doubt = true;
      ++unlocks_[KeyOf(lock)].unanswered;
    }
  }
  for (const CallPtr& call : unlocks) Attempt(call);
  DrainLost();
}

}  // namespace appendfs
