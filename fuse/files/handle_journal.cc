#include "fuse/files/handle_journal.h"

#include <algorithm>
#include "common/planted.h"
#include "common/str_cat.h"

namespace appendfs::fuse {

namespace {

// Returns true if this daemon serves the request from its beginning.
bool StartsOver(const RestartJournal& journal, uint64_t request) {
  return journal.requests.IsPending(request) && !journal.queue.FindWrite(request);
}

uint64_t EncodeObserver(std::optional<pid_t> thread) {
  return thread ? static_cast<uint64_t>(*thread) + 1 : 0;
}

LineBuffer::Remainder DecodeRemainder(const SharedRecords::Record& record, bool before) {
  const size_t split =
      std::min<size_t>(record.number(QueueJournal::kSizeBefore), record.bytes.size());
  const uint64_t observer =
      record.number(before ? QueueJournal::kObserverBefore : QueueJournal::kObserverAfter);
  return {before ? record.bytes.substr(0, split) : record.bytes.substr(split),
          record.number(before ? QueueJournal::kOwnerBefore : QueueJournal::kOwnerAfter),
          observer == 0 ? std::nullopt : std::optional(static_cast<pid_t>(observer - 1))};
}

}  // namespace

void HandleJournal::SaveOpened(const Opened& opened) const {
  constexpr uint64_t kHasUid = 1;  // release 0.6.0 ignores the uid without it
  journal_->records.Put(
      {RecordKind::kFileHandle, id_, opened.inode.value()},
      {opened.request, opened.access, static_cast<uint64_t>(opened.process),
       uint64_t{opened.has_set_id}, uint64_t{opened.cached_size.has_value()},
       opened.cached_size.value_or(0), opened.file.value(), uint64_t{opened.is_read_unchecked},
       uint64_t{opened.is_sealed}, uint64_t{opened.is_through_log}, uint64_t{opened.is_append_only},
       kHasUid, opened.uid});
}

std::vector<HandleJournal::Opened> HandleJournal::LoadAll(const RestartJournal& journal) {
  std::vector<Opened> all;
  for (const SharedRecords::Record& record : journal.records.List(RecordKind::kFileHandle))
    all.push_back(
        {.id = record.key.id,
         .inode = InodeId(record.key.part),
         .file = InodeId(FileOfHandle(record)),
         .request = record.number(0),
         .access = record.number(1),
         .process = static_cast<pid_t>(record.number(2)),
         .has_set_id = record.number(3) != 0,
         .cached_size = record.number(4) != 0 ? std::optional(record.number(5)) : std::nullopt,
         .is_read_unchecked = record.number(7) != 0,
         .is_sealed = record.number(8) != 0,
         .is_through_log = record.number(9) != 0,
         .is_append_only = record.number(10) != 0,
         .uid = static_cast<uid_t>(record.number(12))});
  return all;
}

void HandleJournal::SavePosition(uint64_t request, const WritePosition& before,
                                 const WritePosition& after) const {
  const WritePosition::Encoded from = before.Encode(), to = after.Encode();
  journal_->records.Put({RecordKind::kWritePosition, id_},
                        {request, from.flags, from.next, to.flags, to.next});
}

std::optional<WritePosition> HandleJournal::LoadPosition() const {
  const auto record = journal_->records.Get({RecordKind::kWritePosition, id_});
  if (!record) return std::nullopt;
  const size_t at = StartsOver(*journal_, record->number(0)) ? 1 : 3;
  return WritePosition::Decode({record->number(at), record->number(at + 1)});
}

void HandleJournal::SaveRemainder(uint64_t request, const LineBuffer::Remainder& before,
                                  const LineBuffer::Remainder& after) const {
  if (PLANTED(kForgetRemainder)) return;
  journal_->records.Put({RecordKind::kLineRemainder, id_},
                        {request, before.bytes.size(), before.owner, after.owner,
                         EncodeObserver(before.observer), EncodeObserver(after.observer)},
                        before.bytes + after.bytes);
}

LineBuffer::Remainder HandleJournal::RestoreRemainder() const {
  const auto record = journal_->records.Get({RecordKind::kLineRemainder, id_});
  if (!record) return {};
  const bool starts_over = StartsOver(*journal_, record->number(QueueJournal::kRemainderRequest)) &&
                           !PLANTED(kReplayOnRemainder);
  LineBuffer::Remainder remainder = DecodeRemainder(*record, starts_over);
  if (starts_over) SaveRemainder(remainder);
  return remainder;
}

std::optional<LineBuffer::Remainder> HandleJournal::LoadRemainderBefore(uint64_t request) const {
  const auto record = journal_->records.Get({RecordKind::kLineRemainder, id_});
  if (!record || record->number(QueueJournal::kRemainderRequest) != request) return std::nullopt;
  return DecodeRemainder(*record, /*before=*/true);
}

void HandleJournal::SaveLockOwners(const LockOwners& owners) const {
  std::vector<uint64_t> numbers;
  for (const auto& [whole_file, owner] : owners)
    numbers.insert(numbers.end(), {uint64_t{whole_file}, owner});
  journal_->records.Put({RecordKind::kLockOwners, id_}, numbers);
}

HandleJournal::LockOwners HandleJournal::LoadLockOwners() const {
  LockOwners owners;
  if (const auto record = journal_->records.Get({RecordKind::kLockOwners, id_}))
    for (size_t at = 0; at < record->numbers.size(); at += 2)
      owners.emplace(record->number(at) != 0, record->number(at + 1));
  return owners;
}

void HandleJournal::SaveFollower(uint64_t size) const {
  journal_->records.Put({RecordKind::kFollower, id_}, {size});
}

std::optional<uint64_t> HandleJournal::LoadFollower() const {
  const auto record = journal_->records.Get({RecordKind::kFollower, id_});
  return record ? std::optional(record->number(0)) : std::nullopt;
}

void HandleJournal::SaveHiddenError(const absl::Status& error) const {
  if (error.ok()) {
    journal_->records.Erase({RecordKind::kHiddenError, id_});
    return;
  }
  // The later call was not interrupted, so it must not get EINTR.
  const auto reason = HasReason(error, v1::INTERRUPTED) ? v1::INPUT_OUTPUT : ReasonOf(error);
  journal_->records.Put({RecordKind::kHiddenError, id_}, {static_cast<uint64_t>(reason)},
                        FromAbsl(error.message()));
}

absl::Status HandleJournal::LoadHiddenError() const {
  const auto record = journal_->records.Get({RecordKind::kHiddenError, id_});
  if (!record) return absl::OkStatus();
  return MakeError(static_cast<decltype(v1::IN_DOUBT)>(record->number(0)), record->bytes);
}

void HandleJournal::SaveReportedEnd(uint64_t size) const {
  journal_->records.Put({RecordKind::kReportedEnd, id_}, {size});
}

uint64_t HandleJournal::LoadReportedEnd() const {
  const auto record = journal_->records.Get({RecordKind::kReportedEnd, id_});
  return record ? record->number(0) : 0;
}

void HandleJournal::Erase() const {
  SharedRecords& records = journal_->records;
  records.EraseRange({RecordKind::kFileHandle, id_, 0}, {RecordKind::kFileHandle, id_, UINT64_MAX});
  records.Erase({RecordKind::kWritePosition, id_});
  records.Erase({RecordKind::kLockOwners, id_});
  records.Erase({RecordKind::kFollower, id_});
  records.Erase({RecordKind::kHiddenError, id_});
  records.Erase({RecordKind::kReportedEnd, id_});
  records.Erase({RecordKind::kLineRemainder, id_});
  journal_->queue.ClearWriteError(id_);
  journal_->locks.OnHandleReleased(id_);
}

void HandleJournal::EraseUnused(RestartJournal& journal) {
  SharedRecords& records = journal.records;
  std::set<uint64_t> open;
  for (const RecordKind kind : {RecordKind::kFileHandle, RecordKind::kDirectoryHandle}) {
    for (const SharedRecords::Record& handle : records.List(kind)) {
      if (journal.requests.IsPending(handle.number(0)))
        records.Erase(handle.key);
      else
        open.insert(handle.key.id);
    }
  }
  for (const RecordKind kind :
       {RecordKind::kWritePosition, RecordKind::kLockOwners, RecordKind::kWriteError,
        RecordKind::kLostLocks, RecordKind::kFollower, RecordKind::kHiddenError,
        RecordKind::kReportedEnd, RecordKind::kLineRemainder})
    for (const SharedRecords::Record& record : records.List(kind))
      if (!open.contains(record.key.id)) records.Erase(record.key);
}

}  // namespace appendfs::fuse
