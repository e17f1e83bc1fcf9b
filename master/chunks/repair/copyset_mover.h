#pragma once

#include <optional>
#include <span>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "common/clock.h"
#include "master/chunks/cluster/chunk_table.h"
#include "master/chunks/cluster/copyset_placement.h"
#include "master/chunks/cluster/server_table.h"
#include "master/chunks/repair/server_usage.h"

namespace appendfs {

// Chooses the moves of one round of the Balancer in a cluster with copysets. Every move ends in a
// copyset. A chunk that is outside migrates to the nearest one, which happens once per change of
// the copysets. A chunk that is inside moves to another only if that lowers the sum of used² /
// capacity over all servers, which cannot go on forever. Lives for one round; not thread-safe.
class CopysetMover {
 public:
  // `usages` lists the servers that may take part. `threshold` is the allowed difference between
  // two servers' used shares of their capacity.
  CopysetMover(const ServerTable& servers, std::vector<ServerUsage> usages, double threshold,
               Duration now);

  // Returns the moves for the chunk, if any, and counts them into the servers' usage.
  std::vector<ReplicaMove> Plan(const SealedChunk& chunk);
  // Returns how often Plan has searched for a destination, which takes most of its time.
  size_t searches() const { return searches_; }

 private:
  // The effect of moving a chunk to a copyset. The shares are those after the move.
  struct Effect {
    size_t moves = 0;
    double gain = 0;  // the fall in the sum of used² / capacity, divided by twice the chunk's size
    double fullest_source = 0, fullest_target = 0, emptiest_target = 1;
  };

  // Returns the servers that keep the chunk, or nullopt unless they are exactly enough.
  std::optional<Copyset> HoldersOf(const SealedChunk& chunk) const;
  // Returns the copysets that share a server with `holders`, and those of the emptiest servers.
  std::vector<uint32_t> Destinations(const Copyset& holders) const;
  // Returns nullopt if a server cannot take part.
  std::optional<Effect> EffectOf(const Copyset& holders, const Copyset& target, double bytes) const;
  std::optional<size_t> FindNearest(const Copyset& holders, double bytes) const;
  std::optional<size_t> FindEmptier(const Copyset& holders, double bytes) const;

  const ServerTable& servers_;
  const double threshold_;
  const Duration now_;
  absl::flat_hash_map<ServerId, ServerUsage> usages_;
  std::vector<ServerId> emptiest_;  // the emptiest servers at the start of the round
  bool is_balanced_ = true;
  // Copysets from which no chunk, however small, needs to move in this round.
  absl::flat_hash_set<size_t> settled_;
  size_t searches_ = 0;
};

}  // namespace appendfs
