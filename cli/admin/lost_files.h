#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "common/status.h"
#include "proto/backup.pb.h"

namespace appendfs::cli {

// Returns all chunks that a restored master has no metadata for, fetching the list page by page
// with `list`.
absl::StatusOr<v1::ListUnknownResponse> ListAllUnknown(
    absl::FunctionRef<absl::StatusOr<v1::ListUnknownResponse>(const v1::ListUnknownRequest&)> list);

// The chunks of one file that are missing from the restored metadata.
struct LostFile {
  uint64_t inode = 0;
  std::string path;                      // empty if the file was created after the backup
  std::vector<v1::UnknownChunk> chunks;  // sorted by file offset
};
// Leaves out empty chunks. The offset of a preallocated one is only a prediction, so it does not
// show that the file had any data before it.
std::vector<LostFile> GroupByFile(std::span<const v1::UnknownChunk> chunks);

// Returns an error if the chunk's damaged replicas may have acknowledged data that its intact ones
// lack. The chunk's length does not show this, because a damaged replica may report any length.
absl::Status CheckIntactQuorum(const v1::UnknownChunk& chunk);

// Drops the chunks that start before `end`, the file's length in the backup. The restored file
// already contains that data; merged chunks are an example.
void DropRestoredChunks(LostFile& file, uint64_t end);

// A replica of a chunk that no master has metadata for.
struct OrphanReplica {
  std::string address;
  uint64_t epoch = 0, length = 0;
};
// Sorts replicas into the order in which to read them. If two of the three exist, the first
// contains all acknowledged data. When two replicas share the newest epoch, any further bytes on a
// replica of an older epoch were never acknowledged. Otherwise the longest replica has everything.
void SortForReading(std::vector<OrphanReplica>& replicas);

}  // namespace appendfs::cli
