#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/container/btree_map.h"
#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "common/ids.h"
#include "master/chunks/cluster/chunk_summary.h"
#include "master/chunks/cluster/chunk_table.h"

namespace appendfs {

// A master's only in-memory copy of the sealed and parked chunks. It has two users. ChunkMapCache
// applies every committed change to it. While the master is the leader, ChunkTable borrows it,
// changes it on its own schedule, and stores replica locations in it.
//
// The leader's view of a chunk differs from the committed one while an operation is in flight. The
// map keeps the committed state of exactly those chunks on the side, and restores it when the
// leader returns the map. So the next term starts from the committed state, whatever the last
// leader did. Thread-safe, except for the methods for ChunkTable.
class SealedChunkMap : public std::enable_shared_from_this<SealedChunkMap> {
 public:
  // `follows_log` is false for a map that receives no commits, and so has no committed state.
  SealedChunkMap(SealedChunks chunks, bool follows_log);
  ~SealedChunkMap();

  // --- for ChunkMapCache ---------------------------------------------------------------
  // Records the committed state of a chunk. nullopt means that it is open or deleted.
  void Commit(ChunkHandle handle, const std::optional<SealedChunk>& chunk);
  bool IsCommitted(ChunkHandle handle) const;
  // Returns the committed chunks, without replicas.
  SealedChunks CopyCommitted() const;
  // Called when no more commits will arrive. A leader that has borrowed the map keeps using it.
  void StopFollowingLog();
  // Lends the map until the result is destroyed. Returns null if it is already lent.
  std::shared_ptr<SealedChunkMap> Lend();
  // Returns the number of chunks for which the leader's view is not the committed one.
  size_t difference_count() const;

  // --- for ChunkTable, which serializes its calls ----------------------------------------
  // Returns the leader's view. The caller may change only replicas, after TrackChanges.
  SealedChunks& chunks() { return chunks_; }
  SealedChunk& Put(ChunkHandle handle, const SealedChunk& chunk);
  void Erase(ChunkHandle handle);
  // Makes the next UpdateSummary include the caller's changes to `chunk`, and returns the chunk.
  SealedChunk& TrackChanges(SealedChunk& chunk);
  // Implements ChunkTable::ForSomeSealed for a visitor that may change replicas.
  std::optional<ChunkHandle> ChangeSome(ChunkHandle from, size_t count,
                                        absl::FunctionRef<void(ChunkHandle, SealedChunk&)> visit);
  const ChunkSummary& UpdateSummary();

 private:
  // Puts the chunk into `chunks_` and the summary, and returns it. nullopt erases it.
  SealedChunk* Store(ChunkHandle handle, const std::optional<SealedChunk>& chunk);
  // Returns the chunk in `chunks_`. Does not read its replicas, which `mutex_` does not guard.
  std::optional<SealedChunk> Stored(ChunkHandle handle) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::optional<SealedChunk> Committed(ChunkHandle handle) const
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void RecordDifference(ChunkHandle handle, const std::optional<SealedChunk>& committed,
                        const std::optional<SealedChunk>& stored)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void TakeBack();

  mutable absl::Mutex mutex_;
  // Entries are added and removed under `mutex_`. While the map is lent, only the leader does that,
  // so the leader reads them without the mutex.
  SealedChunks chunks_;
  // While the map is lent, only the leader uses these two. Otherwise `mutex_` guards them.
  ChunkSummary summary_;
  absl::flat_hash_map<SealedChunk*, SealedChunk> tracked_;  // each chunk as `summary_` counts it
  // Once this is false, it stays false, and the leader is the only user: it needs no mutex.
  std::atomic<bool> follows_log_;
  bool lent_ ABSL_GUARDED_BY(mutex_) = false;
  // The committed state of the chunks for which `chunks_` has another. Empty unless `lent_`.
  absl::btree_map<ChunkHandle, std::optional<SealedChunk>> differences_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
