#pragma once

#include <set>
#include <string>

#include "master/chunks/cluster/cluster.h"
#include "master/chunks/fleet_control.h"
#include "master/chunks/recovery/recoveries.h"
#include "master/chunks/repair/garbage.h"
#include "master/chunks/repair/quarantine.h"
#include "master/chunks/repair/repair_planner.h"
#include "proto/fleet.pb.h"

namespace appendfs {

// Chunkservers that leave the cluster: drained until they hold nothing that is needed, then
// removed for good. Guarded by the cluster's mutex.
class Departures {
 public:
  Departures(Cluster& cluster, Recoveries& recoveries, RepairPlanner& repair, Garbage& garbage,
             Quarantine& quarantine)
      : cluster_(cluster),
        recoveries_(recoveries),
        repair_(repair),
        garbage_(garbage),
        quarantine_(quarantine) {}

  void Drain(const ServerState& server, v1::DrainRequest::Action action, const std::string& host,
             FleetControl::Done<v1::DrainResponse> done) CLUSTER_LOCKED;
  void Forget(const ServerState& server, bool lose_data, const std::string& host,
              FleetControl::Done<v1::ForgetServerResponse> done) CLUSTER_LOCKED;
  // Tells operators who is drained.
  void OnTick(Duration now) CLUSTER_LOCKED;

 private:
  // Why it is not known yet what is where; empty: it is. What a server held before it went away
  // counts until it has reported.
  std::string StillToReport() const CLUSTER_LOCKED;
  v1::DrainResponse StateOf(const ServerState& server) const CLUSTER_LOCKED;
  absl::Status MayForget(const ServerState& server, bool lose_data) const CLUSTER_LOCKED;
  void Remove(ServerId id) CLUSTER_LOCKED;

  Cluster& cluster_;
  Recoveries& recoveries_;
  RepairPlanner& repair_;
  Garbage& garbage_;
  Quarantine& quarantine_;
  Duration next_look_ ABSL_GUARDED_BY(cluster_.mutex){};
  std::multiset<ServerId> beginning_ ABSL_GUARDED_BY(cluster_.mutex);  // drains, not logged yet
};

}  // namespace appendfs
