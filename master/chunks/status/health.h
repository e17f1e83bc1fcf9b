#pragma once

#include <cstdint>

#include "common/clock.h"
#include "master/chunks/cluster/server_table.h"
#include "master/chunks/cluster_space.h"
#include "proto/admin.pb.h"

namespace appendfs {

// Counts of unhealthy chunks, whether or not a repair is in progress.
struct UnhealthyChunkCounts {
  // Chunks with too few good replicas, with only one, and with none.
  uint64_t under_replicated = 0, single_replica = 0, unavailable = 0;
  uint64_t recovering = 0, stuck = 0;  // `stuck` counts the recoveries that lack servers
  uint64_t damaged = 0;                // number of damaged replicas, not of chunks
  uint64_t misplaced = 0;
};

// Adds a problem if the usable space is low. `stored_bytes` is the cluster's file data.
void EvaluateSpace(const ClusterSpace& space, uint64_t stored_bytes, v1::GetStatusResponse& status);

// Adds the problems of the chunkservers and the chunks to `status`, and derives its health.
void EvaluateHealth(const ServerTable& servers, const UnhealthyChunkCounts& chunks,
                    uint64_t chunk_bytes, bool safe_mode, Duration now,
                    v1::GetStatusResponse& status);

}  // namespace appendfs
