#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "common/ids.h"
#include "common/status.h"
#include "master/chunks/cluster/chunk_table.h"
#include "master/tables/kv.h"
#include "master/tables/overlay.h"
#include "proto/registry.pb.h"

namespace appendfs {

// The chunks in the metadata tables, in the form in which a chunk manager loads them.
struct LoadedChunks {
  SealedChunks at_rest;  // sealed and parked chunks
  std::vector<v1::Chunk> open;
  // If set, this holds the sealed and parked chunks instead of `at_rest`; see ChunkMapCache::Lend.
  std::shared_ptr<SealedChunkMap> lent{};
};

// Reads all chunks from the tables. With a million files, this is most of a master's startup time.
absl::StatusOr<LoadedChunks> ReadChunks(const KeyValueReader& tables);

// An in-memory copy of the chunks in the tables, updated with every commit, so that a new leader
// does not have to read them after a failover. Only replicated masters have one. Thread-safe.
class ChunkMapCache {
 public:
  explicit ChunkMapCache(LoadedChunks chunks) { Replace(std::move(chunks)); }

  // Applies a group of changes that was committed to the tables. Call once per group, in commit
  // order.
  void Apply(const Overlay& changes);
  // Replaces the whole contents, for when the tables themselves were replaced.
  void Replace(LoadedChunks chunks);
  // Returns a copy of all chunks.
  LoadedChunks Copy() const;
  // Returns the chunks for a new leader. The sealed and parked ones are not copied: the leader
  // shares them with this cache. They are copied only if an earlier leader still has them.
  LoadedChunks Lend() const;

 private:
  std::vector<v1::Chunk> CopyOpen() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable absl::Mutex mutex_;
  std::shared_ptr<SealedChunkMap> at_rest_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_map<ChunkHandle, v1::Chunk> open_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
