#pragma once

#include <cstdint>

#include "absl/container/flat_hash_map.h"
#include "master/chunks/cluster/chunk_table.h"

namespace appendfs {

// Counts the sealed and parked chunks by group. The chunks of a group have the same state, tier and
// replicas, so a cluster has a few groups per copyset, however many chunks it stores. The status
// and the checks of a drain visit the groups instead of the chunks. Owned by SealedChunkMap; not
// thread-safe.
class ChunkSummary {
 public:
  struct Totals {
    uint64_t chunks = 0, bytes = 0;
    bool operator==(const Totals&) const = default;
  };
  // The keys are results of SealedChunk::GroupKey. No group is empty.
  using Groups = absl::flat_hash_map<SealedChunk, Totals>;

  void Add(const SealedChunk& chunk);
  // Removes a chunk, which must be as it was when it was added.
  void Remove(const SealedChunk& chunk);
  // Records that the replicas of all chunks were dropped.
  void DropReplicas();
  const Groups& groups() const { return groups_; }

 private:
  Groups groups_;
};

}  // namespace appendfs
