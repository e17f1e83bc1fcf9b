#include "client/restart/queue_journal.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/planted.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

// The positions of the numbers in kQueuedRecord and kBatch.
enum QueuedRecordField { kRequestField, kHandleField, kHasOffsetField, kOffsetField, kTimeField };
enum BatchField { kLastEntryField, kSequenceField, kClientField, kDoneField, kReasonField };

constexpr SharedRecords::Key kFirstQueuedRecord{RecordKind::kQueuedRecord, 0, 0};
constexpr SharedRecords::Key kLastQueuedRecord{RecordKind::kQueuedRecord, UINT64_MAX, UINT64_MAX};

uint64_t EncodeReason(const absl::Status& status) {
  if (status.ok()) return 0;
  // The call that finally reports the error was not interrupted, and must not be retried.
  const Reason reason = ReasonOf(status);
  return reason == v1::INTERRUPTED || reason == v1::REASON_UNSPECIFIED ? v1::INPUT_OUTPUT : reason;
}

absl::Status DecodeStatus(uint64_t reason, std::string_view message) {
  if (reason == 0) return absl::OkStatus();
  const auto value = static_cast<int>(reason);
  return MakeError(v1::Reason_IsValid(value) ? static_cast<Reason>(value) : v1::INPUT_OUTPUT,
                   message);
}

}  // namespace

QueueJournal::QueueJournal(SharedRecords& records, RequestJournal& requests)
    : records_(records), requests_(requests) {
  uint64_t last = 0;
  records_.Scan(kFirstQueuedRecord, kLastQueuedRecord,
                [&last](SharedRecords::Key key, auto, auto) { last = std::max(last, key.part); });
  for (const SharedRecords::Record& batch : records_.List(RecordKind::kBatch))
    last = std::max(last, batch.number(kLastEntryField));
  last_entry_ = last;
}

uint64_t QueueJournal::Add(InodeId inode, std::optional<FileOffset> expected,
                           std::string_view record, const WriteContext& context, Duration now) {
  const SharedRecords::Key key{RecordKind::kQueuedRecord, inode.value(), ++last_entry_};
  std::optional<SharedRecords::Record> remainder;
  if (context.is_from_remainder)
    remainder = records_.Get({RecordKind::kLineRemainder, context.handle});
  // The record cannot complete before this call returns, so Recover can see whether it was added.
  if (remainder) RewriteRemainder(*remainder, 0, key);
  records_.Put(key,
               {context.request, context.handle, uint64_t{expected.has_value()},
                expected.value_or(FileOffset()).bytes(), static_cast<uint64_t>(now.count())},
               record);
  if (remainder) RewriteRemainder(*remainder, record.size());
  return key.part;
}

void QueueJournal::RewriteRemainder(const SharedRecords::Record& remainder, size_t skipped,
                                    SharedRecords::Key moved_to) {
  const std::string_view bytes = remainder.bytes;
  records_.Put(
      remainder.key,
      {0, 0, 0, remainder.number(kOwnerAfter), 0, remainder.number(kObserverAfter), moved_to.id,
       moved_to.part},
      bytes.substr(std::min<uint64_t>(remainder.number(kSizeBefore) + skipped, bytes.size())));
}

void QueueJournal::Withdraw(InodeId inode, uint64_t entry) {
  records_.Erase({RecordKind::kQueuedRecord, inode.value(), entry});
}

void QueueJournal::SetSequence(InodeId inode, Entries entries, Sequence sequence, ClientId client) {
  records_.Put({RecordKind::kBatch, inode.value(), entries.first},
               {entries.last, sequence.value(), client.value()});
}

void QueueJournal::ClearSequence(InodeId inode, Entries entries) {
  records_.Erase({RecordKind::kBatch, inode.value(), entries.first});
}

void QueueJournal::Complete(InodeId inode, Entries entries, const absl::Status& outcome) {
  // This one store removes the whole batch. A part of it must never be sent again.
  records_.Put({RecordKind::kBatch, inode.value(), entries.first},
               {entries.last, 0, 0, 1, EncodeReason(outcome)}, FromAbsl(outcome.message()));
  Finish(inode, entries, outcome);
}

void QueueJournal::Finish(InodeId inode, Entries entries, const absl::Status& outcome) {
  const SharedRecords::Key first{RecordKind::kQueuedRecord, inode.value(), entries.first};
  const SharedRecords::Key last{RecordKind::kQueuedRecord, inode.value(), entries.last};
  std::vector<uint64_t> requests;
  std::set<uint64_t> failed_handles;
  records_.Scan(first, last, [&](auto, SharedRecords::Numbers numbers, auto) {
    requests.push_back(numbers[kRequestField]);
    if (!outcome.ok() && numbers[kHandleField] != 0) failed_handles.insert(numbers[kHandleField]);
  });
  requests_.NoteAll(requests, RecordKind::kWriteOutcome, {EncodeReason(outcome)},
                    FromAbsl(outcome.message()));
  for (const uint64_t handle : failed_handles) SetWriteError(handle, outcome);
  records_.EraseRange(first, last);
  records_.Erase({RecordKind::kBatch, inode.value(), entries.first});
}

void QueueJournal::OnSpooled(InodeId inode, Sequence newest) {
  for (const SharedRecords::Record& batch : records_.List(RecordKind::kBatch, inode.value()))
    if (batch.number(kDoneField) == 0 && batch.number(kSequenceField) <= newest.value())
      Complete(inode, {batch.key.part, batch.number(kLastEntryField)}, absl::OkStatus());
}

void QueueJournal::SaveLastBatch(InodeId provisional, Sequence newest) {
  const SharedRecords::Key key{RecordKind::kLastBatch, provisional.value()};
  const auto saved = records_.Get(key);
  if (newest.value() > (saved ? saved->number(0) : 0)) records_.Put(key, {newest.value()});
}

Sequence QueueJournal::LastBatch(InodeId provisional) const {
  const auto saved = records_.Get({RecordKind::kLastBatch, provisional.value()});
  uint64_t last = saved ? saved->number(0) : 0;
  for (const SharedRecords::Record& batch : records_.List(RecordKind::kBatch, provisional.value()))
    last = std::max(last, batch.number(kSequenceField));
  return Sequence(last);
}

std::optional<absl::Status> QueueJournal::FindWrite(uint64_t request) const {
  const auto note = requests_.FindNote(request, RecordKind::kWriteOutcome);
  if (!note) return std::nullopt;
  return DecodeStatus(note->number(0), note->bytes);
}

void QueueJournal::SetWriteError(uint64_t handle, const absl::Status& error) {
  records_.Put({RecordKind::kWriteError, handle}, {EncodeReason(error)}, FromAbsl(error.message()));
}

absl::Status QueueJournal::GetWriteError(uint64_t handle) const {
  const auto error = records_.Get({RecordKind::kWriteError, handle});
  return error ? DecodeStatus(error->number(0), error->bytes) : absl::OkStatus();
}

void QueueJournal::Recover() {
  for (const SharedRecords::Record& remainder : records_.List(RecordKind::kLineRemainder)) {
    if (remainder.number(kMovedToEntry) == 0) continue;
    const auto moved = records_.Get({RecordKind::kQueuedRecord, remainder.number(kMovedToLog),
                                     remainder.number(kMovedToEntry)});
    RewriteRemainder(remainder, moved && !PLANTED(kRemainderTwice) ? moved->bytes.size() : 0);
  }
  for (const SharedRecords::Record& batch : records_.List(RecordKind::kBatch))
    if (batch.number(kDoneField) != 0)
      Finish(InodeId(batch.key.id), {batch.key.part, batch.number(kLastEntryField)},
             DecodeStatus(batch.number(kReasonField), batch.bytes));
  std::vector<uint64_t> requests;
  records_.Scan(kFirstQueuedRecord, kLastQueuedRecord,
                [&requests](auto, SharedRecords::Numbers numbers, auto) {
                  requests.push_back(numbers[kRequestField]);
                });
  requests_.NoteAll(requests, RecordKind::kWriteOutcome, {0});
}

std::vector<InodeId> QueueJournal::QueuedFiles() const {
  std::vector<InodeId> inodes;
  records_.Scan(kFirstQueuedRecord, kLastQueuedRecord,
                [&inodes](SharedRecords::Key key, auto, auto) {
                  if (inodes.empty() || inodes.back().value() != key.id)
                    inodes.emplace_back(key.id);
                });
  return inodes;
}

std::vector<QueueJournal::SavedBatch> QueueJournal::Load(InodeId inode) {
  std::vector<SavedBatch> batches;
  for (SharedRecords::Record& record : records_.List(RecordKind::kQueuedRecord, inode.value())) {
    const uint64_t entry = record.key.part;
    if (batches.empty() || entry > batches.back().entries.last) {
      SavedBatch batch{.entries = {entry, entry}};
      const auto numbered = records_.Get({RecordKind::kBatch, inode.value(), entry});
      if (numbered && (batches.empty() || batches.back().sequence)) {
        batch.entries.last = numbered->number(kLastEntryField);
        batch.sequence = Sequence(numbered->number(kSequenceField));
        batch.client = ClientId(numbered->number(kClientField));
      } else if (numbered) {
        // The process died while it cleared the numbers of refused batches. This batch followed a
        // refused one, so it is not in the file either.
        ClearSequence(inode, batch.entries);
      }
      batches.push_back(std::move(batch));
    }
    std::optional<FileOffset> expected;
    if (record.number(kHasOffsetField) != 0) expected = FileOffset(record.number(kOffsetField));
    batches.back().records.push_back({entry, record.number(kHandleField), expected,
                                      std::move(record.bytes),
                                      Duration(record.number(kTimeField))});
  }
  return batches;
}

void QueueJournal::SetFailureListener(FailureListener listener) {
  absl::MutexLock lock(&listener_mutex_);
  listener_ = std::move(listener);
}

void QueueJournal::OnLoadedRecordFailed(uint64_t handle, const absl::Status& error) {
  absl::MutexLock lock(&listener_mutex_);
  if (listener_) listener_(handle, error);
}

}  // namespace appendfs
