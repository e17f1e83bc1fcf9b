#include "client/restart/lock_journal.h"

namespace appendfs {
namespace {

RecordKind KindOfHeld(LockJournal::Scope scope, bool is_flock) {
  if (scope == LockJournal::Scope::kLocal)
    return is_flock ? RecordKind::kLocalFlock : RecordKind::kLocalRecordLock;
  return is_flock ? RecordKind::kHeldFlock : RecordKind::kHeldRecordLock;
}

}  // namespace

std::shared_ptr<LockUser> LockJournal::UserOf(uint64_t handle) {
  absl::MutexLock lock(&mutex_);
  std::shared_ptr<LockUser>& user = users_[handle];
  if (user == nullptr) {
    user = std::make_shared<LockUser>();
    user->lost = records_.Get({RecordKind::kLostLocks, handle}).has_value();
    handles_[user.get()] = handle;
  }
  return user;
}

void LockJournal::OnHandleReleased(uint64_t handle) {
  absl::MutexLock lock(&mutex_);
  if (const auto user = users_.extract(handle)) handles_.erase(user.mapped().get());
  records_.Erase({RecordKind::kLostLocks, handle});
}

std::vector<uint64_t> LockJournal::HandlesOf(const Users& users) const {
  std::vector<uint64_t> handles;
  absl::MutexLock lock(&mutex_);
  for (const std::shared_ptr<LockUser>& user : users)
    if (const auto found = handles_.find(user.get()); found != handles_.end())
      handles.push_back(found->second);
  return handles;
}

void LockJournal::OnLost(const Users& users) {
  for (const uint64_t handle : HandlesOf(users)) records_.Put({RecordKind::kLostLocks, handle}, {});
}

void LockJournal::Save(const Held& held, Scope scope) {
  const SharedRecords::Key key{KindOfHeld(scope, held.owner.whole_file), held.owner.inode.value(),
                               held.owner.owner};
  if (held.ranges.empty()) return records_.Erase(key);
  std::vector<uint64_t> numbers = {held.client.value(), static_cast<uint64_t>(held.owner.pid),
                                   held.ranges.size()};
  for (const LockRanges::Range& range : held.ranges)
    numbers.insert(numbers.end(), {range.span.first, range.span.last,
                                   uint64_t{range.mode == LockMode::kExclusive}});
  for (const uint64_t handle : HandlesOf(held.users)) numbers.push_back(handle);
  records_.Put(key, numbers);
}

std::vector<LockJournal::Held> LockJournal::LoadHeld(Scope scope) {
  std::vector<Held> all;
  for (const bool is_flock : {true, false}) {
    for (const SharedRecords::Record& record : records_.List(KindOfHeld(scope, is_flock))) {
      Held& held = all.emplace_back();
      held.owner = {.inode = InodeId(record.key.id),
                    .whole_file = is_flock,
                    .owner = record.key.part,
                    .pid = static_cast<int32_t>(record.number(1))};
      held.client = ClientId(record.number(0));
      size_t at = 3;
      for (; held.ranges.size() < record.number(2) && at < record.numbers.size(); at += 3)
        held.ranges.push_back(
            {{record.number(at), record.number(at + 1)},
             record.number(at + 2) != 0 ? LockMode::kExclusive : LockMode::kShared});
      for (; at < record.numbers.size(); ++at) held.users.insert(UserOf(record.number(at)));
    }
  }
  return all;
}

uint64_t LockJournal::FindCall(uint64_t request) const {
  const auto note = requests_.FindNote(request, RecordKind::kLockCall);
  return note ? note->number(0) : 0;
}

uint64_t LockJournal::NewCall(uint64_t request) {
  const uint64_t call = records_.Increment(Counter::kLockCalls);
  requests_.Note(request, RecordKind::kLockCall, {call});
  return call;
}

void LockJournal::BeginUnlock(uint64_t call, const FileLock& lock) {
  records_.Put({RecordKind::kUnlock, call}, {lock.inode.value(), uint64_t{lock.whole_file},
                                             lock.owner, lock.span.first, lock.span.last});
}

std::vector<std::pair<uint64_t, FileLock>> LockJournal::LoadUnlocks() const {
  std::vector<std::pair<uint64_t, FileLock>> unlocks;
  for (const SharedRecords::Record& record : records_.List(RecordKind::kUnlock))
    unlocks.emplace_back(record.key.id, FileLock{.inode = InodeId(record.number(0)),
                                                 .whole_file = record.number(1) != 0,
                                                 .owner = record.number(2),
                                                 .span = {record.number(3), record.number(4)}});
  return unlocks;
}

}  // namespace appendfs
