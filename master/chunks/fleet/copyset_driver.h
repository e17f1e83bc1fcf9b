#pragma once

#include <cstdint>
#include <vector>

#include "master/chunks/cluster/cluster_state.h"
#include "master/chunks/cluster/copyset_planner.h"
#include "master/chunks/repair/balancer_driver.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// Keeps the server table's copysets up to date as servers join, fail, drain and leave. New copysets
// take effect at once, and Fleet then stores them in the metadata. If a failover loses the latest
// change, the next leader plans it again; at worst, some chunks migrate. Guarded by the cluster
// mutex.
class CopysetDriver {
 public:
  CopysetDriver(ClusterState& cluster, BalancerDriver& balancer_driver)
      : cluster_(cluster), balancer_driver_(balancer_driver) {}

  // Starts from the copysets of the previous leader.
  void Load(const v1::FleetSettings& settings) CLUSTER_LOCKED;
  // Copies the current copysets into `settings`.
  void Save(v1::FleetSettings& settings) const CLUSTER_LOCKED;
  // Sets the scatter width. 0 selects the default.
  void SetScatterWidth(uint32_t width) CLUSTER_LOCKED;
  uint32_t scatter_width() const CLUSTER_LOCKED;
  // Plans the copysets again if a server has changed. Returns true if the copysets have changed.
  bool Update(Duration now) CLUSTER_LOCKED;

 private:
  ClusterState& cluster_;
  BalancerDriver& balancer_driver_;
  uint32_t scatter_width_ ABSL_GUARDED_BY(cluster_.mutex) = 0;
  // The servers for which the current copysets were planned.
  std::vector<CopysetServer> planned_for_ ABSL_GUARDED_BY(cluster_.mutex);
};

}  // namespace appendfs
