#include "master/server/leader_state.h"

#include <grpcpp/impl/codegen/service_type.h>

#include <chrono>
#include <functional>
#include <utility>

#include "common/lease/leases.h"
#include "common/rpc/server.h"
#include "master/activity/activity_monitor.h"
#include "master/archive/archiver.h"
#include "master/archive/settled_files.h"
#include "master/auth/identities.h"
#include "master/base/call_observer.h"
#include "master/base/master_addresses.h"
#include "master/calls/client_stream.h"
#include "master/calls/client_streams.h"
#include "master/calls/master_calls.h"
#include "master/calls/peer_registry.h"
#include "master/chunks/chunk_manager.h"
#include "master/chunks/fleet_control.h"
#include "master/chunks/tail_lengths.h"
#include "master/expiry/arrival_log.h"
#include "master/monitoring/event_log.h"
#include "master/server/leader_jobs.h"
#include "master/services/services.h"
#include "master/sessions/locks.h"
#include "master/sessions/sessions.h"
#include "master/state/format.h"
#include "master/state/incarnations.h"
#include "master/state/rotation_rules.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "proto/masters.pb.h"

namespace appendfs {
namespace {

// How long a shutdown waits for RPCs in progress.
constexpr Duration kShutdownTimeout = std::chrono::seconds(2);
constexpr size_t kGroupBytes = 128 << 10;  // target size of one Raft log entry

}  // namespace

absl::StatusOr<std::unique_ptr<LeaderState>> LeaderState::Begin(
    const LeaderDependencies& dependencies, const LeaderOptions& options) {
  std::unique_ptr<LeaderState> begun(new LeaderState(dependencies, options));
  APPENDFS_RETURN_IF_ERROR(begun->OpenLog());
  APPENDFS_RETURN_IF_ERROR(begun->OpenChunks());
  APPENDFS_RETURN_IF_ERROR(begun->OpenServices());
  return begun;
}

LeaderState::LeaderState(const LeaderDependencies& dependencies, const LeaderOptions& options)
    : dependencies_(dependencies), options_(options), lease_(dependencies.lease) {}

// First stop replying, then stop accepting requests. After that the members can be destroyed, in
// reverse order of construction.
LeaderState::~LeaderState() {
  if (opened_.log) opened_.log->Abandon();
  if (archiver_) archiver_->Stop();
  if (jobs_) jobs_->rotation().Stop();
  if (server_) server_->Shutdown(Duration::zero());
  if (clients_) clients_->End();
  if (inode_leases_) inode_leases_->Stop();
}

void LeaderState::Finish() {
  archiver_->Stop();
  server_->Shutdown(kShutdownTimeout);
  // The log completes its queued operations while the connections are still open.
  opened_.log->Stop();
}

absl::Status LeaderState::OpenLog() {
  MetaLogOptions options;
  options.cluster_uuid = options_.cluster;
  options.closed = options_.closed;
  options.check_space = [this] {
    const absl::Status disk_space = dependencies_.disk_space.Check();
    if (disk_space.ok() && !dependencies_.majority_has_space())
      return MakeError(v1::NO_SPACE,
                       "the disks of most masters are full: 'appendfs admin masters' shows which");
    // NOT_LEADER makes the client retry, and it will soon reach a new leader that has free space.
    return disk_space.ok() || !dependencies_.can_transfer_leadership()
               ? disk_space
               : MakeError(v1::NOT_LEADER, FromAbsl(disk_space.message()));
  };
  options.gate = &open_inodes_;
  options.before_commit = std::bind_front(&SearchSummaries::BeforeCommit, &summaries_);
  if (dependencies_.replicated_since) options.group_bytes = kGroupBytes;
  options.run_on = dependencies_.run_log_on;
  options.on_failure = [this](const absl::Status& why) {
    lease_.End();
    if (dependencies_.on_failure) dependencies_.on_failure(why);
  };
  options.on_deposed = dependencies_.on_deposed;
  if (!options_.archive_file.empty()) {
    settled_files_ = std::make_unique<SettledFiles>();
    machine_.SetObserver([this](const Overlay& changes) { settled_files_->OnOperation(changes); });
  }
  APPENDFS_ASSIGN_OR_RETURN(opened_, OpenMetaLog(dependencies_.tables, machine_, clock_, options));
  return absl::OkStatus();
}

absl::Status LeaderState::OpenChunks() {
  SessionOptions session_options;
  session_options.timeout = std::chrono::seconds(options_.session_timeout_seconds);
  session_options.events = &dependencies_.events;
  APPENDFS_ASSIGN_OR_RETURN(sessions_,
                            Sessions::Create(session_options, *opened_.log, open_inodes_, clock_));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t next_inode,
                            GetNumber(*opened_.log->Snapshot(), layout::kNextInodeKey));
  // A leader grants no lock in its grace period while a client is missing, so a quick series of
  // elections costs no lock. Half of that period leaves a margin for the masters' clocks.
  APPENDFS_ASSIGN_OR_RETURN(
      const uint64_t last_granting,
      LastLongIncarnation(*opened_.log->Snapshot(), opened_.incarnation, Locks::kGrace / 2));
  locks_ = std::make_unique<Locks>(
      *sessions_, sessions_->MayHaveLocks(), clock_,
      FormerHolders::Options{InodeId(next_inode),
                             [this](InodeId inode, TailEpoch& ending) {
                               const absl::StatusOr<InodeId> current =
                                   CurrentFileOf(*opened_.log->Snapshot(), inode);
                               return current.ok() && chunks_->FenceTail(*current, ending);
                             }},
      last_granting);
  sessions_->OnEnd([this](ClientId client) {
    locks_->EndClient(client);
    peers_->Remove(client);
  });
  ChunkManagerOptions options;
  options.chunk_bytes = options_.chunk_bytes;
  options.events = &dependencies_.events;
  options.repair.grace = std::chrono::seconds(options_.repair_after_seconds);
  options.merging.keep_parts = std::chrono::seconds(options_.keep_merged_seconds);
  options.chunk_map_cache = dependencies_.image;
  options.lease = &lease_;
  options.agreed_clock = &clock_;
  APPENDFS_ASSIGN_OR_RETURN(const v1::MasterList masters, GetMasters(*dependencies_.tables));
  options.generation = masters.generation();
  options.on_superseded = dependencies_.on_failure;
  options.credentials = dependencies_.credentials;
  options.leader_announcement.set_master(dependencies_.address);
  FillMasterAddresses(dependencies_.masters, options.leader_announcement);
  APPENDFS_ASSIGN_OR_RETURN(
      chunks_, ChunkManager::Create(options, *opened_.log, *sessions_, clock_, opened_.incarnation,
                                    opened_.cluster_uuid));
  OpenIdentities();
  sessions_->Start(
      [this](std::vector<ChunkHandle> handles) { chunks_->AddGarbage(std::move(handles)); });
  context_.emplace(LeaderContext{
      *opened_.log, open_inodes_, *sessions_, *chunks_, clock_, opened_.cluster_uuid,
      opened_.incarnation, options_.chunk_bytes, &dependencies_.events, &dependencies_.disk_space,
      lease_, dependencies_.masters, identities_.get(), peers_.get(), dependencies_.credentials});
  arrival_log_ =
      std::make_unique<ArrivalLog>(*opened_.log, *chunks_, clock_, MakeThreadExecutor("arrivals"));
  context_->arrival_log = arrival_log_.get();
  context_->agreed_clock = &clock_;
  context_->summaries = &summaries_;
  context_->audit = dependencies_.audit;
  context_->locks = locks_.get();
  activity_ = std::make_unique<ActivityMonitor>(clock_);
  context_->activity = activity_.get();
  context_->on_rows_read = [this](uint64_t rows) { dependencies_.calls.OnRowsRead(rows); };
  return absl::OkStatus();
}

void LeaderState::OpenIdentities() {
  peers_ = std::make_unique<PeerRegistry>(PeerRegistry::Context{
      *opened_.log, *sessions_, open_inodes_, *chunks_, dependencies_.masters, clock_});
  if (!dependencies_.credentials) return;
  const Identities::Context identity_context{
      .log = *opened_.log,
      .clock = clock_,
      .events = dependencies_.events,
      .masters = dependencies_.masters,
      .connected = *peers_,
      .cluster_uuid = opened_.cluster_uuid,
      .addresses = [this] { return dependencies_.masters.Addresses(); },
      .credentials = *dependencies_.credentials,
      .on_state_changed = dependencies_.on_security_change,
      .audit = dependencies_.audit,
      .grant_key_period = std::chrono::seconds(options_.grant_key_seconds),
      .on_names_changed =
          [this](const std::vector<InodeId>& directories, Identities::Context::Then then) {
            inode_leases_->Change(directories, 0, std::move(then));
          }};
  identities_ = std::make_unique<Identities>(identity_context, MakeThreadExecutor("identities"));
}

void LeaderState::StartJobs() {
  const auto invalidate = [this](const auto& changed, absl::AnyInvocable<void() &&> then) {
    inode_leases_->Change(changed, 0, std::move(then));
  };
  jobs_ = std::make_unique<LeaderJobs>(
      LeaderJobs::Context{.leader = {*opened_.log, *chunks_, clock_, invalidate},
                          .arrival_log = *arrival_log_,
                          .open_inodes = open_inodes_,
                          .masters = dependencies_.masters,
                          .policies = policies_,
                          .events = dependencies_.events,
                          .tail_lengths = TailLengthsFrom(*chunks_),
                          .is_archive_failing = [this] { return archiver_->IsFailing(); },
                          .make_executor = MakeThreadExecutor});
  context_->expiry = &jobs_->expiry();
  context_->rotation = &jobs_->rotation();
}

Trash& LeaderState::trash() { return jobs_->trash(); }

absl::Status LeaderState::OpenServices() {
  EventLog& events = dependencies_.events;
  calls_ = std::make_unique<MasterCalls>(*context_);
  inode_leases_ = MakeInodeLeases();
  clients_ = std::make_unique<ClientStreams>(*calls_, *inode_leases_, dependencies_.calls);
  archiver_ = std::make_unique<Archiver>(
      Archiver::Context{options_.archive_file, opened_.cluster_uuid, *opened_.log, lease_, clock_,
                        events, chunks_->tiers(), opened_.incarnation, dependencies_.credentials,
                        [this] { return chunks_->CheckMetadataIsCurrent(); },
                        // A file that is already gone makes the round incomplete.
                        [this](InodeId inode) { open_inodes_.Hold(inode).IgnoreError(); },
                        [this] {
                          open_inodes_.CloseAll(OpenInodes::kMasterItself);
                          sessions_->PurgeOrphans();
                        },
                        settled_files_.get()});
  context_->archiver = archiver_.get();
  StartJobs();
  settings_ = std::make_unique<Settings>(*opened_.log, *chunks_, trash(), events, LocalSettings());
  archiver_->Start();
  services_.push_back(MakeAdminService(*context_));
  services_.push_back(MakeEventsService(events));
  services_.push_back(MakeFsckService(*context_));
  services_.push_back(MakeFleetService(*context_));
  services_.push_back(MakeBackupService(*context_));
  services_.push_back(MakeArchiveService(*context_, *archiver_));
  services_.push_back(MakeArchiveAccessService(*context_, *archiver_));
  services_.push_back(MakeLockService(*context_, *locks_));
  services_.push_back(MakePressureService(*context_));
  services_.push_back(MakeTrashService(*context_, trash(), *inode_leases_));
  services_.push_back(MakeSettingsService(*context_, *settings_));
  services_.push_back(MakeRegistryService(*context_, *settings_));
  services_.push_back(MakeQuotaService(*context_));
  services_.push_back(MakeRetentionService(*context_, *inode_leases_));
  services_.push_back(MakeCompressionService(*context_));
  services_.push_back(MakeExpiryService(*context_));
  services_.push_back(MakeRotationService(*context_));
  services_.push_back(MakeSessionsService(*context_));
  if (identities_) services_.push_back(MakeIdentitiesService(*context_, *identities_));
  std::vector<grpc::Service*> services = dependencies_.services;
  for (const auto& service : services_) services.push_back(service.get());
  APPENDFS_ASSIGN_OR_RETURN(
      server_, RpcServer::StartPortless(services, &dependencies_.rpcs, nullptr,
                                        dependencies_.credentials, dependencies_.audit));
  return absl::OkStatus();
}

// The leases that a replicated master grants expire with its leader lease, before another master
// can take over.
std::unique_ptr<InodeLeases> LeaderState::MakeInodeLeases() const {
  const Duration lease = ClientStream::kCacheLease;
  if (!dependencies_.replicated_since)
    return std::make_unique<InodeLeases>(clock_, lease,
                                         /*restarted=*/!opened_.created);
  return std::make_unique<InodeLeases>(clock_, ClientStream::kReplicatedCacheLease,
                                       *dependencies_.replicated_since + lease);
}

std::map<std::string_view, Settings::MasterSetting> LeaderState::LocalSettings() {
  using std::chrono::milliseconds;
  return {{"archive-keep",
           {Archiver::kDefaultKeep / milliseconds(1),
            [this](uint64_t ms) { archiver_->SetKeep(milliseconds(ms)); }}},
          {"archive-period",
           {Archiver::kDefaultPeriod / milliseconds(1),
            [this](uint64_t ms) { archiver_->SetPeriod(milliseconds(ms)); }}},
          {"archive-sample",
           {Archiver::kDefaultSampleBytes,
            [this](uint64_t bytes) { archiver_->SetSampleBytes(bytes); }}},
          {"keep-merged",
           {options_.keep_merged_seconds * 1000,
            [this](uint64_t ms) { chunks_->fleet().SetKeepMerged(milliseconds(ms)); }}},
          {"log-level",
           {static_cast<uint64_t>(dependencies_.log_level),
            [](uint64_t number) {
              const int level = static_cast<int>(number);
              if (level != LogLevel()) SetLogLevel(level);
            }}},
          {"quarantine-keep",
           {static_cast<uint64_t>(milliseconds(kDefaultQuarantine).count()),
            [this](uint64_t ms) { chunks_->fleet().SetQuarantine(milliseconds(ms)); }}},
          {"repair-after", {options_.repair_after_seconds * 1000, [this](uint64_t ms) {
                              chunks_->fleet().SetRepairAfter(milliseconds(ms));
                            }}}};
}

std::shared_ptr<FrameLink::Owner> LeaderState::Serve(const std::shared_ptr<FrameLink>& link) {
  return clients_->Serve(link);
}

void LeaderState::Adopt(int descriptor, TransportKind transport) {
  server_->Adopt(descriptor, transport);
}

}  // namespace appendfs
