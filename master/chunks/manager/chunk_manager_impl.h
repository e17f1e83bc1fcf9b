#pragma once

#include <atomic>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "master/chunks/chunk_manager.h"
#include "master/chunks/cluster/cluster_state.h"
#include "master/chunks/cluster/handle_allocator.h"
#include "master/chunks/digests/digest_driver.h"
#include "master/chunks/fleet/copyset_driver.h"
#include "master/chunks/fleet/decommissioner.h"
#include "master/chunks/fleet/disk_drain_driver.h"
#include "master/chunks/fleet/fleet.h"
#include "master/chunks/merging/merge_driver.h"
#include "master/chunks/recovery/force_seal_driver.h"
#include "master/chunks/recovery/misplaced_chunks.h"
#include "master/chunks/recovery/recovery_driver.h"
#include "master/chunks/registry/chunk_report_processor.h"
#include "master/chunks/registry/fault_monitors.h"
#include "master/chunks/registry/heartbeat_monitor.h"
#include "master/chunks/registry/leader_announcer.h"
#include "master/chunks/registry/registry.h"
#include "master/chunks/registry/rollback_guard.h"
#include "master/chunks/registry/safe_mode_monitor.h"
#include "master/chunks/repair/balancer_driver.h"
#include "master/chunks/repair/gc_driver.h"
#include "master/chunks/repair/quarantine.h"
#include "master/chunks/repair/repair_driver.h"
#include "master/chunks/repair/tier_driver.h"
#include "master/chunks/status/replica_inspector.h"
#include "master/chunks/status/status_reporter.h"
#include "master/chunks/tails/tail_driver.h"

namespace appendfs {

// The implementation of ChunkManager. Owns the components that do the work, dispatches each call to
// one of them, and distributes ticks and recovery results. The components know each other only
// through their constructor arguments. The cluster mutex guards them all.
class ChunkManagerImpl final : public ChunkManager {
 public:
  using Dependencies = ClusterState::Dependencies;
  static absl::StatusOr<std::unique_ptr<ChunkManagerImpl>> Create(
      const ChunkManagerOptions& options, MetaLog& log, const SessionTable& sessions,
      const Clock& clock, uint64_t incarnation, std::string cluster_uuid,
      Dependencies dependencies);
  ~ChunkManagerImpl() override;

  absl::Status CheckMetadataIsCurrent() const override { return rollback_.CheckClientsMayCall(); }
  void FillLocations(v1::Chunk& chunk) const override;
  ServerId ChooseSearchedReplica(ChunkHandle handle) const override;
  std::string AddressOf(ServerId server) const override;
  void ExpediteRecovery(ChunkHandle handle) override;
  void PrepareFirstChunk(InodeId inode, ClientId writer) override;
  std::optional<v1::AllocateChunkOp> TakeFirstChunk(InodeId inode, InodeId parent) override;
  void ReviewQuotas() override;
  void OnFirstChunk(const v1::AllocateChunkOp& taken, const v1::Chunk& tail) override;
  void OpenTail(const v1::OpenTailRequest& request, Duration deadline, TailDone done) override;
  void HoldTail(InodeId inode, TailDone done) override;
  void ReleaseTail(InodeId inode) override;
  bool FenceTail(InodeId inode, TailEpoch& ending) override;
  void EndFile(const v1::Chunk& tail) override;
  void SealParked(ChunkHandle handle) override;
  void ReportReplica(const v1::ReportReplicaRequest& report) override;
  v1::ReportLinkResponse ReportLink(const v1::ReportLinkRequest& report,
                                    const std::string& host) override;
  v1::ListQuarantineResponse ListQuarantine(ChunkHandle after) const override;
  void OnRestored(InodeId inode) override;
  void AddGarbage(std::vector<ChunkHandle> handles) override;
  ClusterSpace space() const override;
  bool IsNearlyFull() const override { return is_nearly_full_; }
  std::vector<uint64_t> QuotasWithRefusals() const override;
  std::vector<v1::Chunk> OpenChunks() const override;
  void Register(const v1::RegisterRequest& request, RegisterDone done) override;
  absl::Status ReportChunks(const v1::ReportChunksRequest& request) override;
  v1::HeartbeatResponse Heartbeat(const v1::HeartbeatRequest& request) override;
  v1::ListServersResponse ListServers() const override;
  void FillStatus(v1::GetStatusResponse& status) const override;
  std::vector<v1::ChunkInfo> InspectChunks(std::span<const v1::Chunk> chunks) override;
  void ForceSeal(const v1::ForceSealRequest& request, std::string host, ForceDone done) override;
  FleetControl& fleet() override { return fleet_; }
  ChunkTiers* tiers() override { return &tier_driver_; }

 private:
  ChunkManagerImpl(const ChunkManagerOptions& options, MetaLog& log, const SessionTable& sessions,
                   const Clock& clock, uint64_t incarnation, std::string cluster_uuid,
                   Dependencies dependencies);

  absl::Status Load();
  void ScheduleTick();
  void Tick();
  void OnSettled(const RecoveryResult& chunk) CLUSTER_LOCKED;

  ClusterState cluster_;
  HandleAllocator handle_allocator_;
  RecoveryDriver recovery_driver_;
  ForceSealDriver force_seal_driver_;
  MisplacedChunks misplaced_chunks_;
  GcDriver gc_driver_;
  Quarantine quarantine_;
  RepairDriver repair_driver_;
  TierDriver tier_driver_;
  DigestDriver digest_driver_;
  BalancerDriver balancer_driver_;
  MergeDriver merge_driver_;
  TailDriver tail_driver_;
  LeaderAnnouncer leader_announcer_;
  RollbackGuard rollback_;
  FaultMonitors monitors_;
  Registry registry_;
  ChunkReportProcessor report_processor_;
  HeartbeatMonitor heartbeat_monitor_;
  SafeModeMonitor safe_mode_monitor_;
  Decommissioner decommissioner_;
  DiskDrainDriver disk_drain_driver_;
  CopysetDriver copyset_driver_;
  Fleet fleet_;
  StatusReporter status_reporter_;
  ReplicaInspector replica_inspector_;
  std::atomic<bool> is_nearly_full_ = false;
  Duration next_space_check_ ABSL_GUARDED_BY(cluster_.mutex){};
};

}  // namespace appendfs
