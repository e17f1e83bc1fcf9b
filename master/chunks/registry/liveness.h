#pragma once

#include "master/chunks/cluster/cluster.h"
#include "master/chunks/recovery/misplaced_chunks.h"
#include "master/chunks/recovery/recoveries.h"
#include "master/chunks/registry/reports.h"
#include "master/chunks/registry/rollback_guard.h"
#include "master/chunks/repair/repair_planner.h"
#include "proto/registry.pb.h"

namespace appendfs {

// Which chunkservers live: takes their heartbeats, acts when these stop, and asks whether the
// master reaches those that send them. Guarded by the cluster's mutex.
class Liveness {
 public:
  Liveness(Cluster& cluster, Recoveries& recoveries, const MisplacedChunks& misplaced_chunks,
           RepairPlanner& repair, Reports& reports, RollbackGuard& rollback)
      : cluster_(cluster),
        recoveries_(recoveries),
        misplaced_chunks_(misplaced_chunks),
        repair_(repair),
        reports_(reports),
        rollback_(rollback) {}

  v1::HeartbeatResponse OnHeartbeat(const v1::HeartbeatRequest& request) CLUSTER_LOCKED;
  void OnTick(Duration now) CLUSTER_LOCKED;

 private:
  // Of disks that have failed, or are empty now, since the last heartbeat.
  void TellOfDisks(const ServerState& server, const v1::HeartbeatRequest& request) CLUSTER_LOCKED;
  void GiveUp(ServerId server, Duration now) CLUSTER_LOCKED;
  void Ask(ServerId server) CLUSTER_LOCKED;

  Cluster& cluster_;
  Recoveries& recoveries_;
  const MisplacedChunks& misplaced_chunks_;
  RepairPlanner& repair_;
  Reports& reports_;
  RollbackGuard& rollback_;
};

}  // namespace appendfs
