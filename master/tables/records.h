#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "common/ids.h"
#include "common/status.h"
#include "common/str_cat.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// Typed access to the tables of kv.h. A value that cannot be parsed means that the tables are
// corrupt, and returns INPUT_OUTPUT.

template <class Record>
absl::StatusOr<std::optional<Record>> GetRecord(const KeyValueReader& tables, Table table,
                                                std::string_view key) {
  APPENDFS_ASSIGN_OR_RETURN(std::optional<std::string> value, tables.Get(table, key));
  std::optional<Record> record;
  if (value && !record.emplace().ParseFromString(*value))
    return MakeError(v1::INPUT_OUTPUT,
                     StrCat("metadata table ", static_cast<int>(table), " is damaged: a ",
                            Record::descriptor()->name(), " does not parse"));
  return record;
}

template <class Record>
void PutRecord(KeyValueTransaction& tables, Table table, std::string_view key,
               const Record& record) {
  tables.Put(table, key, record.SerializeAsString());
}

// Reads a number from the meta table. Returns INPUT_OUTPUT if the key is missing.
absl::StatusOr<uint64_t> GetNumber(const KeyValueReader& tables, std::string_view key);
void PutNumber(KeyValueTransaction& tables, std::string_view key, uint64_t number);
// Allocates the next `count` numbers of a counter, and returns the first.
absl::StatusOr<uint64_t> TakeNumbers(KeyValueTransaction& tables, std::string_view key,
                                     uint64_t count);

// Inode lookups. All but GetInodeOrTrashed() treat an inode in the trash as missing.
absl::StatusOr<std::optional<v1::InodeRecord>> FindInode(const KeyValueReader& tables,
                                                         InodeId inode);
// Returns NO_ENTRY if the inode does not exist.
absl::StatusOr<v1::InodeRecord> GetInode(const KeyValueReader& tables, InodeId inode);
// Like GetInode(), but returns NOT_DIRECTORY for other file types.
absl::StatusOr<v1::InodeRecord> GetDirectory(const KeyValueReader& tables, InodeId inode);
absl::StatusOr<v1::InodeRecord> GetInodeOrTrashed(const KeyValueReader& tables, InodeId inode);
void PutInode(KeyValueTransaction& tables, const v1::InodeRecord& record);

absl::StatusOr<std::optional<v1::DentryRecord>> FindDentry(const KeyValueReader& tables,
                                                           InodeId parent, std::string_view name);
// Returns NO_ENTRY if the directory has no such entry.
absl::StatusOr<v1::DentryRecord> GetDentry(const KeyValueReader& tables, InodeId parent,
                                           std::string_view name);

absl::StatusOr<std::optional<v1::ChunkRecord>> FindChunk(const KeyValueReader& tables,
                                                         ChunkHandle handle);
// Parses `value` into `record`, and reuses the memory of its previous contents. Returns false if
// the value is corrupt. For scans, in which allocation would cost more than reading.
bool ParseChunkRecord(std::string_view value, v1::ChunkRecord& record);
// Visits a file's chunks in order, from `from_index` on, until `visit` returns false.
absl::Status ScanChunksOf(const KeyValueReader& tables, InodeId inode, uint32_t from_index,
                          const std::function<bool(v1::ChunkRecord&)>& visit);

// Returns the id under which the chunkserver process with this start id and address was added, or 0
// if it was not.
absl::StatusOr<ServerId> FindAdded(const KeyValueReader& tables, uint64_t start_id,
                                   std::string_view address);

void PutChunk(KeyValueTransaction& tables, const v1::ChunkRecord& record);
// Returns INVALID if the handle was never reserved, or a chunk has already used it.
absl::Status CheckUnusedHandle(const KeyValueReader& tables, ChunkHandle handle);

// Returns the inode's attributes, and its tail chunk if that is not sealed.
absl::StatusOr<v1::Entry> EntryOf(const KeyValueReader& tables, const v1::InodeRecord& record);

}  // namespace appendfs
