#pragma once

#include <cstdint>

#include "common/ids.h"
#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/master.pb.h"

namespace appendfs {

// Queries for parts of a file's chunk list. Their cost depends on the size of the result, and at
// most logarithmically on the number of chunks in the file. Errors are those of reads.h.

// The largest page. It takes about 100 KB and 2 ms of CPU time.
inline constexpr uint32_t kMaxChunkPage = 1024;

// Returns a regular file's attributes and one page of its chunks. The page is empty only if the
// file has no chunks. A page at the end covers `limit` indices, so after merges it has fewer chunks
// but no fewer bytes.
absl::StatusOr<v1::FilePlan> GetPlanPage(const KeyValueReader& tables, InodeId inode,
                                         const v1::ChunkPage& page);

// Returns the index from which a scan of the file finds the chunk with the byte at `offset` first,
// or the last chunk if `offset` is beyond it.
absl::StatusOr<uint32_t> FindChunkIndex(const KeyValueReader& tables, InodeId inode,
                                        uint64_t offset);

// Returns the number of the file's chunks, but counts at most `limit`.
absl::StatusOr<uint64_t> CountChunks(const KeyValueReader& tables, InodeId inode, uint64_t limit);

// Returns the last chunk of the plan's file, or null if the file has no chunks.
const v1::Chunk* LastChunkOf(const v1::FilePlan& plan);

}  // namespace appendfs
