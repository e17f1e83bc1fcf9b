#include "master/state/log_index.h"

#include <optional>
#include <utility>

#include "common/log_chain.h"
#include "common/str_cat.h"
#include "master/state/lost_names.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// The bytes of the keys and values that one step reads. It writes about twice as many.
constexpr size_t kIndexStepBytes = 32 << 10;

using IndexRows = std::vector<std::pair<std::string, std::string>>;

std::string LogIndexPrefix(InodeId directory) {
  return StrCat(layout::kLogIndexPrefix, layout::IdKey(directory));
}

absl::StatusOr<std::vector<std::string>> IndexKeysOf(const KeyValueReader& tables,
                                                     InodeId directory, std::string_view name,
                                                     InodeId inode) {
  // A new inode may get its name before it is stored, and a restored one while it is in the trash.
  APPENDFS_ASSIGN_OR_RETURN(
      const auto record, GetRecord<v1::InodeRecord>(tables, Table::kInodes, layout::IdKey(inode)));
  const v1::Attributes& file = record ? record->attributes() : v1::Attributes::default_instance();
  std::vector<std::string> keys;
  if (!file.rotated() || !HasRotationStamp(name))
    keys.push_back(StrCat(IndexedNamesPrefix(directory), name));
  if (file.log_id() != 0)
    keys.push_back(StrCat(IndexedLogPrefix(directory, LogIdOf(file)),
                          layout::EncodeNumber(~file.log_offset()), name));
  return keys;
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

// Returns the index rows for one step of the directory's entries.
absl::StatusOr<IndexRows> DeriveIndexStep(const KeyValueReader& tables, InodeId directory,
                                          std::string& next_key) {
  APPENDFS_ASSIGN_OR_RETURN(
      const IndexRows entries,
      ReadIndexStep(tables, Table::kDentries, layout::IdKey(directory), next_key));
  IndexRows rows;
  for (const auto& [key, value] : entries) {
    v1::DentryRecord entry;
    if (!entry.ParseFromString(value))
      return MakeError(v1::INPUT_OUTPUT, StrCat("a name in inode ", directory, " is damaged"));
    APPENDFS_ASSIGN_OR_RETURN(
        std::vector<std::string> keys,
        IndexKeysOf(tables, directory, layout::DentryName(key), InodeId(entry.inode())));
    for (std::string& derived : keys) rows.emplace_back(std::move(derived), value);
  }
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

absl::Status AddToLogIndex(KeyValueTransaction& tables, InodeId directory, std::string_view name,
                           const v1::DentryRecord& entry) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<std::string> keys,
                            IndexKeysOf(tables, directory, name, InodeId(entry.inode())));
  for (const std::string& key : keys) PutRecord(tables, Table::kMeta, key, entry);
  return absl::OkStatus();
}

absl::Status RemoveFromLogIndex(KeyValueTransaction& tables, InodeId directory,
                                std::string_view name, InodeId inode) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<std::string> keys,
                            IndexKeysOf(tables, directory, name, inode));
  for (const std::string& key : keys) tables.Delete(Table::kMeta, key);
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
    if (next_key.empty()) index.set_phase(v1::LogIndexState::BUILDING);
  }
  if (index.phase() == v1::LogIndexState::BUILDING) {
    APPENDFS_ASSIGN_OR_RETURN(const IndexRows rows, DeriveIndexStep(tables, directory, next_key));
    for (const auto& [key, value] : rows) tables.Put(Table::kMeta, key, value);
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
  size_t expected = 0, stored = 0;
  std::string next_key;
  do {
    APPENDFS_ASSIGN_OR_RETURN(const IndexRows rows, DeriveIndexStep(tables, inode, next_key));
    for (const auto& [key, value] : rows) {
      APPENDFS_ASSIGN_OR_RETURN(const auto found, tables.Get(Table::kMeta, key));
      if (found != value) return false;
    }
    expected += rows.size();
  } while (!next_key.empty());
  const std::string prefix = LogIndexPrefix(inode);
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kMeta, prefix, prefix,
                  [&](std::string_view, std::string_view) { return ++stored <= expected; }));
  return stored == expected;
}

}  // namespace appendfs
