#include "fuse/files/local_locks.h"

#include <algorithm>

#include "client/spool/provisional_inode.h"
#include "common/interruption.h"

namespace appendfs::fuse {
namespace {

constexpr ClientId kThisMount{1};

}  // namespace

LocalLocks::LocalLocks(std::function<InodeId(InodeId)> log_of, LockJournal* journal)
    : log_of_(std::move(log_of)), journal_(journal) {
  if (journal == nullptr) return;
  absl::MutexLock locked(&mutex_);
  for (const LockJournal::Held& held : journal->LoadHeld(LockJournal::Scope::kLocal)) {
    FileLock lock = held.owner;
    if (IsProvisional(lock.inode) && std::ranges::count(unresolved_, lock.inode) == 0)
      unresolved_.push_back(lock.inode);
    for (const LockRanges::Range& range : held.ranges) {
      lock.span = range.span;
      lock.mode = range.mode;
      table_.Lock({kThisMount, ++last_number_}, lock, /*wait=*/false);
    }
  }
  is_empty_ = table_.files() == 0;
}

FileLock LocalLocks::OnLog(FileLock lock) const {
  if (IsProvisional(lock.inode) && !logs_.contains(lock.inode) &&
      std::ranges::count(unresolved_, lock.inode) == 0)
    unresolved_.push_back(lock.inode);
  std::erase_if(unresolved_, [&](InodeId number) ABSL_NO_THREAD_SAFETY_ANALYSIS {
    const InodeId log = log_of_(number);
    if (IsProvisional(log)) return number != lock.inode && !table_.HasAny(kThisMount, number);
    table_.Move(number, logs_[number] = log);
    if (journal_ == nullptr) return true;
    for (LockJournal::Held& held : journal_->LoadHeld(LockJournal::Scope::kLocal)) {
      if (held.owner.inode != number) continue;
      const FileLock old = held.owner;
      held.owner.inode = log;
      Save(held.owner);
      Save(old);
    }
    return true;
  });
  if (const auto found = logs_.find(lock.inode); found != logs_.end()) lock.inode = found->second;
  return lock;
}

void LocalLocks::Save(const FileLock& lock) const {
  if (journal_ != nullptr)
    journal_->Save({.owner = lock, .ranges = table_.RangesOf(kThisMount, lock)},
                   LockJournal::Scope::kLocal);
}

void LocalLocks::UnlockAndAnswer() {
  std::vector<Done> granted;
  for (const LockCall& call : table_.TakeGranted()) {
    Waiter waiter = std::move(waiters_.extract(call.number).mapped());
    Save(OnLog(waiter.lock));
    granted.push_back(std::move(waiter.done));
  }
  is_empty_ = table_.files() == 0;
  mutex_.Unlock();
  for (Done& done : granted) std::move(done)(LockOutcome::kGranted);
}

void LocalLocks::Lock(const FileLock& requested, bool wait, std::shared_ptr<LockUser>, Done done) {
  mutex_.Lock();
  const FileLock lock = OnLog(requested);
  const uint64_t number = ++last_number_;
  const LockTable::Answer answer = table_.Lock({kThisMount, number}, lock, wait);
  Save(lock);  // a refused upgrade of a flock has released it
  if (answer == LockTable::Answer::kWaits) waiters_[number] = {lock, std::exchange(done, nullptr)};
  UnlockAndAnswer();
  if (done)
    return std::move(done)(answer == LockTable::Answer::kGranted    ? LockOutcome::kGranted
                           : answer == LockTable::Answer::kDeadlock ? LockOutcome::kDeadlock
                                                                    : LockOutcome::kCollides);
  if (Interruption* const interruption = Interruption::OfWorkHandedOn())
    interruption->Add([this, number, interruption] { Withdraw(number, interruption->status()); });
}

void LocalLocks::Withdraw(uint64_t number, const absl::Status& why) {
  mutex_.Lock();
  auto waiter = waiters_.extract(number);
  table_.Withdraw({kThisMount, number});
  UnlockAndAnswer();
  if (!waiter.empty()) std::move(waiter.mapped().done)(why);
}

void LocalLocks::Unlock(const FileLock& requested, Done done) {
  mutex_.Lock();
  const FileLock lock = OnLog(requested);
  table_.Unlock(kThisMount, lock);
  Save(lock);
  UnlockAndAnswer();
  std::move(done)(LockOutcome::kGranted);
}

bool LocalLocks::HasAny(const FileLock& lock) const {
  if (is_empty_) return false;
  absl::MutexLock locked(&mutex_);
  return !table_.RangesOf(kThisMount, OnLog(lock)).empty();
}

absl::StatusOr<std::optional<FileLocks::Holder>> LocalLocks::Test(const FileLock& lock) {
  absl::MutexLock locked(&mutex_);
  const std::optional<LockTable::Holder> holder = table_.FindConflict(kThisMount, OnLog(lock));
  if (!holder) return std::nullopt;
  return Holder{.ours = true, .lock = holder->lock};
}

}  // namespace appendfs::fuse
