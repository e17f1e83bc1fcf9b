#include "client/meta/kept_flocks.h"

#include <utility>
#include <vector>

#include "client/rpc/master_client.h"
#include "common/file_lock_proto.h"
#include "common/planted.h"

namespace appendfs {
namespace {

constexpr Duration kRepeatsWithin = std::chrono::seconds(1);
constexpr Duration kContendedFor = std::chrono::seconds(10);

}  // namespace

// The earlier process's time for keeping is unknown, so each lock goes when its holder releases it.
void MasterLocks::KeptFlocks::Restore() {
  for (const LockJournal::KeptFlock& saved : locks_.journal_->LoadKept()) {
    {
      absl::MutexLock locked(&locks_.mutex_);
      kept_[saved.inode] = {Kept::State::kGranted, saved.owner, saved.holder};
    }
    ServeWaiters(saved.inode);
  }
}

std::optional<bool> MasterLocks::KeptFlocks::IsHeldBy(const FileLock& lock) const {
  absl::MutexLock locked(&locks_.mutex_);
  const auto found = kept_.find(lock.inode);
  if (found == kept_.end() || found->second.state == Kept::State::kRequested) return std::nullopt;
  return found->second.holder == lock.owner;
}

std::optional<uint64_t> MasterLocks::KeptFlocks::EndKeepingFor(const FileLock& lock) {
  absl::MutexLock locked(&locks_.mutex_);
  const auto found = kept_.find(lock.inode);
  if (found == kept_.end() || found->second.holder != lock.owner) return std::nullopt;
  found->second.until = Duration();
  return found->second.owner;
}

bool MasterLocks::KeptFlocks::ServeLocally(const CallPtr& call) {
  const FileLock& lock = call->lock;
  const bool is_exclusive = lock.mode == LockMode::kExclusive;
  {
    absl::MutexLock locked(&locks_.mutex_);
    const Duration now = locks_.clock_.Monotonic();
    FlockUse& use = flock_use_[lock.inode];
    const bool repeats = now < std::exchange(use.repeats_until, now + kRepeatsWithin);
    const auto found = kept_.find(lock.inode);
    if (found == kept_.end()) {
      absl::MutexLock call_lock(&call->mutex);
      if (call->done == nullptr) return true;  // it was interrupted while it waited
      if (!is_exclusive || !repeats || now < use.contended_until ||
          locks_.held_.contains(KeyOf(lock)))
        return false;
      kept_[lock.inode] = {.owner = lock.owner};
      call->wants_to_keep = true;
      call->done = [this, &first = *call, done = std::move(call->done)](auto outcome) mutable {
        OnAnswered(first, outcome.ok() && *outcome == LockOutcome::kGranted);
        std::move(done)(std::move(outcome));
      };
      return false;
    }
    // The first request may be waiting for another host's lock, which need not stop this one.
    if (found->second.state == Kept::State::kRequested &&
        (!is_exclusive || call->action == v1::SetLockRequest::LOCK))
      return false;
    found->second.waiters.push_back(call);
  }
  ServeWaiters(lock.inode);
  return true;
}

void MasterLocks::KeptFlocks::OnAnswered(const Call& call, bool is_granted) {
  if (!is_granted) return End(call.lock.inode);
  {
    absl::MutexLock locked(&locks_.mutex_);
    Kept& kept = kept_.at(call.lock.inode);
    kept.state = Kept::State::kGranted;
    kept.holder = kept.owner;
    kept.number = call.number;
    kept.until = PLANTED(kKeepUnconfirmed) ? call.keep_until.load() * 1000 : call.keep_until.load();
  }
  if (call.keep_until.load() != Duration()) {
    v1::KeepLockRequest request;
    request.set_client_id(locks_.CurrentOrigin().client.value());
    request.set_number(call.number);
    *request.mutable_lock() = ToProto(call.lock);
    locks_.master_->Send(request, call.keep_until.load(),
                         [this, request](const absl::StatusOr<v1::KeepLockResponse>& response) {
                           if (response.ok() || !PLANTED(kKeepUnconfirmed))
                             OnKeepingEnded(request, response.ok());
                         });
  }
  ServeWaiters(call.lock.inode);
}

void MasterLocks::KeptFlocks::OnKeepingEnded(v1::KeepLockRequest request, bool is_recalled) {
  const InodeId inode(request.lock().inode());
  {
    absl::MutexLock locked(&locks_.mutex_);
    const auto found = kept_.find(inode);
    if (found == kept_.end() || found->second.number != request.number()) return;
    const Duration now = locks_.clock_.Monotonic(),
                   until = std::exchange(found->second.until, Duration());
    // One recall may come from a request that this client had sent before it began to keep.
    if (Duration& contended = flock_use_[inode].contended_until; is_recalled && now < until)
      contended = now < contended + kContendedFor ? now + kContendedFor : now;
    request.set_is_in_use(found->second.holder.has_value());
  }
  // If this is lost, a request that does not block only fails a little later.
  if (request.is_in_use())
    locks_.master_->Send(request, locks_.clock_.Monotonic() + MasterClient::kAttempt,
                         [](const absl::StatusOr<v1::KeepLockResponse>&) {});
  ServeWaiters(inode);
}

bool MasterLocks::KeptFlocks::Unlock(const FileLock& lock, Done& done) {
  {
    absl::MutexLock locked(&locks_.mutex_);
    const auto found = kept_.find(lock.inode);
    if (found == kept_.end() || found->second.state == Kept::State::kRequested) return false;
    Kept& kept = found->second;
    if (kept.holder == lock.owner) {
      kept.holder.reset();
      if (locks_.journal_ != nullptr)
        locks_.journal_->SaveKept({lock.inode, kept.owner, kept.holder});
    } else if (kept.owner != lock.owner) {
      return false;
    }
  }
  ServeWaiters(lock.inode, std::move(done));
  return true;
}

std::optional<LockOutcome> MasterLocks::KeptFlocks::ServeWaiter(const Call& call, Kept& kept,
                                                                Held& held) {
  const FileLock& lock = call.lock;
  const bool is_exclusive = lock.mode == LockMode::kExclusive;
  if (kept.holder == lock.owner) return LockOutcome::kGranted;
  if (kept.holder && call.action == v1::SetLockRequest::LOCK) return LockOutcome::kCollides;
  if (!is_exclusive) kept.until = Duration();  // only the master grants shared locks
  if (kept.holder || locks_.clock_.Monotonic() >= kept.until || locks_.former_) return std::nullopt;
  kept.holder = lock.owner;
  held.users.clear();
  if (call.user != nullptr) held.users.insert(call.user);
  locks_.Save({lock.inode, /*whole_file=*/true, kept.owner});
  if (locks_.journal_ != nullptr) locks_.journal_->SaveKept({lock.inode, kept.owner, kept.holder});
  return LockOutcome::kGranted;
}

void MasterLocks::KeptFlocks::ServeWaiters(InodeId inode, Done unlocked) {
  std::vector<std::pair<Done, LockOutcome>> answers;
  std::vector<CallPtr> for_master;
  std::optional<FileLock> to_release;
  bool is_over = false;
  {
    absl::MutexLock locked(&locks_.mutex_);
    const auto found = kept_.find(inode);
    if (found != kept_.end() && found->second.state == Kept::State::kGranted) {
      Kept& kept = found->second;
      const FileLock lock{.inode = inode, .whole_file = true, .owner = kept.owner};
      const auto held = locks_.held_.find(KeyOf(lock));
      is_over = held == locks_.held_.end();  // the lock was lost
      std::erase_if(kept.waiters, [&](const CallPtr& call) ABSL_NO_THREAD_SAFETY_ANALYSIS {
        absl::MutexLock call_lock(&call->mutex);
        if (call->done == nullptr || is_over) return call->done == nullptr;
        // After a downgrade, only the master knows the holders.
        if (!held->second.ranges.Has(lock.span, LockMode::kExclusive) &&
            call->lock.owner != kept.owner) {
          call->may_use_kept = false;
          for_master.push_back(call);
          return true;
        }
        const std::optional<LockOutcome> outcome = ServeWaiter(*call, kept, held->second);
        if (outcome) answers.emplace_back(std::exchange(call->done, nullptr), *outcome);
        return outcome.has_value();
      });
      if (is_over || (!kept.holder && locks_.clock_.Monotonic() >= kept.until)) {
        kept.state = Kept::State::kReleasing;
        kept.holder.reset();
        if (!is_over) to_release = lock;
      }
    }
  }
  if (is_over) End(inode);
  if (to_release)
    locks_.UnlockAtMaster(*to_release, [this, inode, done = std::exchange(unlocked, nullptr)](
                                           absl::StatusOr<LockOutcome> outcome) mutable {
      End(inode);
      if (done) std::move(done)(std::move(outcome));
    });
  for (const CallPtr& call : for_master) locks_.Attempt(call);
  if (unlocked) std::move(unlocked)(LockOutcome::kGranted);
  for (auto& [done, outcome] : answers) std::move(done)(outcome);
}

void MasterLocks::KeptFlocks::ServeAllWaiters() {
  std::vector<InodeId> inodes;
  {
    absl::MutexLock locked(&locks_.mutex_);
    for (const auto& [inode, kept] : kept_) inodes.push_back(inode);
  }
  for (const InodeId inode : inodes) ServeWaiters(inode);
}

void MasterLocks::KeptFlocks::End(InodeId inode) {
  std::vector<CallPtr> waiters;
  {
    absl::MutexLock locked(&locks_.mutex_);
    waiters = std::move(kept_.extract(inode).mapped().waiters);
    if (locks_.journal_ != nullptr) locks_.journal_->EraseKept(inode);
  }
  for (const CallPtr& call : waiters) locks_.Attempt(call);
}

}  // namespace appendfs
