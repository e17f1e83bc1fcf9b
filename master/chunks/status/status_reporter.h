#pragma once

#include <cstdint>

#include "master/chunks/cluster/cluster_state.h"
#include "master/chunks/fleet/copyset_driver.h"
#include "master/chunks/recovery/recovery_driver.h"
#include "master/chunks/registry/fault_monitors.h"
#include "master/chunks/registry/registry.h"
#include "master/chunks/repair/quarantine.h"
#include "master/chunks/repair/repair_driver.h"
#include "master/chunks/status/exposure_counter.h"
#include "master/chunks/status/health.h"
#include "proto/admin.pb.h"

namespace appendfs {

// Builds the cluster status for operators. Takes the cluster mutex itself, and releases it
// periodically while counting: the ChunkSummary may have a million groups until the chunks have
// migrated into copysets.
class StatusReporter {
 public:
  StatusReporter(ClusterState& cluster, const RecoveryDriver& recovery_driver,
                 const RepairDriver& repair_driver, const Registry& registry,
                 const Quarantine& quarantine, const CopysetDriver& copyset_driver,
                 const FaultMonitors& monitors)
      : cluster_(cluster),
        recovery_driver_(recovery_driver),
        repair_driver_(repair_driver),
        registry_(registry),
        quarantine_(quarantine),
        copyset_driver_(copyset_driver),
        monitors_(monitors) {}

  v1::ListServersResponse ListServers() const;
  // Implements ChunkManager::FillStatus.
  void Fill(v1::GetStatusResponse& status) const;

 private:
  struct AtRest {  // counts of the sealed and parked chunks
    uint64_t all = 0, parked = 0;
    UnhealthyChunkCounts unhealthy;
    ExposureCounter exposure;
  };
  AtRest CountAtRest() const;
  // Returns the best failure domain spread that the servers with free space allow.
  Spread BestSpreadWithSpace() const CLUSTER_LOCKED;
  // Counts a group of `size` chunks that are like `chunk`.
  void CountGroup(const SealedChunk& chunk, uint64_t size, const Spread& best_spread,
                  AtRest& count) const CLUSTER_LOCKED;
  // Adds the chunks that are open or being recovered.
  void CountOpen(UnhealthyChunkCounts& count, ExposureCounter& exposure) const CLUSTER_LOCKED;
  void AddServers(v1::GetStatusResponse& status) const CLUSTER_LOCKED;
  // Adds a critical reason if this cluster is empty and chunkservers of another cluster try to
  // register.
  void AddForeignServers(Duration now, v1::GetStatusResponse& status) const CLUSTER_LOCKED;

  ClusterState& cluster_;
  const RecoveryDriver& recovery_driver_;
  const RepairDriver& repair_driver_;
  const Registry& registry_;
  const Quarantine& quarantine_;
  const CopysetDriver& copyset_driver_;
  const FaultMonitors& monitors_;
};

}  // namespace appendfs
