#pragma once

#include <cstdint>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "master/chunks/cluster/cluster_state.h"
#include "master/chunks/recovery/recovery_driver.h"
#include "master/chunks/registry/slow_disk_detector.h"
#include "master/chunks/registry/slow_server_detector.h"

namespace appendfs {

// Feeds the heartbeats to the SlowServerDetector and the SlowDiskDetector, marks slow servers in
// the server table, and emits events. It also recovers the open chunks whose primary is slow or
// cannot be reached by a client, so that their files get another one. Guarded by the cluster mutex.
class SlowServerDriver {
 public:
  SlowServerDriver(ClusterState& cluster, RecoveryDriver& recovery_driver)
      : cluster_(cluster),
        recovery_driver_(recovery_driver),
        detector_(cluster.options().heartbeat_interval) {}

  // Call this for each heartbeat of a current registration.
  void OnHeartbeat(const ServerState& server, Duration now) CLUSTER_LOCKED;
  void OnTick(Duration now) CLUSTER_LOCKED;

 private:
  struct Process {
    uint64_t start_id = 0, registration = 0;
    std::string late_heartbeats, slow_syncs;  // why the server is slow; empty if it is not
  };

  void Evaluate(Duration now) CLUSTER_LOCKED;
  // Copies the detectors' findings into the server table.
  void Publish(ServerId id) CLUSTER_LOCKED;
  bool ShouldReplacePrimary(const OpenChunk& chunk) const CLUSTER_LOCKED;
  void ReplacePrimaries() CLUSTER_LOCKED;

  ClusterState& cluster_;
  RecoveryDriver& recovery_driver_;
  SlowServerDetector detector_ ABSL_GUARDED_BY(cluster_.mutex);
  SlowDiskDetector disk_detector_ ABSL_GUARDED_BY(cluster_.mutex);
  // The sender of each server's last heartbeat.
  absl::flat_hash_map<ServerId, Process> processes_ ABSL_GUARDED_BY(cluster_.mutex);
  Duration next_evaluation_ ABSL_GUARDED_BY(cluster_.mutex){};
  Duration next_replacement_ ABSL_GUARDED_BY(cluster_.mutex){};
};

}  // namespace appendfs
