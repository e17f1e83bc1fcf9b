// Merges consecutive small sealed chunks of a file into one.
//
// The merged chunk takes the last of their indices, so the index just before every later chunk
// stays in use. That is where the end of a file moves back to when an empty tail is dropped.
// Nothing else requires consecutive indices.

#include <set>
#include <string>

#include "absl/functional/function_ref.h"
#include "common/planted.h"
#include "common/util/crc32c.h"
#include "master/state/chunk_objects.h"
#include "master/state/ops/operation.h"
#include "master/state/ops/removal.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

absl::Status CheckRequest(const v1::MergeChunksOp& request) {
  std::set<uint64_t> members(request.members().begin(), request.members().end());
  if (request.parts_size() >= 2 && !members.contains(0) && members.size() >= kWriteQuorum &&
      members.size() == static_cast<size_t>(request.members_size()))
    return absl::OkStatus();
  return MakeError(v1::INVALID,
                   StrCat("chunk ", request.handle(),
                          ": a merge needs at least two chunks and two distinct servers"));
}

// Returns the chunks to merge, or an error if they have changed since the merge started.
absl::StatusOr<std::vector<v1::ChunkRecord>> GetParts(const KeyValueReader& tables,
                                                      const v1::MergeChunksOp& request) {
  const ChunkHandle first(request.parts(0));
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::ChunkRecord> begin, FindChunk(tables, first));
  if (!begin)
    return MakeError(v1::UNKNOWN_CHUNK, StrCat("chunk ", first, ": no longer belongs to any file"));
  std::vector<v1::ChunkRecord> parts;
  const InodeId inode(begin->chunk().inode());
  APPENDFS_RETURN_IF_ERROR(
      ScanChunksOf(tables, inode, begin->chunk().index(), [&](v1::ChunkRecord& record) {
        const int next = static_cast<int>(parts.size());
        if (record.chunk().handle() != request.parts(next) || record.chunk().state() != v1::SEALED)
          return false;
        parts.push_back(std::move(record));
        return next + 1 < request.parts_size();
      }));
  if (parts.size() != static_cast<size_t>(request.parts_size()))
    return MakeError(v1::INVALID, StrCat("inode ", inode, ": chunk ",
                                         request.parts(static_cast<int>(parts.size())),
                                         " is not the next sealed chunk"));
  return parts;
}

std::string MergedPartsKey(ChunkHandle handle) { return "merged." + layout::IdKey(handle); }

// Deletes the list of the chunks that were merged into `handle`, and visits those that are kept.
absl::Status TakeMergedParts(KeyValueTransaction& tables, ChunkHandle handle,
                             absl::FunctionRef<void(ChunkHandle, v1::GarbageRecord)> visit) {
  const std::string key = MergedPartsKey(handle);
  APPENDFS_ASSIGN_OR_RETURN(const auto merge,
                            GetRecord<v1::MergeChunksOp>(tables, Table::kMeta, key));
  if (!merge) return absl::OkStatus();
  tables.Delete(Table::kMeta, key);
  for (const uint64_t number : merge->parts()) {
    const ChunkHandle part(number);
    APPENDFS_ASSIGN_OR_RETURN(
        auto garbage, GetRecord<v1::GarbageRecord>(tables, Table::kGarbage, layout::IdKey(part)));
    if (garbage) visit(part, *std::move(garbage));
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status DiscardMergedParts(Operation& operation, ChunkHandle handle) {
  return TakeMergedParts(
      operation.tables, handle, [&](ChunkHandle part, v1::GarbageRecord garbage) {
        garbage.clear_keep_until_ns();
        PutRecord(operation.tables, Table::kGarbage, layout::IdKey(part), garbage);
        operation.result.add_garbage(part.value());
      });
}

absl::Status ApplyMergeChunks(const v1::MergeChunksOp& request, Operation& operation) {
  KeyValueTransaction& tables = operation.tables;
  APPENDFS_RETURN_IF_ERROR(CheckRequest(request));
  const ChunkHandle handle(request.handle());
  APPENDFS_RETURN_IF_ERROR(CheckUnusedHandle(tables, handle));
  APPENDFS_ASSIGN_OR_RETURN(std::vector<v1::ChunkRecord> parts, GetParts(tables, request));
  const v1::Chunk& first = parts.front().chunk();
  const v1::Chunk& last = parts.back().chunk();
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord file, GetInode(tables, InodeId(first.inode())));
  if (file.tail_handle() == last.handle())
    return MakeError(v1::INVALID,
                     StrCat("chunk ", last.handle(), " is the last chunk of its file"));

  v1::ChunkRecord record;
  v1::Chunk& chunk = *record.mutable_chunk();
  chunk.set_handle(handle.value());
  chunk.set_inode(first.inode());
  chunk.set_index(last.index());
  chunk.set_base_offset(first.base_offset());
  chunk.set_epoch(1);
  chunk.set_state(v1::SEALED);
  for (uint64_t member : request.members()) chunk.add_replicas()->set_server_id(member);
  v1::MergeChunksOp kept;
  for (const v1::ChunkRecord& part : parts) {
    const v1::Chunk& merged = part.chunk();
    // The merged chunk takes the objects over, so that no catalogue has less than the previous one.
    if (ArchivedLength(record) == chunk.length() && !PLANTED(kMergeDropsObjects))
      record.mutable_objects()->MergeFrom(part.objects());
    chunk.set_crc32c(CombineCrc32c(chunk.crc32c(), merged.crc32c(), merged.length()));
    chunk.set_length(chunk.length() + merged.length());
    record.set_mtime_ns(std::max(record.mtime_ns(), part.mtime_ns()));
    DiscardChunk(operation, merged, request.keep_parts_ns());
    kept.add_parts(merged.handle());
    APPENDFS_RETURN_IF_ERROR(TakeMergedParts(
        tables, ChunkHandle(merged.handle()),
        [&kept](ChunkHandle earlier, const auto&) { kept.add_parts(earlier.value()); }));
  }
  PutRecord(tables, Table::kMeta, MergedPartsKey(handle), kept);
  chunk.set_capacity(chunk.length());
  PutChunk(tables, record);
  v1::HandleRecord location;
  location.set_inode(chunk.inode());
  location.set_index(chunk.index());
  PutRecord(tables, Table::kHandles, layout::IdKey(handle), location);
  *operation.result.mutable_chunk() = std::move(record);
  return absl::OkStatus();
}

}  // namespace appendfs
