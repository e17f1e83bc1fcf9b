#include "client/offline/path_journal.h"

#include <utility>

#include "client/offline/known_names.h"
#include "common/util/crc32c.h"

namespace appendfs {
namespace {

// The length makes a collision of two names in one directory less likely than 2^-32.
SharedRecords::Key MissingNameKey(const PathJournal::Name& name) {
  return {RecordKind::kMissingName, name.first.value(),
          uint64_t{Crc32c(name.second)} << 32 | name.second.size()};
}

}  // namespace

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

void PathJournal::ErasePath(InodeId number) const {
  if (journal_ == nullptr) return;
  for (const RecordKind kind : {RecordKind::kPathOutcome, RecordKind::kLastBatch})
    journal_->records.Erase({kind, number.value()});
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

void PathJournal::SaveMissing(const Name& name) const {
  if (journal_ != nullptr) journal_->records.Put(MissingNameKey(name), {}, name.second);
}

void PathJournal::EraseMissing(const Name& name) const {
  if (journal_ != nullptr) journal_->records.Erase(MissingNameKey(name));
}

std::vector<PathJournal::Name> PathJournal::LoadMissing() const {
  std::vector<Name> names;
  if (journal_ == nullptr) return names;
  for (const SharedRecords::Record& record : journal_->records.List(RecordKind::kMissingName))
    names.emplace_back(InodeId(record.key.id), record.bytes);
  return names;
}

void PathJournal::SaveSize(InodeId inode, uint64_t size) const {
  if (journal_ == nullptr) return;
  const SharedRecords::Key key{RecordKind::kKnownSize, inode.value()};
  if (const auto saved = journal_->records.Get(key); !saved || saved->number(0) != size)
    journal_->records.Put(key, {size});
}

void PathJournal::VisitSizes(absl::FunctionRef<bool(InodeId, uint64_t)> keeps) const {
  if (journal_ == nullptr) return;
  for (const SharedRecords::Record& record : journal_->records.List(RecordKind::kKnownSize))
    if (!keeps(InodeId(record.key.id), record.number(0))) journal_->records.Erase(record.key);
}

void PathJournal::SaveNameChange(uint64_t version, const KnownName& change) const {
  if (journal_ == nullptr) return;
  const KnownNode& node = change.node;
  journal_->records.Put({RecordKind::kNameChange, journal_->restarts, version},
                        {change.parent.value(), change.name.size(), node.inode.value(),
                         static_cast<uint64_t>(node.type), node.mode, node.uid, node.gid, node.size,
                         node.mtime_ns, node.log.value()},
                        change.name + node.symlink_target);
  // Bounds the memory while the disk fails.
  if (version > KnownNames::kMaxUsed) EraseNameChanges(version - KnownNames::kMaxUsed);
}

std::vector<KnownName> PathJournal::LoadNameChanges() const {
  std::vector<KnownName> changes;
  if (journal_ == nullptr) return changes;
  for (const SharedRecords::Record& saved : journal_->records.List(RecordKind::kNameChange)) {
    const auto small = [&saved](size_t at) { return static_cast<uint32_t>(saved.number(at)); };
    const std::string name = saved.bytes.substr(0, saved.number(1));
    changes.push_back({InodeId(saved.number(0)),
                       name,
                       {InodeId(saved.number(2)), static_cast<v1::FileType>(small(3)), small(4),
                        small(5), small(6), saved.number(7), saved.number(8),
                        saved.bytes.substr(name.size()), InodeId(saved.number(9))}});
  }
  return changes;
}

void PathJournal::EraseNameChanges(uint64_t version) const {
  if (journal_ != nullptr)
    journal_->records.EraseRange({RecordKind::kNameChange},
                                 {RecordKind::kNameChange, journal_->restarts, version});
}

std::vector<InodeId> PathJournal::OpenNumbers() const {
  std::vector<InodeId> numbers;
  if (journal_ == nullptr) return numbers;
  for (const SharedRecords::Record& handle : journal_->records.List(RecordKind::kFileHandle))
    numbers.emplace_back(FileOfHandle(handle));
  return numbers;
}

}  // namespace appendfs
