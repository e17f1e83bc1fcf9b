#pragma once

#include <cstdint>
#include <vector>

#include "common/clock.h"
#include "common/ids.h"
#include "master/chunks/cluster/chunk_table.h"
#include "master/chunks/cluster/copyset_placement.h"
#include "master/chunks/cluster/server_table.h"
#include "master/chunks/repair/server_usage.h"

namespace appendfs {

// Chooses sealed chunks to move from full servers to empty ones, until the disk utilization of any
// two servers differs by no more than a threshold. It plans in rounds; the next round starts when
// the moves of the last have finished and the servers have reported their new usage. A move never
// makes the target fuller than the source, so balancing terminates. Each round scans a limited
// number of chunks, continuing where the last one stopped. In a cluster with copysets,
// CopysetMover chooses the moves, and also migrates the chunks that are outside the copysets. A
// pure state machine over the two tables, which it does not own; not thread-safe.
class Balancer {
 public:
  struct Move {
    ChunkHandle handle;
    ServerId from, to;
    uint64_t bytes = 0;
    std::vector<ReplicaMove> then{};  // further moves that complete the way to a copyset
  };
  static constexpr uint32_t kDefaultThreshold = 10;  // in percent of a server's capacity

  Balancer(const ChunkTable& chunks, const ServerTable& servers)
      : chunks_(chunks), servers_(servers) {}

  std::vector<Move> PlanRound(uint32_t threshold_percent, Duration now);
  // Returns true if the last round reached the last chunk, or had nothing to do.
  bool all_seen() const { return next_ == ChunkHandle(); }
  // Returns the difference in utilization between the fullest and the emptiest server, in percent.
  double Difference(Duration now) const;

 private:
  std::vector<ServerUsage> Usages(Duration now) const;
  std::vector<Move> PlanInCopysets(ChunkHandle first, double threshold, Duration now);

  const ChunkTable& chunks_;
  const ServerTable& servers_;
  ChunkHandle next_;
};

}  // namespace appendfs
