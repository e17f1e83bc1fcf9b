#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "master/chunks/cluster/server_table.h"
#include "master/chunks/cluster_space.h"

namespace appendfs {

// The space of one chunkserver, as of its last report.
struct ServerSpace {
  bool is_up = true;  // the server is alive and has a working disk
  bool is_draining = false;
  uint64_t total_bytes = 0;  // 0 if the server has not reported to this leader
  uint64_t available_bytes = 0;
  uint64_t total_inodes = 0;  // 0 if there is no limit, or the server reports none
  uint64_t available_inodes = 0;
  bool has_disk_without_inodes = false;  // such a disk reports no free bytes, however many it has
};
ServerSpace SpaceOf(const ServerState& server);

// Returns true if the server has room for what clients write until a warning reaches them.
bool HasMargin(const ServerSpace& server, uint64_t chunk_bytes);

// Returns how much fits on servers with these amounts of space, if each unit is stored on
// `replicas` different servers. That is less than the sum divided by `replicas` if a few servers
// have most of the space.
uint64_t PlaceableAmount(std::vector<uint64_t> amounts, size_t replicas);

// Computes the usable space from all members of the cluster, including those that are down.
ClusterSpace UsableSpace(std::span<const ServerSpace> servers, uint64_t chunk_bytes);
ClusterSpace UsableSpace(const ServerTable& servers, uint64_t chunk_bytes);

// Returns true if the operator should be warned. `stored_bytes` is the cluster's file data.
bool IsSpaceLow(const ClusterSpace& space, uint64_t stored_bytes);

}  // namespace appendfs
