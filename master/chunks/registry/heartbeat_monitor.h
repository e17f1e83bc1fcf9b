#pragma once

#include "master/chunks/cluster/cluster_state.h"
#include "master/chunks/recovery/misplaced_chunks.h"
#include "master/chunks/recovery/recovery_driver.h"
#include "master/chunks/registry/chunk_report_processor.h"
#include "master/chunks/registry/fault_monitors.h"
#include "master/chunks/registry/rollback_guard.h"
#include "master/chunks/registry/slow_server_driver.h"
#include "master/chunks/repair/repair_planner.h"
#include "proto/registry.pb.h"

namespace appendfs {

// Tracks the liveness of chunkservers: handles their heartbeats, declares a server dead when these
// stop, and probes whether the master can reach the live ones. Guarded by the cluster mutex.
class HeartbeatMonitor {
 public:
  HeartbeatMonitor(ClusterState& cluster, RecoveryDriver& recovery_driver,
                   const MisplacedChunks& misplaced_chunks, RepairPlanner& repair,
                   ChunkReportProcessor& report_processor, RollbackGuard& rollback,
                   FaultMonitors& monitors)
      : cluster_(cluster),
        recovery_driver_(recovery_driver),
        misplaced_chunks_(misplaced_chunks),
        repair_(repair),
        report_processor_(report_processor),
        rollback_(rollback),
        monitors_(monitors),
        slow_servers_(cluster, recovery_driver) {}

  v1::HeartbeatResponse OnHeartbeat(const v1::HeartbeatRequest& request) CLUSTER_LOCKED;
  void OnTick(Duration now) CLUSTER_LOCKED;

 private:
  // Emits events for disks that have failed or finished draining since the last heartbeat.
  void ReportDiskChanges(const ServerState& server,
                         const v1::HeartbeatRequest& request) CLUSTER_LOCKED;
  void DeclareDead(ServerId server, Duration now) CLUSTER_LOCKED;
  void Probe(ServerId server) CLUSTER_LOCKED;
  // Returns WRONG_SERVER if another chunkserver has answered the probe of `server`. Unlike a
  // comparison of addresses, this finds two spellings of one address, and which server is wrong.
  absl::Status CheckResponder(ServerId server, const v1::PresenceResponse& presence) CLUSTER_LOCKED;

  ClusterState& cluster_;
  RecoveryDriver& recovery_driver_;
  const MisplacedChunks& misplaced_chunks_;
  RepairPlanner& repair_;
  ChunkReportProcessor& report_processor_;
  RollbackGuard& rollback_;
  FaultMonitors& monitors_;
  SlowServerDriver slow_servers_;
};

}  // namespace appendfs
