#include "common/lock_table.h"
#include "common/planted.h"

#include <set>

namespace appendfs {
namespace {

// Hosts that never return leave their locks behind. Forgetting a lapsed lock only makes it lost.
constexpr size_t kMaxLapsedLocks = 100'000;

}  // namespace

bool LockTable::Conflicts(const FileLockState& file, const Owner& owner, const FileLock& lock) {
  for (const auto& [other, held] : file.holders)
    if (other != owner && held.ranges.Collision(lock.span, lock.mode)) return true;
  return false;
}

void LockTable::Hold(FileLockState& file, const Owner& owner, const FileLock& lock) {
  Held& held = file.holders[owner];
  held.ranges.Set(lock.span, lock.mode);
  held.pid = lock.pid;
  for (auto at = lapsed_.lower_bound({KeyOf(lock), {}});
       at != lapsed_.end() && at->first.first == KeyOf(lock);) {
    const bool has_passed_on = at->second.Collision(lock.span, lock.mode).has_value();
    at = has_passed_on && !PLANTED(kRetakePassedLock) ? lapsed_.erase(at) : std::next(at);
  }
}

void LockTable::Release(FileLockState& file, const Owner& owner, LockSpan span) {
  auto found = file.holders.find(owner);
  if (found == file.holders.end()) return;
  found->second.ranges.Clear(span);
  if (found->second.ranges.empty()) file.holders.erase(found);
}

LockTable::Answer LockTable::Lock(const LockCall& call, const FileLock& lock, bool wait) {
  const Owner owner{call.client, lock.owner};
  if (lock.whole_file && lock.mode == LockMode::kExclusive && !Has(call.client, lock))
    Unlock(call.client, lock);
  auto file = files_.try_emplace(KeyOf(lock)).first;
  Answer answer = Answer::kGranted;
  if (!Conflicts(file->second, owner, lock)) {
    Hold(file->second, owner, lock);
  } else if (!wait) {
    answer = Answer::kConflict;
  } else if (!lock.whole_file && WouldDeadlock(owner, lock)) {
    answer = Answer::kDeadlock;
  } else {
    file->second.waiters.push_back({call, lock});
    waiting_[call] = lock;
    answer = Answer::kWaits;
  }
  GrantWaiters(file);  // the lock may have been downgraded, which can unblock waiters
  return answer;
}

void LockTable::Unlock(ClientId client, const FileLock& lock) {
  auto file = files_.find(KeyOf(lock));
  if (file == files_.end()) return;
  Release(file->second, {client, lock.owner}, lock.span);
  GrantWaiters(file);
}

bool LockTable::Withdraw(const LockCall& call) {
  auto waiting = waiting_.find(call);
  if (waiting == waiting_.end()) return false;
  auto file = files_.find(KeyOf(waiting->second));
  waiting_.erase(waiting);
  file->second.waiters.remove_if([&](const Waiter& waiter) { return waiter.call == call; });
  GrantWaiters(file);
  return true;
}

void LockTable::EndClient(ClientId client) {
  std::erase_if(waiting_, [client](const auto& entry) { return entry.first.client == client; });
  if (lapsed_.size() > kMaxLapsedLocks) lapsed_.clear();
  for (auto at = files_.begin(); at != files_.end();) {
    auto file = at++;  // advance first, because GrantWaiters may erase the file's entry
    for (const auto& [owner, held] : file->second.holders)
      if (owner.client == client) lapsed_[{file->first, owner}] = held.ranges;
    std::erase_if(file->second.holders,
                  [client](const auto& holder) { return holder.first.client == client; });
    file->second.waiters.remove_if(
        [client](const Waiter& waiter) { return waiter.call.client == client; });
    GrantWaiters(file);
  }
}

void LockTable::Move(InodeId from, InodeId to) {
  for (const bool whole_file : {false, true}) {
    auto old = files_.extract({from, whole_file});
    if (old.empty()) continue;
    for (Waiter& waiter : old.mapped().waiters)
      waiter.lock.inode = waiting_.at(waiter.call).inode = to;
    FileLockState& file = files_[{to, whole_file}];
    file.holders.merge(old.mapped().holders);
    file.waiters.splice(file.waiters.end(), old.mapped().waiters);
  }
}

std::vector<LockRanges::Range> LockTable::RangesOf(ClientId client, const FileLock& lock) const {
  const auto file = files_.find(KeyOf(lock));
  if (file == files_.end()) return {};
  const auto held = file->second.holders.find({client, lock.owner});
  if (held == file->second.holders.end()) return {};
  return held->second.ranges.All();
}

bool LockTable::HasLapsed(ClientId client, const FileLock& lock) const {
  const auto found = lapsed_.find({KeyOf(lock), {client, lock.owner}});
  return found != lapsed_.end() && found->second.Has(lock.span, lock.mode);
}

void LockTable::ForgetLapsed(ClientId client) {
  std::erase_if(lapsed_, [client](const auto& one) { return one.first.second.client == client; });
}

std::optional<LockTable::Holder> LockTable::FindConflict(ClientId client,
                                                         const FileLock& lock) const {
  auto file = files_.find(KeyOf(lock));
  if (file == files_.end()) return std::nullopt;
  const Owner owner{client, lock.owner};
  for (const auto& [other, held] : file->second.holders) {
    if (other == owner) continue;
    auto range = held.ranges.Collision(lock.span, lock.mode);
    if (!range) continue;
    return Holder{other.client,
                  {lock.inode, lock.whole_file, other.id, range->span, range->mode, held.pid}};
  }
  return std::nullopt;
}

bool LockTable::Has(ClientId client, const FileLock& lock) const {
  auto file = files_.find(KeyOf(lock));
  if (file == files_.end()) return false;
  auto held = file->second.holders.find({client, lock.owner});
  return held != file->second.holders.end() && held->second.ranges.Has(lock.span, lock.mode);
}

bool LockTable::HasAny(ClientId client, InodeId inode) const {
  for (auto file = files_.lower_bound({inode}); file != files_.end() && file->first.inode == inode;
       ++file) {
    const auto held = file->second.holders.lower_bound({client, 0});
    if (held != file->second.holders.end() && held->first.client == client) return true;
  }
  return false;
}

std::vector<InodeId> LockTable::LockedExclusively(ClientId client) const {
  std::vector<InodeId> inodes;
  for (const auto& [key, file] : files_)
    for (const auto& [owner, held] : file.holders)
      if (owner.client == client && held.ranges.Collision(LockSpan(), LockMode::kShared))
        inodes.push_back(key.inode);
  return inodes;
}

std::vector<LockCall> LockTable::WaitersFor(InodeId inode) const {
  std::vector<LockCall> calls;
  for (auto file = files_.lower_bound({inode}); file != files_.end() && file->first.inode == inode;
       ++file)
    for (const Waiter& waiter : file->second.waiters) calls.push_back(waiter.call);
  return calls;
}

std::vector<LockTable::Owner> LockTable::Blockers(const Owner& owner, const FileLock& lock) const {
  std::vector<Owner> blockers;
  auto file = files_.find(KeyOf(lock));
  if (file == files_.end()) return blockers;
  for (const auto& [other, held] : file->second.holders)
    if (other != owner && held.ranges.Collision(lock.span, lock.mode)) blockers.push_back(other);
  return blockers;
}

bool LockTable::WouldDeadlock(const Owner& owner, const FileLock& lock) const {
  std::vector<Owner> to_see = Blockers(owner, lock);
  std::set<Owner> seen;
  while (!to_see.empty()) {
    const Owner next = to_see.back();
    to_see.pop_back();
    if (next == owner) return true;
    if (!seen.insert(next).second) continue;
    for (const auto& [call, wanted] : waiting_) {
      if (wanted.whole_file || Owner{call.client, wanted.owner} != next) continue;
      for (const Owner& blocker : Blockers(next, wanted)) to_see.push_back(blocker);
    }
  }
  return false;
}

void LockTable::GrantWaiters(Files::iterator file) {
  auto& waiters = file->second.waiters;
  for (auto at = waiters.begin(); at != waiters.end();) {
    if (Conflicts(file->second, at->owner(), at->lock)) {
      ++at;
      continue;
    }
    Hold(file->second, at->owner(), at->lock);
    granted_.push_back(at->call);
    waiting_.erase(at->call);
    waiters.erase(at);
    at = waiters.begin();  // rescan, because the grant may have downgraded a lock
  }
  if (waiters.empty() && file->second.holders.empty()) files_.erase(file);
}

}  // namespace appendfs
