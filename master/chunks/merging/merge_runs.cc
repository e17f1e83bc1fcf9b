#include "master/chunks/merging/merge_runs.h"

#include <algorithm>

#include "common/util/crc32c.h"

namespace appendfs {
namespace {

constexpr size_t kMaxParts = 64;  // all parts of a merge must fit in one command

// Returns how many chunks at the start of `chunks` are worth merging, or 0.
size_t LongestRun(std::span<const v1::Chunk> chunks, uint64_t chunk_bytes) {
  size_t longest = 0;
  uint64_t length = 0, largest = 0;
  for (size_t i = 0; i < std::min(chunks.size(), kMaxParts); ++i) {
    const v1::Chunk& chunk = chunks[i];
    if (chunk.state() != v1::SEALED || chunk.tier() == v1::TIER_COLD ||
        length + chunk.length() > chunk_bytes)
      break;
    length += chunk.length();
    largest = std::max(largest, chunk.length());
    if (i > 0 && 2 * largest <= length) longest = i + 1;
  }
  return longest;
}

MergeRun MakeRun(std::span<const v1::Chunk> parts) {
  MergeRun run;
  run.inode = InodeId(parts.front().inode());
  run.base_offset = parts.front().base_offset();
  run.parts.assign(parts.begin(), parts.end());
  for (const v1::Chunk& part : parts) {
    run.length += part.length();
    run.crc32c = CombineCrc32c(run.crc32c, part.crc32c(), part.length());
  }
  return run;
}

}  // namespace

std::vector<MergeRun> FindMergeRuns(std::span<const v1::Chunk> chunks, uint64_t chunk_bytes) {
  std::vector<MergeRun> runs;
  while (!chunks.empty()) {
    const uint64_t inode = chunks.front().inode();
    auto end = std::find_if(chunks.begin(), chunks.end(),
                            [inode](const v1::Chunk& chunk) { return chunk.inode() != inode; });
    const auto count = static_cast<size_t>(end - chunks.begin());
    std::span<const v1::Chunk> file = chunks.first(count - 1);
    chunks = chunks.subspan(count);
    while (!file.empty()) {
      const size_t parts = LongestRun(file, chunk_bytes);
      if (parts > 0) runs.push_back(MakeRun(file.first(parts)));
      file = file.subspan(std::max<size_t>(parts, 1));
    }
  }
  return runs;
}

}  // namespace appendfs
