#include "master/state/chunk_pages.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "master/state/reads.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// Returns the file's first chunk with at least this index. Merges leave gaps in the indices.
absl::StatusOr<std::optional<v1::Chunk>> FirstChunkFrom(const KeyValueReader& tables, InodeId inode,
                                                        uint32_t index) {
  std::optional<v1::Chunk> chunk;
  APPENDFS_RETURN_IF_ERROR(ScanChunksOf(tables, inode, index, [&](v1::ChunkRecord& record) {
    chunk = std::move(*record.mutable_chunk());
    return false;
  }));
  return chunk;
}

// Returns the first index of the last `count` indices. The file's last index is always in use.
uint32_t IndexBeforeEnd(const v1::InodeRecord& file, uint32_t count) {
  return file.chunk_count() - std::min(file.chunk_count(), count);
}

// A binary search over the indices, because offsets increase with them.
absl::StatusOr<uint32_t> SearchIndex(const KeyValueReader& tables, const v1::InodeRecord& file,
                                     uint64_t offset) {
  const InodeId inode(file.attributes().inode());
  if (offset == 0) return 0;
  uint32_t low = 0, high = IndexBeforeEnd(file, 1);
  // Most requests are for the last chunk, so the search probes that first.
  for (uint32_t probe = high; low < high; probe = low + (high - low) / 2) {
    APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::Chunk> chunk,
                              FirstChunkFrom(tables, inode, probe));
    if (!chunk) return low;
    if (chunk->base_offset() > offset)
      high = probe;
    else if (chunk->index() >= high || offset < chunk->base_offset() + chunk->length())
      return chunk->index();
    else
      low = chunk->index() + 1;
  }
  return low;
}

}  // namespace

absl::StatusOr<uint32_t> FindChunkIndex(const KeyValueReader& tables, InodeId inode,
                                        uint64_t offset) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord file, GetInode(tables, inode));
  return SearchIndex(tables, file, offset);
}

absl::StatusOr<v1::FilePlan> GetPlanPage(const KeyValueReader& tables, InodeId inode,
                                         const v1::ChunkPage& page) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord file, GetInode(tables, inode));
  APPENDFS_ASSIGN_OR_RETURN(v1::FilePlan plan, PlanWithoutChunks(tables, file));
  if (file.chunk_count() == 0) return plan;
  const uint32_t limit = page.limit() == 0 ? kMaxChunkPage : std::min(page.limit(), kMaxChunkPage);
  const uint32_t last = IndexBeforeEnd(file, 1);
  uint32_t first = IndexBeforeEnd(file, limit);
  if (!page.at_end()) {
    APPENDFS_ASSIGN_OR_RETURN(first, SearchIndex(tables, file, page.offset()));
  }
  bool reaches_end = false;
  APPENDFS_RETURN_IF_ERROR(ScanChunksOf(tables, inode, first, [&](v1::ChunkRecord& record) {
    reaches_end = record.chunk().index() >= last;
    *plan.add_chunks() = std::move(*record.mutable_chunk());
    return !reaches_end && static_cast<uint32_t>(plan.chunks_size()) < limit;
  }));
  if (reaches_end) return plan;
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::Chunk> tail, FirstChunkFrom(tables, inode, last));
  if (tail) *plan.mutable_last_chunk() = *std::move(tail);
  return plan;
}

absl::StatusOr<uint64_t> CountChunks(const KeyValueReader& tables, InodeId inode, uint64_t limit) {
  uint64_t count = 0;
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kChunks, layout::IdKey(inode), layout::ChunkKey(inode, 0),
                  [&](std::string_view, std::string_view) { return ++count < limit; }));
  return count;
}

const v1::Chunk* LastChunkOf(const v1::FilePlan& plan) {
  if (plan.has_last_chunk()) return &plan.last_chunk();
  return plan.chunks().empty() ? nullptr : &*plan.chunks().rbegin();
}

}  // namespace appendfs
