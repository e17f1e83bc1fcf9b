#pragma once

#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "common/ids.h"
#include "master/chunks/cluster/chunk_table.h"
#include "master/chunks/cluster/copyset_placement.h"
#include "master/chunks/cluster/server_table.h"
#include "master/chunks/repair/replica_counts.h"

namespace appendfs {

// Tracks moves of replicas of fully replicated chunks. A move copies the replica to its new server,
// and then deletes the old one. A pure state machine over the server table, which it does not own;
// not thread-safe.
class MoveTracker {
 public:
  struct Move {
    ServerId from, to;
    std::vector<ReplicaMove> then{};  // the moves of the chunk's other replicas that follow
    bool begun = false;
  };
  explicit MoveTracker(const ServerTable& servers) : servers_(servers) {}

  // Adds a move. Returns false if the chunk already has one.
  bool Add(ChunkHandle handle, ServerId from, ServerId to, std::vector<ReplicaMove> then) {
    return moves_.try_emplace(handle, Move{from, to, std::move(then)}).second;
  }
  void Begin(ChunkHandle handle) { moves_.at(handle).begun = true; }
  // Called when the chunk's move has finished. Replaces it with the next one, if there is any.
  void Advance(ChunkHandle handle);
  void Remove(ChunkHandle handle) { moves_.erase(handle); }
  // Removes the moves that have not started, and returns their chunks.
  std::vector<ChunkHandle> RemoveWaiting();

  const Move* Find(ChunkHandle handle) const;
  size_t count() const { return moves_.size(); }

  // Returns true if the chunk has a move that is currently possible.
  bool CanMove(ChunkHandle handle, const SealedChunk& chunk) const;
  // Like CanMove, but otherwise adds a move if that improves the chunk's spread, up to `best`.
  bool WantsToMove(ChunkHandle handle, const SealedChunk& chunk, const ReplicaCounts& counts,
                   const Spread& best, Duration now);
  // Returns a move that spreads the chunk over more failure domains, if there is one.
  std::optional<Move> BetterSpread(const SealedChunk& chunk, const ReplicaCounts& counts,
                                   const Spread& best, Duration now) const;

 private:
  const ServerTable& servers_;
  absl::flat_hash_map<ChunkHandle, Move> moves_;
};

}  // namespace appendfs
