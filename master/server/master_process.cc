#include "master/server/master_process.h"

#include <glog/logging.h>
#include <grpcpp/impl/codegen/service_type.h>

#include <algorithm>
#include <atomic>
#include <memory>
#include <utility>
#include <vector>

#include "common/clock.h"
#include "common/config/log_level.h"
#include "common/http/http_server.h"
#include "common/http/rpc_metrics.h"
#include "common/os/file_system.h"
#include "common/os/server_file_system.h"
#include "common/rpc/status.h"
#include "common/security/credentials.h"
#include "common/str_cat.h"
#include "common/version.h"
#include "common/web/responses.h"
#include "master/auth/local_identity.h"
#include "master/base/disk_space_monitor.h"
#include "master/base/events.h"
#include "master/base/revocable.h"
#include "master/jobs/trash.h"
#include "master/monitoring/audit_log.h"
#include "master/monitoring/call_metrics.h"
#include "master/monitoring/cluster_status.h"
#include "master/monitoring/event_log.h"
#include "master/monitoring/master_metrics.h"
#include "master/monitoring/pages/masters_page.h"
#include "master/monitoring/pages/pages.h"
#include "master/monitoring/preview/server_bytes.h"
#include "master/monitoring/rate_sampler.h"
#include "master/server/enroll.h"
#include "master/server/identity_updater.h"
#include "master/server/leader_tracker.h"
#include "master/server/master_port.h"
#include "master/server/replicated_master.h"
#include "master/server/role_manager.h"
#include "master/server/waiting_servers.h"
#include "master/services/backup_sender.h"
#include "master/services/console_service.h"
#include "master/services/services.h"
#include "master/state/paths.h"
#include "master/storage/data_directory.h"
#include "proto/backup.grpc.pb.h"
#include "proto/registry.grpc.pb.h"

namespace appendfs {
namespace {

// A read that waits for the disk blocks the other clients of its thread, so use several threads.
constexpr int kLinkThreads = 4;

class StandbyRegistryService final : public v1::ServerRegistry::CallbackService {
 public:
  StandbyRegistryService(const LeaderTracker& tracker, WaitingServers& waiting)
      : tracker_(tracker), waiting_(waiting) {}

  grpc::ServerUnaryReactor* Register(grpc::CallbackServerContext* context,
                                     const v1::RegisterRequest* request,
                                     v1::RegisterResponse*) override {
    return Refuse(*context, ServerId(request->server_id()));
  }
  grpc::ServerUnaryReactor* ReportChunks(grpc::CallbackServerContext* context,
                                         const v1::ReportChunksRequest* request,
                                         v1::ReportChunksResponse*) override {
    return Refuse(*context, ServerId(request->server_id()));
  }
  grpc::ServerUnaryReactor* Heartbeat(grpc::CallbackServerContext* context,
                                      const v1::HeartbeatRequest* request,
                                      v1::HeartbeatResponse*) override {
    return Refuse(*context, ServerId(request->server_id()));
  }

 private:
  grpc::ServerUnaryReactor* Refuse(grpc::CallbackServerContext& context, ServerId server) {
    waiting_.Record(server);
    grpc::ServerUnaryReactor* reactor = context.DefaultReactor();
    reactor->Finish(ToGrpc(NotLeaderError(tracker_.leader())));
    return reactor;
  }

  const LeaderTracker& tracker_;
  WaitingServers& waiting_;
};

// Returns the chunkserver registry service of a follower. It refuses every RPC with NOT_LEADER, and
// records the calling chunkserver in `waiting`. The arguments must outlive the service.
std::unique_ptr<grpc::Service> MakeStandbyRegistryService(const LeaderTracker& tracker,
                                                          WaitingServers& waiting) {
  return std::make_unique<StandbyRegistryService>(tracker, waiting);
}

using Context = grpc::CallbackServerContext;

class StandbyBackupService final : public v1::Backup::CallbackService {
 public:
  StandbyBackupService(Revocable<ReplicatedMaster>& member, const LeaderTracker& tracker,
                       const Clock& clock, ClusterEvents& events)
      : member_(member),
        tracker_(tracker),
        sender_(clock, events, [this](BackupSender::Use use) { return Read(use); }) {}

  grpc::ServerWriteReactor<v1::SaveBackupPiece>* Save(
      Context* context, const v1::SaveBackupRequest* request) override {
    return sender_.Send(context, *request);
  }
  grpc::ServerUnaryReactor* ListUnknown(Context* context, const v1::ListUnknownRequest*,
                                        v1::ListUnknownResponse*) override {
    grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
    reactor->Finish(ToGrpc(NotLeaderError(tracker_.leader())));
    return reactor;
  }

 private:
  absl::Status Read(BackupSender::Use use) {
    const LeaderTracker::Leader leader = tracker_.leader();
    const auto member = member_.Acquire();
    if (!member || leader.incarnation == 0) return NotLeaderError(leader);
    APPENDFS_RETURN_IF_ERROR(member->member().CatchUp());
    return use(*member->Tables());
  }

  Revocable<ReplicatedMaster>& member_;
  const LeaderTracker& tracker_;
  BackupSender sender_;  // declared last because it uses the other members
};

// Returns the backup service of a follower, which takes that load off the leader. A backup contains
// all changes that were committed until shortly before. A follower that has no contact with the
// leader, or has not caught up, returns NOT_READY. Other RPCs return NOT_LEADER. The arguments must
// outlive the service.
std::unique_ptr<grpc::Service> MakeStandbyBackupService(Revocable<ReplicatedMaster>& member,
                                                        const LeaderTracker& tracker,
                                                        const Clock& clock, ClusterEvents& events) {
  return std::make_unique<StandbyBackupService>(member, tracker, clock, events);
}

class RunningMaster final : public MasterProcess {
 public:
  explicit RunningMaster(MasterOptions options) : options_(std::move(options)) {}

  absl::Status Open() {
    APPENDFS_RETURN_IF_ERROR(MayServe());
    // Take the lock before opening the tables, because its error message names the process that
    // holds it.
    APPENDFS_RETURN_IF_ERROR(files_->MakeDirectory(options_.data_dir));
    APPENDFS_ASSIGN_OR_RETURN(lock_, files_->LockFile(options_.data_dir + "/master.lock"));
    APPENDFS_RETURN_IF_ERROR(CheckNotSuperseded(*files_, options_.data_dir));
    APPENDFS_RETURN_IF_ERROR(LoadOrJoin(options_, *files_, identity_, *credentials_));
    events_ = std::make_unique<EventLog>(*files_, options_.data_dir, clock_);
    audit_ = std::make_unique<AuditLog>(*files_, options_.data_dir, clock_);
    disk_space_ = std::make_unique<DiskSpaceMonitor>(*files_, options_.data_dir, clock_, *events_);
    events_service_ = MakeEventsService(*events_);
    standby_backups_ = MakeStandbyBackupService(member_, tracker_, clock_, *events_);
    port_ = std::make_unique<MasterPort>(
        MasterPort::Context{links_,
                            tracker_,
                            leading_,
                            member_,
                            role_manager_,
                            {masters_service_.get(), events_service_.get(), standby_backups_.get(),
                             standby_registry_.get()},
                            *rpc_metrics_,
                            credentials_,
                            audit_.get(),
                            [this] { return identity_.EnrollmentTlsContext(); },
                            link_table_,
                            [this](const absl::Status& why) { OnSuperseded(why); }});
    events_->SetPathResolver([this](const absl::flat_hash_set<InodeId>& files) {
      const auto leading = leading_.Acquire();
      if (!leading) return EventLog::Paths();
      return FindPaths(*leading->context().log.Snapshot(), files).value_or(EventLog::Paths());
    });
    APPENDFS_RETURN_IF_ERROR(StartRoleManager());
    APPENDFS_RETURN_IF_ERROR(ServeHttp());
    events_->Emit({"master-started", ClusterEvent::Level::kInfo, DescribeStart()});
    return absl::OkStatus();
  }

  ~RunningMaster() override {
    if (events_) events_->SetPathResolver(nullptr);
    published_pages_.Revoke();
    http_.reset();
    rates_.reset();
    bytes_.reset();
    if (port_) port_->Close();
    role_manager_.End();
    identity_updater_.reset();  // nothing changes the credentials once the updater is gone
    links_.Stop();
    timers_.reset();
  }

  int port() const override { return port_->port(); }
  std::string cluster_uuid() const override { return port_->cluster_uuid(); }
  uint64_t incarnation() const override { return tracker_.leader().incarnation; }

 private:
  // Checks --cluster before anything is written to the data directory. An empty directory is often
  // the mount point of a disk that is not mounted.
  absl::Status MayServe() const {
    APPENDFS_ASSIGN_OR_RETURN(const bool holds, HoldsMetadata(*files_, options_.data_dir));
    if (holds || options_.cluster.empty() || !options_.join.empty()) return absl::OkStatus();
    return MakeError(
        v1::WRONG_CLUSTER,
        StrCat(options_.data_dir, " is empty, but should hold cluster ", options_.cluster,
               " (--cluster): is its disk mounted? If the data is lost, join the other masters "
               "(--join) or restore a backup (--restore). To create a new cluster, start without "
               "--cluster; the systemd unit remembers the cluster in "
               "/var/lib/appendfs-cluster/master"));
  }
  // Stops this master, and keeps it from serving again while the other masters are down.
  void OnSuperseded(const absl::Status& why) {
    if (superseded_.exchange(true)) return;
    const absl::Status marked = MarkSuperseded(*files_, options_.data_dir, FromAbsl(why.message()));
    LOG_IF(ERROR, !marked.ok()) << "cannot mark the data directory as an old copy: "
                                << marked.message();
    if (options_.on_failure) options_.on_failure(why);
  }
  absl::Status StartRoleManager() {
    const absl::Status started =
        role_manager_.Start({.options = options_,
                             .log_level = LogLevel(),
                             .files = *files_,
                             .clock = clock_,
                             .timers = *timers_,
                             .links = links_,
                             .events = *events_,
                             .disk_space = *disk_space_,
                             .calls = *call_metrics_,
                             .rpcs = *rpc_metrics_,
                             .credentials = credentials_,
                             .audit = audit_.get(),
                             .identity = identity_,
                             .identity_updater = *identity_updater_,
                             .services = {masters_service_.get(), console_service_.get()},
                             .masters = role_manager_,
                             .tracker = tracker_,
                             .waiting = waiting_,
                             .link_table = link_table_,
                             .leading = leading_,
                             .member = member_,
                             .port = *port_});
    if (HasReason(started, v1::WRONG_CLUSTER))
      return MakeError(v1::WRONG_CLUSTER,
                       StrCat(options_.data_dir, ": ", FromAbsl(started.message())));
    APPENDFS_RETURN_IF_ERROR(started);
    if (absl::Status written = WriteClusterFile(*files_, options_.data_dir, cluster_uuid());
        !written.ok())
      LOG(WARNING) << "cannot write the cluster's UUID to the data directory: "
                   << written.message();
    return absl::OkStatus();
  }
  std::string DescribeStart() const {
    if (const uint64_t leader = incarnation(); leader != 0 && role_manager_.List().self() == 0)
      return StrCat("the master ", ProgramVersion(), " has started, incarnation ", leader,
                    "; safe mode until the chunkservers have reported");
    return StrCat("the master ", ProgramVersion(), " has started as a replicated master");
  }

  std::vector<std::string> HttpHosts() const {
    std::vector<std::string> hosts = options_.http_hosts;
    // Installations behind a proxy that do not set --http-host rely on this default.
    if (hosts.empty() && (options_.preview == "public" || options_.preview == "all")) {
      LOG(WARNING)
          << "with --preview " << options_.preview
          << " and no --http-host the web console is served under any host name, which is open "
             "to DNS rebinding; list the names in use with --http-host";
      hosts.emplace_back("*");
    }
    hosts.insert(hosts.end(), {options_.listen, options_.advertise, options_.http});
    return hosts;
  }
  absl::Status ServeHttp() {
    rates_ = std::make_unique<RateSampler>([this] { return ListServers(); }, clock_);
    bytes_ = std::make_unique<ServerBytes>(links_, clock_, cluster_uuid());
    preview_ = PreviewOf(options_.preview, options_.http.empty() ? options_.listen : options_.http);
    relayed_pages_ = Pages(/*is_relayed=*/true);
    published_pages_.Publish(relayed_pages_);
    HttpServer::Options http{
        ProgramVersion(), [this] { return IsReady(); }, {}, Pages(/*is_relayed=*/false)};
    http.metrics.push_back(std::make_shared<MasterMetrics>(
        [this] { return Status(); }, [this] { return ListServers(); },
        [this] { return role_manager_.List(); }));
    http.hides_pages = credentials_->refuses_open();
    http.allowed_hosts = HttpHosts();
    http.allowed_hosts_flag = "--http-host";
    http.checks["member"] = [this] { return HasCaughtUp(); };
    http.metrics.push_back(call_metrics_);
    http.metrics.push_back(rpc_metrics_);
    const std::string host = options_.listen.substr(0, options_.listen.rfind(':'));
    APPENDFS_ASSIGN_OR_RETURN(http_,
                              HttpServer::Start(options_.http, StrCat(host, ":", port()), http));
    if (!http_) return absl::OkStatus();
    http_distance_ = http_->port() - port();
    const auto hide = [http = std::weak_ptr(http_), credentials = credentials_.get(),
                       socket = options_.data_dir + "/pages.sock"] {
      const auto port = http.lock();
      if (!port || !credentials->refuses_open()) return;
      if (const absl::Status moved = port->MovePagesTo(socket); !moved.ok())
        LOG(WARNING) << "the web console of this closed cluster is unavailable: "
                     << moved.message();
    };
    credentials_->OnChange([this, hide] { timers_->Post(hide); });
    hide();
    return absl::OkStatus();
  }
  absl::Status IsReady() {
    const auto leading = leading_.Acquire();
    return leading ? ClusterIsReady(leading->context()) : NotLeaderError(tracker_.leader());
  }
  // Returns OK if this master can count towards the quorum, so that another one may be stopped.
  absl::Status HasCaughtUp() {
    if (leading_.Acquire()) return absl::OkStatus();
    const auto replicated = member_.Acquire();
    if (!replicated) return MakeError(v1::NOT_READY, "this master is starting or joining");
    const RaftMember& member = replicated->member();
    const v1::MasterList list = member.masters();
    if (std::ranges::none_of(list.masters(), [&](const v1::MasterMember& one) {
          return one.member_id() == member.self().value() && one.votes();
        }))
      return MakeError(v1::NOT_READY, "this master does not vote yet");
    if (member.CatchUp().ok()) return absl::OkStatus();
    return MakeError(v1::NOT_READY, "this master has no leader, or has not caught up with it");
  }
  absl::StatusOr<v1::GetStatusResponse> Status() {
    const auto leading = leading_.Acquire();
    if (!leading) return NotLeaderError(tracker_.leader());
    return ClusterStatus(leading->context());
  }
  v1::ListServersResponse ListServers() {
    const auto leading = leading_.Acquire();
    return leading ? leading->context().chunks.ListServers() : v1::ListServersResponse();
  }
  HttpServer::Pages Pages(bool is_relayed) {
    return ClusterPages(
        [this, is_relayed](const MakePage& make) { return ShowPage(make, is_relayed); });
  }
  HttpServer::Page ShowPage(const MakePage& make, bool is_relayed) {
    // The user of `appendfs console` may have no access to the masters' HTTP ports.
    const int http_distance = is_relayed ? 0 : http_distance_.load();
    auto leading = leading_.Acquire();
    if (!leading) return ToPage(FollowerPage(role_manager_.List(), http_distance), 503);
    return make({.master = leading->context(),
                 .events = *events_,
                 .rates = *rates_,
                 .bytes = *bytes_,
                 .preview = is_relayed ? PreviewOf(options_.viewer_preview, "") : preview_,
                 .http_distance = http_distance,
                 .is_relayed = is_relayed,
                 .release_master = [&] { leading.Release(); },
                 .trash = [&](const auto& request) { return leading->trash().List(request); },
                 .settings = [&] { return leading->settings().List(); }});
  }

  const std::shared_ptr<Credentials> credentials_ = std::make_shared<Credentials>();
  // The I/O threads are declared before the other members, because late replies from those members
  // hold references to connections.
  IoThreads links_{"links", kLinkThreads, credentials_};
  const MasterOptions options_;
  const std::unique_ptr<FileSystem> files_ = MakeServerFileSystem();
  std::unique_ptr<FileSystem::Lock> lock_;
  const SystemClock clock_{};
  const std::shared_ptr<CallMetrics> call_metrics_ = std::make_shared<CallMetrics>(clock_);
  const std::shared_ptr<RpcMetrics> rpc_metrics_ = std::make_shared<RpcMetrics>();
  std::unique_ptr<EventLog> events_;  // declared early, because most members below emit events
  std::unique_ptr<AuditLog> audit_;
  std::unique_ptr<DiskSpaceMonitor> disk_space_;
  std::unique_ptr<Executor> timers_ = MakeThreadExecutor("timers");
  LeaderTracker tracker_{clock_, *timers_};
  WaitingServers waiting_{clock_};
  MasterLinkTable link_table_{clock_};
  std::atomic<bool> superseded_{false};
  // The published LeaderState, which the members below acquire for each call.
  Revocable<LeaderState> leading_;
  Revocable<ReplicatedMaster> member_;
  LocalIdentity identity_{*files_, options_.data_dir, *credentials_, options_.identity};
  std::unique_ptr<IdentityUpdater> identity_updater_ =
      std::make_unique<IdentityUpdater>(identity_, leading_, member_);
  RoleManager role_manager_;
  const std::unique_ptr<grpc::Service> masters_service_ = MakeMastersService(role_manager_);
  const std::unique_ptr<grpc::Service> standby_registry_ =
      MakeStandbyRegistryService(tracker_, waiting_);
  // The pages for `appendfs console`. RPCs arrive before their data sources exist.
  HttpServer::Pages relayed_pages_;
  Revocable<const HttpServer::Pages> published_pages_;
  const std::unique_ptr<grpc::Service> console_service_ =
      MakeConsoleService(published_pages_, role_manager_);
  std::unique_ptr<grpc::Service> events_service_, standby_backups_;
  std::unique_ptr<MasterPort> port_;
  std::unique_ptr<RateSampler> rates_;
  std::unique_ptr<ChunkBytes> bytes_;
  Preview preview_ = Preview::kNone;
  std::atomic<int> http_distance_{1};
  std::shared_ptr<HttpServer> http_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<MasterProcess>> MasterProcess::Start(MasterOptions options) {
  auto master = std::make_unique<RunningMaster>(std::move(options));
  APPENDFS_RETURN_IF_ERROR(master->Open());
  return master;
}

}  // namespace appendfs
