#pragma once

#include <optional>
#include <string_view>

#include "master/chunks/cluster/cluster.h"
#include "master/chunks/recovery/recoveries.h"
#include "master/chunks/repair/quarantine.h"
#include "master/chunks/repair/repair_planner.h"
#include "master/chunks/tails/tails.h"
#include "proto/registry.pb.h"

namespace appendfs {

// What chunkservers say of their replicas: all they hold once they have registered, and what
// happens to one with the next heartbeat. And what clients say who read them.
class Reports {
 public:
  Reports(Cluster& cluster, Recoveries& recoveries, RepairPlanner& repair, Quarantine& quarantine,
          Tails& tails)
      : cluster_(cluster),
        recoveries_(recoveries),
        repair_(repair),
        quarantine_(quarantine),
        tails_(tails) {}

  // A part of what a server holds. The last part takes a while: what is missing is looked
  // for in steps. Takes the mutex itself.
  absl::Status Take(const v1::ReportChunksRequest& request);
  void OnEvent(ServerId from, const v1::ServerEvent& event, Duration now) CLUSTER_LOCKED;
  void OnClientReport(const v1::ReportReplicaRequest& report) CLUSTER_LOCKED;

 private:
  // Whether another live server has what can be read of it.
  bool IsElsewhere(const SealedChunk& chunk, const ServerState& server) const CLUSTER_LOCKED;
  absl::Status CheckCurrent(const v1::ReportChunksRequest& request) const CLUSTER_LOCKED;
  // The same before each step.
  absl::Status GoOn(const v1::ReportChunksRequest& request) CLUSTER_LOCKED;
  void TakeOne(const ServerState& server, const v1::ReplicaReport& report,
               Duration now) CLUSTER_LOCKED;
  void TakeOpen(OpenChunk& chunk, ServerId server, const v1::ReplicaReport& report) CLUSTER_LOCKED;
  // Open chunks that it should hold and has not reported are recovered.
  void OnComplete(ServerId server) CLUSTER_LOCKED;
  // The same with others: of some chunks; where to go on.
  std::optional<ChunkHandle> DropUnreported(const ServerState& server, ChunkHandle from,
                                            size_t& missing) CLUSTER_LOCKED;
  void OnBadReplica(ChunkHandle handle, ServerId server, bool gone, std::string_view why,
                    Duration now) CLUSTER_LOCKED;

  Cluster& cluster_;
  Recoveries& recoveries_;
  RepairPlanner& repair_;
  Quarantine& quarantine_;
  Tails& tails_;
};

}  // namespace appendfs
