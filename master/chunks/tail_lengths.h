#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "master/chunks/chunk_manager.h"

namespace appendfs {

// Returns the length of each chunk's longest reachable replica, or 0 if it has none. Blocks like
// ChunkManager::InspectChunks.
inline std::vector<uint64_t> QueryTailLengths(ChunkManager& chunks,
                                              const std::vector<v1::Chunk>& tails) {
  std::vector<uint64_t> lengths;
  for (const v1::ChunkInfo& chunk : chunks.InspectChunks(tails)) {
    uint64_t& longest = lengths.emplace_back(0);
    for (const v1::ReplicaInfo& replica : chunk.replicas())
      if (replica.reachable()) longest = std::max(longest, replica.length());
  }
  return lengths;
}

}  // namespace appendfs
