#pragma once

#include <cstdint>

#include "master/chunks/cluster/cluster_state.h"
#include "master/chunks/repair/balancer.h"
#include "master/chunks/repair/repair_planner.h"
#include "proto/fleet.pb.h"

namespace appendfs {

// Passes the Balancer's moves to the RepairPlanner, unless more urgent copies are waiting or an
// operator has turned balancing off. Guarded by the cluster mutex.
class BalancerDriver {
 public:
  BalancerDriver(ClusterState& cluster, RepairPlanner& repair)
      : cluster_(cluster), repair_(repair), balancer_(cluster.chunks, cluster.servers) {}

  // Turns balancing on or off. A `threshold_percent` of 0 selects the default.
  void Set(bool on, uint32_t threshold_percent) CLUSTER_LOCKED;
  // Lets the next balancing round start without delay.
  void Expedite() CLUSTER_LOCKED { next_ = {}; }
  // Called when the copysets have changed, so that chunks may have to migrate.
  void OnCopysetsChanged(Duration now) CLUSTER_LOCKED;
  void OnTick(Duration now) CLUSTER_LOCKED;

  bool on() const CLUSTER_LOCKED { return on_; }
  uint32_t threshold_percent() const CLUSTER_LOCKED { return threshold_percent_; }
  // Returns the difference in utilization between the fullest and the emptiest server.
  uint32_t DifferencePercent() const CLUSTER_LOCKED {
    return static_cast<uint32_t>(balancer_.Difference(cluster_.Now()));
  }

 private:
  ClusterState& cluster_;
  RepairPlanner& repair_;
  Balancer balancer_;
  bool on_ ABSL_GUARDED_BY(cluster_.mutex) = true;
  uint32_t threshold_percent_ ABSL_GUARDED_BY(cluster_.mutex) = Balancer::kDefaultThreshold;
  Duration next_ ABSL_GUARDED_BY(cluster_.mutex){};
  // The current pass over all chunks has moved some, or the copysets have changed during it.
  bool pass_had_work_ ABSL_GUARDED_BY(cluster_.mutex) = false;
};

}  // namespace appendfs
