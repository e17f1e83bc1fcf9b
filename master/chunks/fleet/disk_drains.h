#pragma once

#include <set>
#include <string>

#include "master/chunks/cluster/cluster.h"
#include "master/chunks/fleet_control.h"
#include "proto/fleet.pb.h"

namespace appendfs {

// Has a chunkserver empty one of its data directories into its others. The log says which,
// heartbeats tell the server, and it does the work by itself. Guarded by the cluster's mutex.
class DiskDrains {
 public:
  explicit DiskDrains(Cluster& cluster) : cluster_(cluster) {}

  void Drain(const ServerState& server, const v1::DrainRequest& request, const std::string& host,
             FleetControl::Done<v1::DrainResponse> done) CLUSTER_LOCKED;

 private:
  Cluster& cluster_;
  // Servers of which an order is on its way into the log. It names all their drained disks, so the
  // next one has to begin from it.
  std::set<ServerId> logging_ ABSL_GUARDED_BY(cluster_.mutex);
};

}  // namespace appendfs
