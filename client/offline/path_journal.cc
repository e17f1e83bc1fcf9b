#include "client/offline/path_journal.h"

#include <utility>

namespace appendfs {

void PathJournal::SaveRoot(const Root& root) const {
  if (journal_ != nullptr)
    journal_->records.Put({RecordKind::kOfflineRoot}, {root.first_number.value()},
                          offline_format::Encode(root.names));
}

std::optional<PathJournal::Root> PathJournal::LoadRoot() const {
  if (journal_ == nullptr) return std::nullopt;
  const auto record = journal_->records.Get({RecordKind::kOfflineRoot});
  if (!record) return std::nullopt;
  absl::StatusOr<offline_format::Names> names = offline_format::DecodeNames(record->bytes);
  if (!names.ok()) return std::nullopt;
  return Root{*std::move(names), InodeId(record->number(0))};
}

void PathJournal::SaveOutcome(InodeId number, InodeId inode) const {
  if (journal_ != nullptr)
    journal_->records.Put({RecordKind::kPathOutcome, number.value()}, {inode.value()});
}

std::optional<InodeId> PathJournal::LoadOutcome(InodeId number) const {
  if (journal_ == nullptr) return std::nullopt;
  const auto record = journal_->records.Get({RecordKind::kPathOutcome, number.value()});
  return record ? std::optional(InodeId(record->number(0))) : std::nullopt;
}

void PathJournal::EraseOutcome(InodeId number) const {
  if (journal_ != nullptr) journal_->records.Erase({RecordKind::kPathOutcome, number.value()});
}

void PathJournal::ErasePaths(absl::FunctionRef<bool(InodeId)> is_gone) const {
  if (journal_ == nullptr) return;
  for (const RecordKind kind : {RecordKind::kPathOutcome, RecordKind::kLastBatch})
    for (const SharedRecords::Record& record : journal_->records.List(kind))
      if (is_gone(InodeId(record.key.id))) journal_->records.Erase(record.key);
}

void PathJournal::NoteCreated(InodeId number) const {
  if (journal_ != nullptr)
    journal_->requests.Note(RequestJournal::Current(), RecordKind::kOfflineCreate,
                            {number.value()});
}

std::optional<InodeId> PathJournal::FindCreated() const {
  if (journal_ == nullptr) return std::nullopt;
  const auto note =
      journal_->requests.FindNote(RequestJournal::Current(), RecordKind::kOfflineCreate);
  return note ? std::optional(InodeId(note->number(0))) : std::nullopt;
}

}  // namespace appendfs
