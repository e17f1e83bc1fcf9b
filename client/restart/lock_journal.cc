#include "client/restart/lock_journal.h"

namespace appendfs {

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

void LockJournal::Save(const Held& held) {
  const SharedRecords::Key key{
      held.owner.whole_file ? RecordKind::kHeldFlock : RecordKind::kHeldRecordLock,
      held.owner.inode.value(), held.owner.owner};
  if (held.ranges.empty()) return records_.Erase(key);
  std::vector<uint64_t> numbers = {held.client.value(), static_cast<uint64_t>(held.owner.pid),
                                   held.ranges.size()};
  for (const LockRanges::Range& range : held.ranges)
    numbers.insert(numbers.end(), {range.span.first, range.span.last,
                                   uint64_t{range.mode == LockMode::kExclusive}});
  for (const uint64_t handle : HandlesOf(held.users)) numbers.push_back(handle);
  records_.Put(key, numbers);
}

std::vector<LockJournal::Held> LockJournal::LoadHeld() {
  std::vector<Held> all;
  for (const RecordKind kind : {RecordKind::kHeldFlock, RecordKind::kHeldRecordLock}) {
    for (const SharedRecords::Record& record : records_.List(kind)) {
      Held& held = all.emplace_back();
      held.owner = {.inode = InodeId(record.key.id),
                    .whole_file = kind == RecordKind::kHeldFlock,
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

void LockJournal::SaveKept(const KeptFlock& kept) {
  records_.RaiseVersion(SharedRecords::kVersionWithKeptFlocks);
  records_.Put({RecordKind::kKeptFlock, kept.inode.value()},
               {kept.owner, uint64_t{kept.holder.has_value()}, kept.holder.value_or(0)});
}

std::vector<LockJournal::KeptFlock> LockJournal::LoadKept() const {
  std::vector<KeptFlock> all;
  for (const SharedRecords::Record& record : records_.List(RecordKind::kKeptFlock))
    all.push_back({InodeId(record.key.id), record.number(0),
                   record.number(1) != 0 ? std::optional(record.number(2)) : std::nullopt});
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
