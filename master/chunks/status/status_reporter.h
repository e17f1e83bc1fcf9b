#pragma once

#include <memory>
#include <optional>

#include "master/chunks/cluster/cluster_state.h"
#include "master/chunks/fleet/copyset_driver.h"
#include "master/chunks/recovery/recovery_driver.h"
#include "master/chunks/registry/registry.h"
#include "master/chunks/repair/quarantine.h"
#include "master/chunks/repair/repair_driver.h"
#include "master/chunks/status/exposure_counter.h"
#include "master/chunks/status/health.h"
#include "proto/admin.pb.h"

namespace appendfs {

// Builds the cluster status for operators. Takes the cluster mutex itself, and releases it
// periodically while counting, because there may be millions of chunks.
//
// A large chunk table is not scanned for each request. The counts of missing and damaged replicas
// come from the chunks that the RepairPlanner tracks, so they are always current. The statistics
// (parked and misplaced chunks, copysets in use) come from a slow scan in the background.
class StatusReporter {
 public:
  StatusReporter(ClusterState& cluster, const RecoveryDriver& recovery_driver,
                 const RepairDriver& repair_driver, const Registry& registry,
                 const Quarantine& quarantine, const CopysetDriver& copyset_driver)
      : cluster_(cluster),
        recovery_driver_(recovery_driver),
        repair_driver_(repair_driver),
        registry_(registry),
        quarantine_(quarantine),
        copyset_driver_(copyset_driver) {}

  v1::ListServersResponse ListServers() const;
  // Implements ChunkManager::FillStatus.
  void Fill(v1::GetStatusResponse& status) const;

 private:
  struct AtRest {  // counts of the sealed and parked chunks
    uint64_t all = 0, parked = 0;
    UnhealthyChunkCounts unhealthy;
    ExposureCounter exposure;
    // False if the RepairPlanner did not track all unhealthy chunks during the scan.
    bool is_reusable = true;
  };
  AtRest CountAtRest() const;
  // Returns the counts without a scan, or nullopt if that is not possible now.
  std::optional<AtRest> UpdateLastScan() const;
  // Counts up to `limit` chunks, starting at `from`. Returns the handle to continue from, or
  // nullopt at the end.
  std::optional<ChunkHandle> CountSomeAtRest(ChunkHandle from, size_t limit,
                                             AtRest& count) const CLUSTER_LOCKED;
  void CountChunk(const SealedChunk& chunk, const Spread& best_spread,
                  AtRest& count) const CLUSTER_LOCKED;
  bool PlannerIsCurrent() const CLUSTER_LOCKED;
  void ScanInBackground(Duration delay, ChunkHandle from, std::shared_ptr<AtRest> count) const;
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
  // The result of the last complete scan. Null until a large table is first scanned, which also
  // starts the background scans.
  mutable std::shared_ptr<const AtRest> last_scan_ ABSL_GUARDED_BY(cluster_.mutex);
};

}  // namespace appendfs
