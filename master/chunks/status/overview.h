#pragma once

#include <optional>

#include "master/chunks/cluster/cluster.h"
#include "master/chunks/recovery/recoveries.h"
#include "master/chunks/registry/registry.h"
#include "master/chunks/repair/quarantine.h"
#include "master/chunks/repair/repairs.h"
#include "master/chunks/status/health.h"
#include "proto/admin.pb.h"

namespace appendfs {

// How the cluster stands, for operators. Takes the mutex itself, and lets go of it while it
// counts a million chunks.
class Overview {
 public:
  Overview(Cluster& cluster, const Recoveries& recoveries, const Repairs& repairs,
           const Registry& registry, const Quarantine& quarantine)
      : cluster_(cluster),
        recoveries_(recoveries),
        repairs_(repairs),
        registry_(registry),
        quarantine_(quarantine) {}

  v1::ListServersResponse ListServers() const;
  // As ChunkManager::FillStatus.
  void Fill(v1::GetStatusResponse& status) const;

 private:
  struct AtRest {  // sealed and parked chunks
    uint64_t all = 0, parked = 0;
    ChunkTroubles troubles;
  };
  AtRest CountAtRest() const;
  // Some of them, from one on; where to go on.
  std::optional<ChunkHandle> CountSomeAtRest(ChunkHandle from, AtRest& count) const CLUSTER_LOCKED;
  // Adds those that are being appended to, or recovered.
  void CountGrowing(ChunkTroubles& count) const CLUSTER_LOCKED;
  void AddServers(v1::GetStatusResponse& status) const CLUSTER_LOCKED;
  // Chunkservers of another cluster ask for this one, which is empty.
  void AddStrangers(Duration now, v1::GetStatusResponse& status) const CLUSTER_LOCKED;

  Cluster& cluster_;
  const Recoveries& recoveries_;
  const Repairs& repairs_;
  const Registry& registry_;
  const Quarantine& quarantine_;
};

}  // namespace appendfs
