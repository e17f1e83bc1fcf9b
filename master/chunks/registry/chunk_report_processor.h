#pragma once

#include <string_view>

#include "master/chunks/cluster/cluster_state.h"
#include "master/chunks/recovery/recovery_driver.h"
#include "master/chunks/registry/link_monitor.h"
#include "master/chunks/registry/missing_replica_scanner.h"
#include "master/chunks/repair/quarantine.h"
#include "master/chunks/repair/repair_planner.h"
#include "master/chunks/tails/tail_driver.h"
#include "proto/registry.pb.h"

namespace appendfs {

// Processes reports about replicas: a chunkserver's full chunk report after it registers, the
// events in its heartbeats, and clients' reports of bad replicas.
class ChunkReportProcessor {
 public:
  ChunkReportProcessor(ClusterState& cluster, RecoveryDriver& recovery_driver,
                       RepairPlanner& repair, Quarantine& quarantine, TailDriver& tail_driver,
                       LinkMonitor& links)
      : cluster_(cluster),
        recovery_driver_(recovery_driver),
        repair_(repair),
        quarantine_(quarantine),
        tail_driver_(tail_driver),
        links_(links),
        missing_replicas_(cluster.chunks, cluster.servers, repair) {}

  // Processes one page of a full chunk report. Takes the mutex itself.
  absl::Status Process(const v1::ReportChunksRequest& request);
  void OnTick(Duration now) CLUSTER_LOCKED { missing_replicas_.OnTick(now); }
  void OnEvent(ServerId from, const v1::ServerEvent& event, Duration now) CLUSTER_LOCKED;
  void OnClientReport(const v1::ReportReplicaRequest& report) CLUSTER_LOCKED;

 private:
  // Returns whether a live server other than `server` has a readable replica.
  bool HasOtherReadableReplica(const SealedChunk& chunk,
                               const ServerState& server) const CLUSTER_LOCKED;
  absl::Status CheckCurrent(const v1::ReportChunksRequest& request) const CLUSTER_LOCKED;
  // Like CheckCurrent, and also counts as a sign of life.
  absl::Status CheckAndMarkAlive(const v1::ReportChunksRequest& request) CLUSTER_LOCKED;
  void ProcessReplica(const ServerState& server, const v1::ReplicaReport& report,
                      Duration now) CLUSTER_LOCKED;
  void ProcessOpenReplica(OpenChunk& chunk, ServerId server,
                          const v1::ReplicaReport& report) CLUSTER_LOCKED;
  // Finishes a full report. Treats open replicas that the server should have reported as lost.
  void OnComplete(ServerId server) CLUSTER_LOCKED;
  void OnLagging(ServerId primary, const v1::ServerEvent& event, Duration now) CLUSTER_LOCKED;
  void OnBadReplica(ChunkHandle handle, ServerId server, bool gone, std::string_view why,
                    Duration now) CLUSTER_LOCKED;

  ClusterState& cluster_;
  RecoveryDriver& recovery_driver_;
  RepairPlanner& repair_;
  Quarantine& quarantine_;
  TailDriver& tail_driver_;
  LinkMonitor& links_;
  MissingReplicaScanner missing_replicas_;
};

}  // namespace appendfs
