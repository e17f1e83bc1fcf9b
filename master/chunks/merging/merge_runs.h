#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "common/ids.h"
#include "proto/types.pb.h"

namespace appendfs {

// Adjacent sealed chunks of one file that are worth merging into one.
struct MergeRun {
  InodeId inode;
  uint64_t base_offset = 0;
  uint64_t length = 0;    // total length of the parts, in bytes
  uint32_t crc32c = 0;    // checksum of the concatenated parts
  uint64_t mtime_ns = 0;  // time of the last append to any part; not set by FindMergeRuns
  // The file offset from which to scan again after this merge; not set by FindMergeRuns.
  uint64_t rescan_offset = 0;
  std::vector<v1::Chunk> parts;
  // The SHA-256 of each part if files are retained; an empty string if a part's is unknown.
  std::vector<std::string> sha256;
};

// Finds the runs in `chunks`, which must be in file order. A run has at most `chunk_bytes`,
// excludes the file's last chunk, and has no part larger than all the others together. So when a
// file grows by small chunks, a merged chunk at least doubles with each further merge, which bounds
// how often a byte is copied.
std::vector<MergeRun> FindMergeRuns(std::span<const v1::Chunk> chunks, uint64_t chunk_bytes);

}  // namespace appendfs
