#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "master/chunks/cluster/cluster_state.h"
#include "master/chunks/cluster/server_table.h"
#include "master/chunks/fleet/copyset_driver.h"
#include "master/chunks/recovery/recovery_driver.h"
#include "master/chunks/registry/fault_monitors.h"
#include "master/chunks/registry/registry.h"
#include "master/chunks/repair/quarantine.h"
#include "master/chunks/repair/repair_driver.h"
#include "master/chunks/status/health.h"
#include "proto/admin.pb.h"

namespace appendfs {

// Counts the distinct sets of servers that hold all replicas of some chunk, during one scan of the
// chunks. Chunks that are not fully replicated are left to the other counts of the status. Not
// thread-safe.
class ExposureCounter {
 public:
  // Counts `chunks` chunks with good replicas on these live servers.
  void Add(const ServerTable& servers, std::span<const ServerSlot> holders, uint64_t chunks = 1);
  // Merges the sets that Add has collected. Call it between batches, without the cluster mutex:
  // before chunks have migrated into copysets there may be millions of sets.
  void Merge();
  // Requires a Merge after the last Add.
  void Fill(const ServerTable& servers, v1::CopysetStatus& status) const;

 private:
  // Each set is its servers' slots in ascending order, packed into one number.
  std::vector<uint64_t> unmerged_;
  absl::flat_hash_set<uint64_t> sets_;
  // The planned copysets that have been seen. Most chunks need only one lookup, in this table.
  absl::flat_hash_set<uint64_t> planned_;
  uint64_t chunks_outside_ = 0;
};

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
    uint64_t all = 0, parked = 0, bytes = 0;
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
