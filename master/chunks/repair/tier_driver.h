#pragma once

#include <vector>
#include "master/chunks/chunk_tiers.h"
#include "master/chunks/cluster/cluster_state.h"
#include "master/chunks/repair/gc_driver.h"
#include "master/chunks/repair/repair_planner.h"

namespace appendfs {

// Implements ChunkTiers on the chunk manager's tables. Owned by the chunk manager. Each method
// takes the cluster mutex.
class TierDriver final : public ChunkTiers {
 public:
  TierDriver(ClusterState& cluster, RepairPlanner& repair, GcDriver& gc_driver)
      : cluster_(cluster), repair_(repair), gc_driver_(gc_driver) {}

  void Propose(v1::ArchiveChunksOp op, Done done) override;
  bool MayDelete() const override;
  Replicas ReplicasOf(ChunkHandle handle) const override;
  bool AllHaveReplicas() const override;
  absl::StatusOr<Target> ChooseUploader(const v1::Chunk& chunk, int attempt) override;
  absl::StatusOr<Target> ChooseRecallTarget(const v1::Chunk& chunk) const override;
  absl::StatusOr<Target> ChooseReader(const v1::Chunk& chunk, int attempt) const override;
  bool IsBucketReader(const v1::Chunk& chunk, ServerId server) const override;
  bool IsAlive(ServerId server) const override;
  void OnRecalled(ChunkHandle handle, ServerId server) override;
  void SealParked(ChunkHandle handle) override;

 private:
  // Returns one of the servers, chosen by `number`.
  Target ChooseAmong(const std::vector<ServerId>& servers, uint64_t number) const CLUSTER_LOCKED;

  ClusterState& cluster_;
  RepairPlanner& repair_;
  GcDriver& gc_driver_;
};

}  // namespace appendfs
