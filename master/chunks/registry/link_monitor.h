#pragma once

#include <string>
#include <vector>

#include "master/chunks/cluster/cluster_state.h"
#include "master/chunks/recovery/recovery_driver.h"
#include "master/chunks/registry/link_table.h"
#include "proto/admin.pb.h"
#include "proto/master.pb.h"
#include "proto/registry.pb.h"

namespace appendfs {

// Feeds heartbeats and clients' reports to the LinkTable and acts on its results: it copies them
// into the server table for placement, passes them to the running recoveries, and reports broken
// links to operators. Guarded by the cluster mutex.
class LinkMonitor {
 public:
  LinkMonitor(ClusterState& cluster, RecoveryDriver& recovery_driver)
      : cluster_(cluster), recovery_driver_(recovery_driver), table_(cluster.servers) {}

  void OnRegistered(ServerId server) CLUSTER_LOCKED;
  // Call this for each heartbeat of a current registration.
  void OnHeartbeat(const v1::HeartbeatRequest& request,
                   v1::HeartbeatResponse& response) CLUSTER_LOCKED;
  // Called when a primary first reports a replica as lagging. May end recoveries.
  void OnLagging(ServerId primary, ServerId replica) CLUSTER_LOCKED;
  // Implements ChunkManager::ReportLink.
  v1::ReportLinkResponse OnClientReport(const v1::ReportLinkRequest& report,
                                        const std::string& host) CLUSTER_LOCKED;
  void OnTick(Duration now) CLUSTER_LOCKED;

  void AddProblems(v1::GetStatusResponse& status) const CLUSTER_LOCKED;

 private:
  void UpdateServers(Duration now) CLUSTER_LOCKED;
  void EmitChanges(Duration now) CLUSTER_LOCKED;
  // Returns "the link between A and B".
  std::string DescribeLink(const LinkTable::Broken& link) const CLUSTER_LOCKED;

  ClusterState& cluster_;
  RecoveryDriver& recovery_driver_;
  LinkTable table_ ABSL_GUARDED_BY(cluster_.mutex);
  // The servers for which the server table has something to note about links.
  std::vector<ServerId> noted_ ABSL_GUARDED_BY(cluster_.mutex);
  std::vector<LinkTable::Broken> broken_ ABSL_GUARDED_BY(cluster_.mutex);
  Duration next_update_ ABSL_GUARDED_BY(cluster_.mutex){};
};

}  // namespace appendfs
