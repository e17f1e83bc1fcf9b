#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <ranges>
#include <string>
#include <utility>
#include <vector>

#include "master/chunks/chunk_manager.h"

namespace appendfs {

// Returns the length of each chunk's longest replica, or nullopt if no good replica responds.
// Blocks like ChunkManager::InspectChunks.
using TailLengths =
    std::function<std::vector<std::optional<uint64_t>>(const std::vector<v1::Chunk>&)>;

inline TailLengths TailLengthsFrom(ChunkManager& chunks) {
  return [&chunks](const std::vector<v1::Chunk>& tails) {
    std::vector<std::optional<uint64_t>> lengths;
    for (const v1::ChunkInfo& chunk : chunks.InspectChunks(tails)) {
      std::optional<uint64_t>& longest = lengths.emplace_back();
      for (const v1::ReplicaInfo& replica : chunk.replicas())
        if (replica.reachable() && !replica.damaged())
          longest = std::max(longest.value_or(0), replica.length());
    }
    return lengths;
  };
}

// Finds what open chunks hold beyond the bytes that the metadata has counted, for each directory of
// a listing. Not thread-safe.
class GrowthQuery {
 public:
  struct Growth {
    uint64_t bytes = 0;
    bool is_lower_bound = false;  // the length of some chunk is unknown
  };

  void Add(v1::Chunk tail, uint64_t counted_bytes, std::vector<std::string> directories) {
    tails_.push_back(std::move(tail));
    owners_.push_back({counted_bytes, std::move(directories)});
  }
  std::map<std::string, Growth> Run(const TailLengths& tail_lengths) const {
    std::map<std::string, Growth> growth;
    for (const auto& [length, owner] : std::views::zip(tail_lengths(tails_), owners_))
      for (const std::string& directory : owner.directories) {
        growth[directory].bytes += std::max(length.value_or(0), owner.counted) - owner.counted;
        growth[directory].is_lower_bound |= !length;
      }
    return growth;
  }

 private:
  struct Owner {
    uint64_t counted;
    std::vector<std::string> directories;
  };
  std::vector<v1::Chunk> tails_;
  std::vector<Owner> owners_;
};

}  // namespace appendfs
