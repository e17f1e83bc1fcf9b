#include "master/chunks/manager/chunk_manager_impl.h"

#include <glog/logging.h>

#include <utility>

#include "master/chunks/cluster/locations.h"
#include "master/chunks/cluster/usable_space.h"

namespace appendfs {
namespace {

constexpr Duration kTick = std::chrono::milliseconds(20);
constexpr Duration kSpaceCheckInterval = std::chrono::milliseconds(100);

}  // namespace

ChunkManagerImpl::ChunkManagerImpl(const ChunkManagerOptions& options, MetaLog& log,
                                   const SessionTable& sessions, const Clock& clock,
                                   uint64_t incarnation, std::string cluster_uuid,
                                   Dependencies dependencies)
    : cluster_(options, log, sessions, clock, incarnation, std::move(cluster_uuid),
               std::move(dependencies)),
      handle_allocator_(cluster_, [this]() CLUSTER_LOCKED { tail_driver_.OnHandles(); }),
      recovery_driver_(cluster_,
                       [this](const RecoveryResult& chunk) CLUSTER_LOCKED { OnSettled(chunk); }),
      force_seal_driver_(cluster_, recovery_driver_),
      misplaced_chunks_(cluster_, recovery_driver_),
      gc_driver_(cluster_, recovery_driver_),
      quarantine_(cluster_, handle_allocator_, gc_driver_),
      repair_driver_(cluster_, handle_allocator_, gc_driver_, quarantine_,
                     [this](InodeId file) CLUSTER_LOCKED { digest_driver_.OnSealed(file); }),
      tier_driver_(cluster_, repair_driver_.planner(), gc_driver_),
      digest_driver_(cluster_, repair_driver_.planner()),
      balancer_driver_(cluster_, repair_driver_.planner()),
      merge_driver_(cluster_, handle_allocator_, gc_driver_, repair_driver_.planner(),
                    [this](InodeId file) CLUSTER_LOCKED { digest_driver_.OnSealed(file); }),
      tail_driver_(cluster_, handle_allocator_, recovery_driver_, gc_driver_),
      leader_announcer_(cluster_),
      rollback_(cluster_),
      monitors_(cluster_, recovery_driver_),
      registry_(cluster_, handle_allocator_, recovery_driver_, repair_driver_.planner(), rollback_,
                quarantine_, monitors_),
      report_processor_(cluster_, recovery_driver_, repair_driver_.planner(), quarantine_,
                        tail_driver_, monitors_.links),
      heartbeat_monitor_(cluster_, recovery_driver_, misplaced_chunks_, repair_driver_.planner(),
                         report_processor_, rollback_, monitors_),
      safe_mode_monitor_(
          cluster_,
          [this]() CLUSTER_LOCKED { repair_driver_.planner().RecheckAll(cluster_.Now()); }),
      decommissioner_(cluster_, recovery_driver_, repair_driver_.planner(), gc_driver_,
                      quarantine_),
      disk_drain_driver_(cluster_),
      copyset_driver_(cluster_, balancer_driver_),
      fleet_(cluster_,
             {decommissioner_, disk_drain_driver_, safe_mode_monitor_, repair_driver_.planner(),
              balancer_driver_, merge_driver_, quarantine_, copyset_driver_}),
      status_reporter_(cluster_, recovery_driver_, repair_driver_, registry_, quarantine_,
                       copyset_driver_, monitors_),
      replica_inspector_(cluster_, digest_driver_) {}

ChunkManagerImpl::~ChunkManagerImpl() { cluster_.Stop(); }

absl::StatusOr<std::unique_ptr<ChunkManagerImpl>> ChunkManagerImpl::Create(
    const ChunkManagerOptions& options, MetaLog& log, const SessionTable& sessions,
    const Clock& clock, uint64_t incarnation, std::string cluster_uuid, Dependencies dependencies) {
  std::unique_ptr<ChunkManagerImpl> manager(
      new ChunkManagerImpl(options, log, sessions, clock, incarnation, std::move(cluster_uuid),
                           std::move(dependencies)));
  APPENDFS_RETURN_IF_ERROR(manager->Load());
  manager->ScheduleTick();
  return manager;
}

absl::Status ChunkManagerImpl::Load() {
  const std::unique_ptr<KeyValueReader> tables = cluster_.Snapshot();
  const ChunkMapCache* const cache = cluster_.options().chunk_map_cache;
  APPENDFS_ASSIGN_OR_RETURN(LoadedChunks chunks, cache ? cache->Lend() : ReadChunks(*tables));
  absl::MutexLock lock(&cluster_.mutex);
  APPENDFS_RETURN_IF_ERROR(cluster_.Load(*tables, std::move(chunks)));
  APPENDFS_RETURN_IF_ERROR(handle_allocator_.Load(*tables));
  APPENDFS_RETURN_IF_ERROR(gc_driver_.Load(*tables));
  APPENDFS_RETURN_IF_ERROR(quarantine_.Load(*tables));
  APPENDFS_RETURN_IF_ERROR(registry_.Load(*tables));
  APPENDFS_RETURN_IF_ERROR(fleet_.Load(*tables));
  rollback_.Update(cluster_.Now());
  leader_announcer_.OnTick(cluster_.Now());
  const size_t recovering = recovery_driver_.Load();
  LOG(INFO) << "chunks loaded: open=" << cluster_.chunks.open_count()
            << " recovering=" << recovering << " at_rest=" << cluster_.chunks.sealed_count()
            << " garbage=" << gc_driver_.count() << " servers=" << cluster_.servers.known_count();
  return absl::OkStatus();
}

void ChunkManagerImpl::ScheduleTick() {
  cluster_.PostAfter(kTick, [this] { Tick(); });
}

void ChunkManagerImpl::Tick() {
  {
    absl::MutexLock lock(&cluster_.mutex);
    const Duration now = cluster_.Now();
    leader_announcer_.OnTick(now);
    heartbeat_monitor_.OnTick(now);
    recovery_driver_.OnTick(now);
    report_processor_.OnTick(now);
    safe_mode_monitor_.OnTick(now);
    fleet_.OnTick(now);
    rollback_.Update(now);
    misplaced_chunks_.OnTick(now);
    tail_driver_.OnTick(now);
    balancer_driver_.OnTick(now);
    repair_driver_.OnTick(now);
    decommissioner_.OnTick(now);
    merge_driver_.OnTick(now);
    digest_driver_.OnTick(now);
    quarantine_.OnTick(now);
    gc_driver_.OnTick(now);
    cluster_.chunks.UpdateSummary();
    if (now >= next_space_check_) {
      next_space_check_ = now + kSpaceCheckInterval;
      is_nearly_full_ =
          UsableSpace(cluster_.servers, cluster_.options().chunk_bytes).is_nearly_full;
    }
  }
  ScheduleTick();
}

void ChunkManagerImpl::OnSettled(const RecoveryResult& chunk) {
  force_seal_driver_.OnSettled(chunk);
  gc_driver_.OnSettled(chunk);
  quarantine_.OnSettled(chunk);
  merge_driver_.OnSettled(chunk);
  tail_driver_.OnSettled(chunk);
  repair_driver_.OnSettled(chunk);
  digest_driver_.OnSettled(chunk);
}

// --- the ChunkManager interface --------------------------------------------------------------

void ChunkManagerImpl::FillLocations(v1::Chunk& chunk) const {
  absl::MutexLock lock(&cluster_.mutex);
  appendfs::FillLocations(cluster_.chunks, cluster_.servers, chunk);
}

ServerId ChunkManagerImpl::ChooseSearchedReplica(ChunkHandle handle) const {
  absl::MutexLock lock(&cluster_.mutex);
  return appendfs::ChooseSearchedReplica(cluster_.chunks, cluster_.servers, handle);
}

std::string ChunkManagerImpl::AddressOf(ServerId server) const {
  absl::MutexLock lock(&cluster_.mutex);
  return cluster_.servers.AddressOf(server).address();
}

void ChunkManagerImpl::ExpediteRecovery(ChunkHandle handle) {
  if (!recovery_driver_.MayExpedite()) return;
  absl::MutexLock lock(&cluster_.mutex);
  recovery_driver_.Expedite(handle);
}

void ChunkManagerImpl::PrepareFirstChunk(InodeId inode, ClientId writer) {
  absl::MutexLock lock(&cluster_.mutex);
  tail_driver_.PrepareFirstChunk(inode, writer);
}

std::optional<v1::AllocateChunkOp> ChunkManagerImpl::TakeFirstChunk(InodeId inode, InodeId parent) {
  const absl::StatusOr<std::vector<Quota>> quotas = QuotasOf(*cluster_.Snapshot(), parent);
  absl::MutexLock lock(&cluster_.mutex);
  return quotas.ok() ? tail_driver_.TakeFirstChunk(inode, *quotas) : std::nullopt;
}

void ChunkManagerImpl::ReviewQuotas() {
  absl::MutexLock lock(&cluster_.mutex);
  tail_driver_.ReviewQuotas();
}

void ChunkManagerImpl::OnFirstChunk(const v1::AllocateChunkOp& taken, const v1::Chunk& tail) {
  absl::MutexLock lock(&cluster_.mutex);
  tail_driver_.OnFirstChunk(taken, tail);
}

void ChunkManagerImpl::OpenTail(const v1::OpenTailRequest& request, Duration deadline,
                                TailDone done) {
  absl::MutexLock lock(&cluster_.mutex);
  tail_driver_.Open(request, deadline, std::move(done));
}

void ChunkManagerImpl::HoldTail(InodeId inode, TailDone done) {
  absl::MutexLock lock(&cluster_.mutex);
  tail_driver_.Hold(inode, std::move(done));
}

void ChunkManagerImpl::ReleaseTail(InodeId inode) {
  absl::MutexLock lock(&cluster_.mutex);
  tail_driver_.Release(inode);
}

bool ChunkManagerImpl::FenceTail(InodeId inode, TailEpoch& ending) {
  absl::MutexLock lock(&cluster_.mutex);
  return tail_driver_.Fence(inode, ending);
}

void ChunkManagerImpl::EndFile(const v1::Chunk& tail) {
  absl::MutexLock lock(&cluster_.mutex);
  tail_driver_.EndFile(tail);
  repair_driver_.planner().Seal(ChunkHandle(tail.handle()), cluster_.Now());
}

void ChunkManagerImpl::SealParked(ChunkHandle handle) {
  absl::MutexLock lock(&cluster_.mutex);
  repair_driver_.planner().Seal(handle, cluster_.Now());
}

void ChunkManagerImpl::ReportReplica(const v1::ReportReplicaRequest& report) {
  absl::MutexLock lock(&cluster_.mutex);
  report_processor_.OnClientReport(report);
}

v1::ReportLinkResponse ChunkManagerImpl::ReportLink(const v1::ReportLinkRequest& report,
                                                    const std::string& host) {
  absl::MutexLock lock(&cluster_.mutex);
  return monitors_.links.OnClientReport(report, host);
}

v1::ListQuarantineResponse ChunkManagerImpl::ListQuarantine(ChunkHandle after) const {
  absl::MutexLock lock(&cluster_.mutex);
  return quarantine_.List(after);
}

void ChunkManagerImpl::OnRestored(InodeId inode) {
  absl::MutexLock lock(&cluster_.mutex);
  merge_driver_.OnRestored(inode);
}

void ChunkManagerImpl::AddGarbage(std::vector<ChunkHandle> handles) {
  gc_driver_.Add(std::move(handles));
}

ClusterSpace ChunkManagerImpl::space() const {
  absl::MutexLock lock(&cluster_.mutex);
  ClusterSpace space = UsableSpace(cluster_.servers, cluster_.options().chunk_bytes);
  space.is_reclaiming = cluster_.MayDelete();
  return space;
}

std::vector<uint64_t> ChunkManagerImpl::QuotasWithRefusals() const {
  absl::MutexLock lock(&cluster_.mutex);
  return tail_driver_.QuotasWithRefusals();
}

void ChunkManagerImpl::Register(const v1::RegisterRequest& request, RegisterDone done) {
  absl::MutexLock lock(&cluster_.mutex);
  registry_.Register(request, std::move(done));
}

absl::Status ChunkManagerImpl::ReportChunks(const v1::ReportChunksRequest& request) {
  return report_processor_.Process(request);
}

v1::HeartbeatResponse ChunkManagerImpl::Heartbeat(const v1::HeartbeatRequest& request) {
  absl::MutexLock lock(&cluster_.mutex);
  const uint64_t chunk_bytes = cluster_.options().chunk_bytes;
  const ServerId id(request.server_id());
  const auto has_margin = [chunk_bytes](const ServerState* server) {
    return server != nullptr && HasMargin(SpaceOf(*server), chunk_bytes);
  };
  const bool had_margin = has_margin(cluster_.servers.Find(id));
  v1::HeartbeatResponse response = heartbeat_monitor_.OnHeartbeat(request);
  // Waiting for the next tick would delay this server's warning by a whole heartbeat.
  if (had_margin && !has_margin(cluster_.servers.Find(id)))
    is_nearly_full_ = UsableSpace(cluster_.servers, chunk_bytes).is_nearly_full;
  response.set_nearly_full(is_nearly_full_);
  return response;
}

v1::ListServersResponse ChunkManagerImpl::ListServers() const {
  return status_reporter_.ListServers();
}

void ChunkManagerImpl::FillStatus(v1::GetStatusResponse& status) const {
  status_reporter_.Fill(status);
}

std::vector<v1::Chunk> ChunkManagerImpl::OpenChunks() const {
  std::vector<v1::Chunk> open;
  absl::MutexLock lock(&cluster_.mutex);
  cluster_.chunks.ForEachOpen([&open](const OpenChunk& chunk) { open.push_back(chunk.record); });
  return open;
}

std::vector<v1::ChunkInfo> ChunkManagerImpl::InspectChunks(std::span<const v1::Chunk> chunks) {
  return replica_inspector_.Inspect(chunks);
}

void ChunkManagerImpl::ForceSeal(const v1::ForceSealRequest& request, std::string host,
                                 ForceDone done) {
  absl::MutexLock lock(&cluster_.mutex);
  force_seal_driver_.Seal(request, std::move(host), std::move(done));
}

}  // namespace appendfs
