#include "master/state/log_index.h"

#include <optional>
#include <utility>

#include "absl/functional/function_ref.h"
#include "common/log_chain.h"
#include "common/str_cat.h"
#include "master/state/expiry_rules.h"
#include "master/state/lost_names.h"
#include "master/state/quotas.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// The bytes of the keys and values that one step reads. It writes about three times as many.
constexpr size_t kIndexStepBytes = 32 << 10;

using IndexRows = std::vector<std::pair<std::string, std::string>>;

std::string LogIndexPrefix(InodeId directory) {
  return StrCat(layout::kLogIndexPrefix, layout::IdKey(directory));
}

// What the index needs to have for one directory entry.
struct IndexedEntry {
  std::string name_key, log_key;  // empty if the entry has no such row
  v1::IndexedFileRecord value;
};

std::string AgeKey(InodeId directory, uint64_t second, std::string_view name) {
  return StrCat(IndexedAgesPrefix(directory), layout::EncodeNumber(second), name);
}

absl::StatusOr<IndexedEntry> DeriveEntry(const KeyValueReader& tables, InodeId directory,
                                         std::string_view name, const v1::DentryRecord& dentry) {
  // A new inode may get its name before it is stored, and a restored one while it is in the trash.
  APPENDFS_ASSIGN_OR_RETURN(
      const auto record,
      GetRecord<v1::InodeRecord>(tables, Table::kInodes, layout::IdKey(InodeId(dentry.inode()))));
  const v1::InodeRecord& file = record ? *record : v1::InodeRecord::default_instance();
  const v1::Attributes& attributes = file.attributes();
  IndexedEntry entry;
  entry.value.set_inode(dentry.inode());
  entry.value.set_type(dentry.type());
  if (attributes.rotated() && HasRotationStamp(name)) {
    entry.value.set_second(attributes.nlink() > 1 ? 0 : LastWrittenNs(file) / 1'000'000'000);
    entry.value.set_bytes(BytesCharged(file));
  } else {
    entry.name_key = StrCat(IndexedNamesPrefix(directory), name);
  }
  if (attributes.log_id() != 0)
    entry.log_key = StrCat(IndexedLogPrefix(directory, LogIdOf(attributes)),
                           layout::EncodeNumber(~attributes.log_offset()), name);
  return entry;
}

// Takes the entry out of the totals with the values that were stored for it, if it has been added.
absl::Status RemoveAgeRow(KeyValueTransaction& tables, v1::InodeRecord& directory,
                          std::string_view name, const IndexedEntry& entry) {
  if (!entry.value.has_second()) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const auto stored,
                            GetRecord<v1::IndexedFileRecord>(tables, Table::kMeta, entry.log_key));
  if (!stored || !stored->has_second()) return absl::OkStatus();
  tables.Delete(Table::kMeta,
                AgeKey(InodeId(directory.attributes().inode()), stored->second(), name));
  v1::LogIndexState& index = *directory.mutable_log_index();
  index.set_rotated_files(index.rotated_files() - 1);
  index.set_rotated_bytes(index.rotated_bytes() - stored->bytes());
  return absl::OkStatus();
}

// Reads the rows of one step. Sets `next_key` to where the next begins, or clears it at the end.
absl::StatusOr<IndexRows> ReadIndexStep(const KeyValueReader& tables, Table table,
                                        const std::string& prefix, std::string& next_key) {
  const std::string from = std::max(prefix, std::exchange(next_key, {}));
  IndexRows rows;
  size_t bytes = 0;
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(table, prefix, from, [&](std::string_view key, std::string_view value) {
        bytes += key.size() + value.size();
        if (bytes > kIndexStepBytes)
          next_key = key;
        else
          rows.emplace_back(key, value);
        return next_key.empty();
      }));
  return rows;
}

// Visits one step of the directory's entries.
absl::Status VisitEntriesStep(
    const KeyValueReader& tables, InodeId directory, std::string& next_key,
    absl::FunctionRef<absl::Status(std::string_view name, const v1::DentryRecord&)> visit) {
  APPENDFS_ASSIGN_OR_RETURN(
      const IndexRows entries,
      ReadIndexStep(tables, Table::kDentries, layout::IdKey(directory), next_key));
  for (const auto& [key, value] : entries) {
    v1::DentryRecord entry;
    if (!entry.ParseFromString(value))
      return MakeError(v1::INPUT_OUTPUT, StrCat("a name in inode ", directory, " is damaged"));
    APPENDFS_RETURN_IF_ERROR(visit(layout::DentryName(key), entry));
  }
  return absl::OkStatus();
}

// Returns the rows that `entry` must have, given the second with which it was indexed.
absl::StatusOr<IndexRows> ExpectedRows(const KeyValueReader& tables, InodeId directory,
                                       std::string_view name, IndexedEntry entry) {
  IndexRows rows;
  if (entry.value.has_second()) {
    APPENDFS_ASSIGN_OR_RETURN(
        const auto stored, GetRecord<v1::IndexedFileRecord>(tables, Table::kMeta, entry.log_key));
    if (stored) entry.value.set_second(stored->second());
    rows.emplace_back(AgeKey(directory, entry.value.second(), name), "");
  }
  for (const std::string& key : {entry.name_key, entry.log_key})
    if (!key.empty()) rows.emplace_back(key, entry.value.SerializeAsString());
  return rows;
}

}  // namespace

absl::StatusOr<bool> HasLogIndex(const KeyValueReader& tables, const v1::InodeRecord& directory) {
  if (directory.log_index().phase() != v1::LogIndexState::COMPLETE) return false;
  APPENDFS_ASSIGN_OR_RETURN(const auto state, FindReaderTables(tables));
  return state && state->generation() == directory.log_index().generation();
}

std::string IndexedNamesPrefix(InodeId directory) { return LogIndexPrefix(directory) + "n"; }

std::string IndexedLogPrefix(InodeId directory, InodeId log) {
  return StrCat(LogIndexPrefix(directory), "l", layout::IdKey(log));
}

absl::StatusOr<InodeId> NextIndexedLog(const KeyValueReader& tables, InodeId directory,
                                       InodeId from) {
  const std::string first = IndexedLogPrefix(directory, from);
  const std::string prefix = first.substr(0, first.size() - sizeof(uint64_t));
  InodeId next;
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kMeta, prefix, first, [&](std::string_view key, std::string_view) {
        next =
            InodeId(layout::DecodeNumber(key.substr(prefix.size(), sizeof(uint64_t))).value_or(0));
        return false;
      }));
  return next;
}

std::string IndexedAgesPrefix(InodeId directory) { return LogIndexPrefix(directory) + "a"; }

absl::Status AddToLogIndex(KeyValueTransaction& tables, v1::InodeRecord& directory,
                           std::string_view name, const v1::DentryRecord& entry) {
  v1::LogIndexState& index = *directory.mutable_log_index();
  if (index.phase() == v1::LogIndexState::CLEARING) return absl::OkStatus();
  const InodeId parent(directory.attributes().inode());
  APPENDFS_ASSIGN_OR_RETURN(const IndexedEntry rows, DeriveEntry(tables, parent, name, entry));
  // The build also comes across the entries that were added meanwhile.
  if (index.phase() == v1::LogIndexState::BUILDING)
    APPENDFS_RETURN_IF_ERROR(RemoveAgeRow(tables, directory, name, rows));
  for (const std::string& key : {rows.name_key, rows.log_key})
    if (!key.empty()) PutRecord(tables, Table::kMeta, key, rows.value);
  if (!rows.value.has_second()) return absl::OkStatus();
  tables.Put(Table::kMeta, AgeKey(parent, rows.value.second(), name), "");
  index.set_rotated_files(index.rotated_files() + 1);
  index.set_rotated_bytes(index.rotated_bytes() + rows.value.bytes());
  return absl::OkStatus();
}

absl::Status RemoveFromLogIndex(KeyValueTransaction& tables, v1::InodeRecord& directory,
                                std::string_view name, InodeId inode) {
  v1::DentryRecord entry;
  entry.set_inode(inode.value());
  APPENDFS_ASSIGN_OR_RETURN(
      const IndexedEntry rows,
      DeriveEntry(tables, InodeId(directory.attributes().inode()), name, entry));
  APPENDFS_RETURN_IF_ERROR(RemoveAgeRow(tables, directory, name, rows));
  for (const std::string& key : {rows.name_key, rows.log_key})
    if (!key.empty()) tables.Delete(Table::kMeta, key);
  return absl::OkStatus();
}

absl::Status VoidLogIndexes(KeyValueTransaction& tables) {
  APPENDFS_ASSIGN_OR_RETURN(auto state, FindReaderTables(tables));
  if (!state) return absl::OkStatus();
  state->set_generation(state->generation() + 1);
  PutRecord(tables, Table::kMeta, layout::kReaderTablesKey, *state);
  return absl::OkStatus();
}

absl::Status AdvanceLogIndex(KeyValueTransaction& tables, InodeId directory) {
  APPENDFS_ASSIGN_OR_RETURN(const auto state, FindReaderTables(tables));
  if (!state) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord record, GetDirectory(tables, directory));
  v1::LogIndexState& index = *record.mutable_log_index();
  if (index.generation() != state->generation()) {
    index.Clear();
    index.set_generation(state->generation());
  }
  if (index.phase() == v1::LogIndexState::COMPLETE) return absl::OkStatus();

  std::string& next_key = *index.mutable_next_key();
  if (index.phase() == v1::LogIndexState::CLEARING) {
    APPENDFS_ASSIGN_OR_RETURN(
        const IndexRows rows,
        ReadIndexStep(tables, Table::kMeta, LogIndexPrefix(directory), next_key));
    for (const auto& [key, value] : rows) tables.Delete(Table::kMeta, key);
    index.clear_rotated_files();
    index.clear_rotated_bytes();
    if (next_key.empty()) index.set_phase(v1::LogIndexState::BUILDING);
  }
  if (index.phase() == v1::LogIndexState::BUILDING) {
    APPENDFS_RETURN_IF_ERROR(VisitEntriesStep(
        tables, directory, next_key, [&](std::string_view name, const v1::DentryRecord& entry) {
          return AddToLogIndex(tables, record, name, entry);
        }));
    if (next_key.empty()) index.set_phase(v1::LogIndexState::COMPLETE);
  }
  PutInode(tables, record);
  return absl::OkStatus();
}

absl::StatusOr<bool> IsLogIndexCorrect(const KeyValueReader& tables,
                                       const v1::InodeRecord& directory) {
  APPENDFS_ASSIGN_OR_RETURN(const bool is_used, HasLogIndex(tables, directory));
  if (!is_used) return true;
  const InodeId inode(directory.attributes().inode());
  uint64_t expected = 0, stored = 0, files = 0, bytes = 0;
  bool has_all = true;
  const auto check = [&](std::string_view name, const v1::DentryRecord& dentry) -> absl::Status {
    APPENDFS_ASSIGN_OR_RETURN(const IndexedEntry entry, DeriveEntry(tables, inode, name, dentry));
    files += entry.value.has_second() ? 1 : 0;
    bytes += entry.value.bytes();
    APPENDFS_ASSIGN_OR_RETURN(const IndexRows rows, ExpectedRows(tables, inode, name, entry));
    for (const auto& [key, value] : rows) {
      APPENDFS_ASSIGN_OR_RETURN(const auto found, tables.Get(Table::kMeta, key));
      has_all &= found == value;
    }
    expected += rows.size();
    return absl::OkStatus();
  };
  std::string next_key;
  do {
    APPENDFS_RETURN_IF_ERROR(VisitEntriesStep(tables, inode, next_key, check));
  } while (!next_key.empty());
  const std::string prefix = LogIndexPrefix(inode);
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kMeta, prefix, prefix,
                  [&](std::string_view, std::string_view) { return ++stored <= expected; }));
  return has_all && stored == expected && files == directory.log_index().rotated_files() &&
         bytes == directory.log_index().rotated_bytes();
}

}  // namespace appendfs
