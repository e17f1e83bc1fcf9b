#include "master/chunks/cluster/chunk_summary.h"

#include <glog/logging.h>

#include <utility>

namespace appendfs {

void ChunkSummary::Add(const SealedChunk& chunk) {
  Totals& totals = groups_[chunk.GroupKey()];
  ++totals.chunks;
  totals.bytes += chunk.length();
}

void ChunkSummary::Remove(const SealedChunk& chunk) {
  const auto group = groups_.find(chunk.GroupKey());
  CHECK(group != groups_.end()) << "a chunk was changed through an expired reference";
  group->second.bytes -= chunk.length();
  if (--group->second.chunks > 0) return;
  groups_.erase(group);
  // There can be a million groups until the chunks have migrated into copysets, and the time to
  // visit a hash table depends on its capacity.
  constexpr size_t kMinCapacityToShrink = 1024;
  if (groups_.capacity() >= kMinCapacityToShrink && groups_.size() < groups_.capacity() / 8)
    groups_.rehash(0);
}

void ChunkSummary::DropReplicas() {
  for (const auto& [key, before] : std::exchange(groups_, {})) {
    Totals& totals = groups_[key.WithoutReplicas()];
    totals.chunks += before.chunks;
    totals.bytes += before.bytes;
  }
}

}  // namespace appendfs
