#include "master/tables/records.h"

#include <google/protobuf/io/coded_stream.h>

#include "master/tables/layout.h"

namespace appendfs {
namespace {

absl::Status Damaged(std::string_view what) {
  return MakeError(v1::INPUT_OUTPUT, StrCat("the metadata tables are damaged: ", what));
}

}  // namespace

absl::StatusOr<uint64_t> GetNumber(const KeyValueReader& tables, std::string_view key) {
  APPENDFS_ASSIGN_OR_RETURN(std::optional<std::string> value, tables.Get(Table::kMeta, key));
  std::optional<uint64_t> number;
  if (value) number = layout::DecodeNumber(*value);
  if (!number) return Damaged(StrCat("no ", key));
  return *number;
}

void PutNumber(KeyValueTransaction& tables, std::string_view key, uint64_t number) {
  tables.Put(Table::kMeta, key, layout::EncodeNumber(number));
}

absl::StatusOr<uint64_t> TakeNumbers(KeyValueTransaction& tables, std::string_view key,
                                     uint64_t count) {
  APPENDFS_ASSIGN_OR_RETURN(uint64_t first, GetNumber(tables, key));
  PutNumber(tables, key, first + count);
  return first;
}

absl::StatusOr<std::optional<v1::InodeRecord>> FindInode(const KeyValueReader& tables,
                                                         InodeId inode) {
  APPENDFS_ASSIGN_OR_RETURN(
      std::optional<v1::InodeRecord> record,
      GetRecord<v1::InodeRecord>(tables, Table::kInodes, layout::IdKey(inode)));
  if (record && record->trash_until_ns() != 0) record.reset();
  return record;
}

absl::StatusOr<v1::InodeRecord> GetInode(const KeyValueReader& tables, InodeId inode) {
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::InodeRecord> record, FindInode(tables, inode));
  if (!record)
    return MakeError(v1::NO_ENTRY, StrCat("inode ", inode, ": no such file or directory"));
  return *std::move(record);
}

absl::StatusOr<v1::InodeRecord> GetInodeOrTrashed(const KeyValueReader& tables, InodeId inode) {
  APPENDFS_ASSIGN_OR_RETURN(
      std::optional<v1::InodeRecord> record,
      GetRecord<v1::InodeRecord>(tables, Table::kInodes, layout::IdKey(inode)));
  if (!record) return MakeError(v1::NO_ENTRY, StrCat("inode ", inode, ": no such file"));
  return *std::move(record);
}

absl::StatusOr<v1::InodeRecord> GetDirectory(const KeyValueReader& tables, InodeId inode) {
  absl::StatusOr<v1::InodeRecord> record = GetInode(tables, inode);
  if (record.ok() && record->attributes().type() != v1::DIRECTORY)
    return MakeError(v1::NOT_DIRECTORY, StrCat("inode ", inode, ": not a directory"));
  return record;
}

void PutInode(KeyValueTransaction& tables, const v1::InodeRecord& record) {
  PutRecord(tables, Table::kInodes, layout::IdKey(InodeId(record.attributes().inode())), record);
}

absl::StatusOr<std::optional<v1::DentryRecord>> FindDentry(const KeyValueReader& tables,
                                                           InodeId parent, std::string_view name) {
  return GetRecord<v1::DentryRecord>(tables, Table::kDentries, layout::DentryKey(parent, name));
}

absl::StatusOr<v1::DentryRecord> GetDentry(const KeyValueReader& tables, InodeId parent,
                                           std::string_view name) {
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::DentryRecord> dentry,
                            FindDentry(tables, parent, name));
  if (!dentry)
    return MakeError(v1::NO_ENTRY,
                     StrCat("'", name, "' in inode ", parent, ": no such file or directory"));
  return *std::move(dentry);
}

absl::StatusOr<std::optional<v1::ChunkRecord>> FindChunk(const KeyValueReader& tables,
                                                         ChunkHandle handle) {
  APPENDFS_ASSIGN_OR_RETURN(
      std::optional<v1::HandleRecord> location,
      GetRecord<v1::HandleRecord>(tables, Table::kHandles, layout::IdKey(handle)));
  if (!location) return std::nullopt;
  return GetRecord<v1::ChunkRecord>(
      tables, Table::kChunks, layout::ChunkKey(InodeId(location->inode()), location->index()));
}

bool ParseChunkRecord(std::string_view value, v1::ChunkRecord& record) {
  // Clearing the record would free the chunk and its list of replicas.
  v1::Chunk* const chunk = record.release_chunk();
  if (chunk) chunk->Clear();
  record.Clear();
  record.set_allocated_chunk(chunk);
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const uint8_t*>(value.data()),
                                               static_cast<int>(value.size()));
  return record.MergeFromCodedStream(&input) && input.ConsumedEntireMessage();
}

absl::Status ScanChunksOf(const KeyValueReader& tables, InodeId inode, uint32_t from_index,
                          const std::function<bool(v1::ChunkRecord&)>& visit) {
  bool parsed = true;
  v1::ChunkRecord record;
  APPENDFS_RETURN_IF_ERROR(tables.Scan(Table::kChunks, layout::IdKey(inode),
                                       layout::ChunkKey(inode, from_index),
                                       [&](std::string_view key, std::string_view value) {
                                         parsed = ParseChunkRecord(value, record);
                                         return parsed && visit(record);
                                       }));
  if (!parsed) return Damaged(StrCat("a chunk of inode ", inode, " does not parse"));
  return absl::OkStatus();
}

absl::StatusOr<ServerId> FindAdded(const KeyValueReader& tables, uint64_t start_id,
                                   std::string_view address) {
  ServerId added;
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kServers, "", "", [&](std::string_view key, std::string_view value) {
        v1::ServerRecord record;
        if (start_id != 0 && record.ParseFromArray(value.data(), static_cast<int>(value.size())) &&
            record.start_id() == start_id && record.address() == address)
          added = ServerId(layout::DecodeNumber(key).value_or(0));
        return !added;
      }));
  return added;
}

void PutChunk(KeyValueTransaction& tables, const v1::ChunkRecord& record) {
  const v1::Chunk& chunk = record.chunk();
  PutRecord(tables, Table::kChunks, layout::ChunkKey(InodeId(chunk.inode()), chunk.index()),
            record);
}

absl::Status CheckUnusedHandle(const KeyValueReader& tables, ChunkHandle handle) {
  APPENDFS_ASSIGN_OR_RETURN(uint64_t next, GetNumber(tables, layout::kNextHandleKey));
  if (!handle || handle.value() >= next)
    return MakeError(v1::INVALID, StrCat("chunk ", handle, ": the handle was not reserved"));
  for (Table table : {Table::kHandles, Table::kGarbage}) {
    APPENDFS_ASSIGN_OR_RETURN(std::optional<std::string> used,
                              tables.Get(table, layout::IdKey(handle)));
    if (used) return MakeError(v1::INVALID, StrCat("chunk ", handle, ": the handle has been used"));
  }
  return absl::OkStatus();
}

absl::StatusOr<v1::Entry> EntryOf(const KeyValueReader& tables, const v1::InodeRecord& record) {
  v1::Entry entry;
  *entry.mutable_attributes() = record.attributes();
  entry.set_no_xattrs(record.xattr_bytes() == 0);
  if (record.tail_handle() == 0 || record.tail_sealed()) return entry;
  InodeId inode(record.attributes().inode());
  APPENDFS_ASSIGN_OR_RETURN(
      std::optional<v1::ChunkRecord> tail,
      GetRecord<v1::ChunkRecord>(tables, Table::kChunks,
                                 layout::ChunkKey(inode, record.chunk_count() - 1)));
  if (!tail) return Damaged(StrCat("inode ", inode, " has no last chunk"));
  *entry.mutable_tail() = std::move(*tail->mutable_chunk());
  // Readers add up the sizes of rotated files, which are final even while a recovery seals them.
  if (record.attributes().rotated()) entry.mutable_tail()->set_length(record.tail_bytes());
  return entry;
}

}  // namespace appendfs
