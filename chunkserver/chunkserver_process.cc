#include "chunkserver/chunkserver_process.h"

#include <glog/logging.h>

#include <atomic>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_split.h"
#include "chunkserver/archive/cold_reader.h"
#include "chunkserver/compression/compressor.h"
#include "chunkserver/engine/chunk_reader.h"
#include "chunkserver/engine/command_handler.h"
#include "chunkserver/engine/engine.h"
#include "chunkserver/engine/event_queue.h"
#include "chunkserver/engine/grant_verifier.h"
#include "chunkserver/engine/heartbeat.h"
#include "chunkserver/engine/identity_manager.h"
#include "chunkserver/engine/leader_client.h"
#include "chunkserver/engine/membership.h"
#include "chunkserver/engine/position_saver.h"
#include "chunkserver/engine/registry_client.h"
#include "chunkserver/engine/replica_reconciler.h"
#include "chunkserver/monitoring/load_meter.h"
#include "chunkserver/monitoring/server_metrics.h"
#include "chunkserver/monitoring/startup_progress.h"
#include "chunkserver/rpc/append_stream_server.h"
#include "chunkserver/rpc/call_stream.h"
#include "chunkserver/rpc/command_stream.h"
#include "chunkserver/rpc/control_service.h"
#include "chunkserver/rpc/fetch_client.h"
#include "chunkserver/rpc/grpc_access_client.h"
#include "chunkserver/rpc/grpc_registry_client.h"
#include "chunkserver/rpc/owners_service.h"
#include "chunkserver/rpc/peer_stream_client.h"
#include "chunkserver/rpc/peer_stream_server.h"
#include "chunkserver/rpc/presence_service.h"
#include "chunkserver/rpc/scrub_service.h"
#include "chunkserver/rpc/trace_service.h"
#include "chunkserver/rpc/transfer_service.h"
#include "chunkserver/search/line_searcher.h"
#include "chunkserver/store/chunk_store.h"
#include "chunkserver/store/directory_files.h"
#include "chunkserver/store/disks/disk_set.h"
#include "chunkserver/store/layout.h"
#include "common/clock.h"
#include "common/config/log_level.h"
#include "common/executor.h"
#include "common/http/http_server.h"
#include "common/http/rpc_metrics.h"
#include "common/link/io_threads.h"
#include "common/link/join.h"
#include "common/link/link_prober.h"
#include "common/link/shared_port.h"
#include "common/os/file_system.h"
#include "common/os/listen_sockets.h"
#include "common/os/server_file_system.h"
#include "common/os/small_input.h"
#include "common/rpc/server.h"
#include "common/security/credentials.h"
#include "common/str_cat.h"
#include "common/util/address.h"
#include "common/util/worker_pool.h"
#include "common/version.h"
#include "common/wait.h"

namespace appendfs {
namespace {

constexpr Duration kShutdownTimeout = std::chrono::milliseconds(100);
// Sync threads per disk. A journal sync may have to wait behind their syncs: on a disk that does
// 400 writes/s, with 1,000 growing logs, the slowest append takes 0.6 s.
constexpr int kSyncThreads = 16;
// Threads that open each data directory; matches a disk's queue depth.
constexpr int kOpenThreads = 32;
constexpr Duration kSlowAppend = std::chrono::seconds(1);  // default of the slow-append setting
constexpr Duration kJoinTimeout = std::chrono::seconds(5);

// Reports startup progress to the master, because a server cannot register until it has scanned its
// replicas. A new server, which has no id yet, reports nothing. Copies of this object share the
// master client, which must outlive them. Only one call may run at a time.
class StartupReporter {
 public:
  StartupReporter(RegistryClient& master, FileSystem& fs,
                  const std::vector<std::string>& directories);
  // Sends one progress report. A failure is ignored, because the next report replaces this one.
  // Blocks for at most one heartbeat timeout.
  void operator()(uint64_t chunks_read, uint64_t chunks) const;

 private:
  RegistryClient* master_;
  // The stored identity. It has no server id if the data directories are new or unreadable.
  StoreIdentity identity_;
};

StartupReporter::StartupReporter(RegistryClient& master, FileSystem& fs,
                                 const std::vector<std::string>& directories)
    : master_(&master) {
  for (const std::string& directory : directories) {
    const std::string path = layout::IdentityPath(directory);
    const absl::StatusOr<std::string> content = ReadWholeFile(fs, path);
    if (!content.ok()) continue;
    const absl::StatusOr<IdentityFile> file = DecodeIdentity(*content, path);
    if (file.ok() && !identity_.server) identity_ = file->identity;
  }
}

void StartupReporter::operator()(uint64_t chunks_read, uint64_t chunks) const {
  if (!identity_.server) return;
  v1::HeartbeatRequest request;
  request.set_server_id(identity_.server.value());
  v1::StartProgress& progress = *request.mutable_starting();
  progress.set_cluster_uuid(identity_.cluster_uuid);
  progress.set_chunks_read(chunks_read);
  progress.set_chunks(chunks);
  if (!master_->Heartbeat(request).ok()) master_->TryNextMaster();
}

// Returns the policy with the given park-after. If an operator has chosen that time, it applies to
// all chunks, unless there is also a --park-slow-after.
ParkPolicy ParkPolicyOf(const ChunkserverOptions& options, Duration park_after, bool is_set) {
  const bool adapts = options.park_slow_after_is_set || !(is_set || options.park_after_is_set);
  return {park_after, adapts ? std::chrono::seconds(options.park_slow_after) : park_after};
}

// Returns a function that reads the join file, and returns its token if the file has changed.
std::function<std::optional<JoinToken>()> WatchJoinFile(FileSystem& files,
                                                        const std::string& path) {
  return [&files, path, last = ReadInputFile(files, path)]() mutable {
    const absl::StatusOr<std::string> text = ReadInputFile(files, path);
    if (std::exchange(last, text) == text) return std::optional<JoinToken>();
    absl::StatusOr<std::optional<JoinToken>> token = LoadJoinToken(files, path);
    LOG_IF(WARNING, !token.ok()) << path << ": " << token.status().message();
    return std::move(token).value_or(std::nullopt);
  };
}

}  // namespace

// The components of the chunkserver, in order of construction. Stop() shuts them down.
struct ChunkserverProcess::Components {
  explicit Components(std::unique_ptr<FileSystem> files) : fs(std::move(files)) {}
  ~Components() { Stop(); }

  absl::Status Start(const ChunkserverOptions& options,
                     absl::AnyInvocable<void(absl::Status) &&> on_fatal);
  void StartArchive();
  absl::Status Listen(const std::string& listen);
  std::shared_ptr<FrameLink::Owner> OnLink(LinkKind kind, const std::shared_ptr<FrameLink>& link);
  absl::Status LoadIdentity(const ChunkserverOptions& options);
  ServerSettings MakeRuntimeSettings(const ChunkserverOptions& options);
  absl::Status ServeHttp(const ChunkserverOptions& options);
  absl::Status IsReady() const;
  void Stop();

  const std::unique_ptr<FileSystem> fs;
  const SystemClock clock;
  std::shared_ptr<ServerMetrics> metrics;
  const std::shared_ptr<RpcMetrics> rpc_metrics = std::make_shared<RpcMetrics>();
  const std::shared_ptr<Credentials> credentials = std::make_shared<Credentials>();
  GrantKeyring grant_keys;
  ClusterJoiner joiner;
  std::unique_ptr<IdentityManager> identity;
  std::unique_ptr<ChunkStore> store;
  std::unique_ptr<GrantVerifier> grants;
  std::unique_ptr<Membership> membership;
  std::unique_ptr<PositionSaver> position_saver;
  // Only the heartbeat thread uses the scrub options once that thread has started.
  ScrubOptions scrub;
  EventQueue events;
  std::unique_ptr<Executor> background;    // runs reads on behalf of the store's thread
  std::unique_ptr<Executor> timers;        // runs the engine's ticks and reconnection timers
  std::shared_ptr<AdaptiveTicker> ticker;  // ticks the engine on `timers`
  std::unique_ptr<IoThreads> links;        // I/O threads for the links of the data path
  std::unique_ptr<LengthLeases> leases;
  std::unique_ptr<PeerStreams> peers;
  std::unique_ptr<Engine> engine;
  std::unique_ptr<ChunkReader> reader;
  std::unique_ptr<WordIndex> word_index;
  std::unique_ptr<WordIndexer> indexer;
  std::unique_ptr<LineSearcher> searcher;
  std::unique_ptr<Compressor> compressor;
  std::unique_ptr<FetchClient> fetcher;
  std::unique_ptr<LinkProber> prober;
  std::unique_ptr<RecallFetcher> recall_fetcher;
  std::unique_ptr<ReplicaReconciler> reconciler;
  std::unique_ptr<CommandHandler> command_handler;
  std::unique_ptr<WorkerPool> command_pool, copy_pool, verify_pool;
  std::unique_ptr<DiskReaders> readers;
  std::atomic<bool> stopping = false;  // cancels the requests to the bucket
  std::unique_ptr<PresignedClient> bucket;
  std::unique_ptr<ArchiveAccessClient> archive_access;
  std::unique_ptr<ColdReader> cold_reader;
  std::unique_ptr<TransferRunner> transfers;
  std::unique_ptr<ControlService> control_service;
  std::unique_ptr<grpc::Service> scrub_service, trace_service, transfer_service;
  std::unique_ptr<OwnersService> owners_service;
  std::unique_ptr<PresenceService> presence_service;
  std::unique_ptr<RpcServer> server;
  std::shared_ptr<SharedPort> port;
  std::string address;
  std::unique_ptr<LeaderClient> master;
  std::unique_ptr<LoadMeter> load_meter;
  std::unique_ptr<Heartbeat> heartbeat;
  std::unique_ptr<HttpServer> http;
};

// Loads this server's identity and creates the client for the masters. Must run before the server
// makes or accepts any connection.
absl::Status ChunkserverProcess::Components::LoadIdentity(const ChunkserverOptions& options) {
  const auto join = [this](const JoinToken& token) {
    return joiner.Join(token, HostSubjectName(), {v1::ROLE_SERVER, identity->cluster_uuid()},
                       kJoinTimeout);
  };
  identity = std::make_unique<IdentityManager>(
      IdentityStore(*fs, options.data_dirs, options.identity), credentials, grant_keys, join);
  identity->OnJoined([this] { heartbeat->RegisterAgain(); });
  if (options.join.starts_with('/')) identity->WatchInvitation(WatchJoinFile(*fs, options.join));
  APPENDFS_ASSIGN_OR_RETURN(std::optional<JoinToken> invitation, LoadJoinToken(*fs, options.join));
  APPENDFS_RETURN_IF_ERROR(identity->Load(std::move(invitation)));
  std::string masters = options.master.empty() ? identity->masters() : options.master;
  if (masters.empty()) masters = LoopbackAddress(kMasterPort);
  master = std::make_unique<LeaderClient>(absl::StrSplit(masters, ','),
                                          [this](const std::string& at, Duration timeout) {
                                            return MakeGrpcRegistryClient(at, timeout, credentials);
                                          });
  return absl::OkStatus();
}

absl::Status ChunkserverProcess::Components::Start(
    const ChunkserverOptions& options, absl::AnyInvocable<void(absl::Status) &&> on_fatal) {
  const Duration scrub_period = std::chrono::hours(24) * options.scrub_period;
  metrics = std::make_shared<ServerMetrics>(scrub_period);
  StoreOptions store_options;
  store_options.observer = metrics.get();
  scrub = {.enabled = true,
           .period = scrub_period,
           .bytes_per_second = uint64_t{options.scrub_rate} << 20};
  store_options.scrub = scrub;
  APPENDFS_RETURN_IF_ERROR(LoadIdentity(options));
  StartupProgress progress(clock, StartupReporter(*master, *fs, options.data_dirs));
  store_options.open_threads = kOpenThreads;
  store_options.sync_threads = kSyncThreads;
  store_options.opening = [&progress](const std::string& directory, uint64_t done, uint64_t total) {
    progress.Update(directory, done, total);
  };
  APPENDFS_ASSIGN_OR_RETURN(store, DiskSet::Open(*fs, clock, options.data_dirs, store_options));
  progress.Finish();
  metrics->SetStore(store.get());
  const StoreIdentity owner = store->identity();
  APPENDFS_RETURN_IF_ERROR(identity->BindToCluster(owner.cluster_uuid, owner.is_closed));
  grants = std::make_unique<GrantVerifier>(grant_keys, *store, clock, [this] { events.Wake(); });
  membership = std::make_unique<Membership>(owner.cluster_uuid, owner.server, owner.generation);
  position_saver = std::make_unique<PositionSaver>(*fs, *store, *membership, clock,
                                                   MakeThreadExecutor("position"));
  background = MakeThreadExecutor("background");
  timers = MakeThreadExecutor("timers");
  links = std::make_unique<IoThreads>("links", 1, credentials);
  leases = std::make_unique<LengthLeases>(clock);
  peers = std::make_unique<PeerStreams>(*membership, *links, *timers);
  EngineOptions engine_options;
  engine_options.parking =
      ParkPolicyOf(options, std::chrono::seconds(options.park_after), /*is_set=*/false);
  engine = std::make_unique<Engine>(*store, clock, *background, *peers, events, engine_options);
  engine->SetSelf(owner.server);
  peers->SetEngine(engine.get());
  store->Start(*engine);

  readers = std::make_unique<DiskReaders>(*store, clock);
  reader = std::make_unique<ChunkReader>(*engine, *store, readers.get());
  word_index = std::make_unique<WordIndex>(*fs, *store, clock);
  indexer = std::make_unique<WordIndexer>(*word_index, clock);
  searcher = std::make_unique<LineSearcher>(
      *reader, *store, LineSearcher::Background{*word_index, *indexer, *timers});
  compressor = std::make_unique<Compressor>(*store, clock);
  metrics->SetActivityCallback([this] {
    const ForwardingCounters forwarding = engine->forwarding_counters();
    return ServerMetrics::Activity{forwarding.forwarded_bytes, forwarding.resent_bytes,
                                   compressor->backlog_bytes(), searcher->excluded_chunks(),
                                   searcher->unindexed_chunks()};
  });
  fetcher = std::make_unique<FetchClient>(*membership, *links, *timers, clock);
  recall_fetcher = std::make_unique<RecallFetcher>(*fetcher);
  reconciler = std::make_unique<ReplicaReconciler>(*engine, *store, *recall_fetcher);
  command_handler = std::make_unique<CommandHandler>(*engine, *store, *reconciler, *membership);
  command_handler->SetNewLeaderCallback([this](const v1::GreetRequest& announcement) {
    master->Follow(announcement.master(),
                   {announcement.masters().begin(), announcement.masters().end()});
    events.Wake();
  });
  command_pool = std::make_unique<WorkerPool>("commands", 2);
  copy_pool = std::make_unique<WorkerPool>("copies", 2);
  verify_pool = std::make_unique<WorkerPool>("verifiers", 2);
  control_service = std::make_unique<ControlService>(*command_handler, *command_pool, *copy_pool);
  scrub_service = MakeScrubService(*store, *membership, clock, *verify_pool);
  owners_service = std::make_unique<OwnersService>(*engine, *command_pool);
  presence_service = std::make_unique<PresenceService>(*command_handler);
  trace_service = MakeTraceService(engine->trace(), *membership);
  StartArchive();
  APPENDFS_ASSIGN_OR_RETURN(
      server, RpcServer::StartPortless(
                  {control_service.get(), scrub_service.get(), owners_service.get(),
                   presence_service.get(), trace_service.get(), transfer_service.get()},
                  rpc_metrics.get(), nullptr, credentials));
  APPENDFS_RETURN_IF_ERROR(Listen(options.listen));
  address = options.advertise.empty() ? AdvertisedAddress(options.listen, port->port())
                                      : options.advertise;
  ticker = engine->StartTicks(*timers);
  heartbeat = std::make_unique<Heartbeat>(*engine, *store, *membership, events, *master, clock,
                                          address, std::move(on_fatal));
  load_meter = std::make_unique<LoadMeter>(clock, metrics->counters(), options.data_dirs);
  heartbeat->SetLoadCallback([this] { return load_meter->Measure(); });
  prober = std::make_unique<LinkProber>(*links, *timers, clock);
  heartbeat->SetProbe([this](const std::string& peer, Duration timeout, auto done) {
    prober->Probe(peer, membership->self().cluster_uuid, timeout, std::move(done));
  });
  heartbeat->SetDomain(options.domain);
  heartbeat->SetIdentity(*identity);
  heartbeat->SetSettings(MakeRuntimeSettings(options));
  heartbeat->SetCompressionCallbacks(
      [this] { return compressor->Candidates(); },
      [this](auto handles, auto levels) { compressor->Advise(handles, levels); });
  heartbeat->SetArchiveCallback([this](bool has_data) { cold_reader->SetEnabled(has_data); });
  heartbeat->Start();
  return ServeHttp(options);
}

void ChunkserverProcess::Components::StartArchive() {
  bucket = std::make_unique<PresignedClient>(
      [this] { return MakeCurlTransport("", [this] { return stopping.load(); }); }, clock);
  archive_access = MakeGrpcAccessClient([this] { return master->current(); }, credentials);
  cold_reader = std::make_unique<ColdReader>(
      ColdReader::Dependencies{*archive_access, *bucket, *membership, *searcher, *timers, clock});
  transfers = std::make_unique<TransferRunner>(
      TransferRunner::Dependencies{*archive_access, *bucket, *membership, *store, *reader,
                                   *command_handler, *recall_fetcher, clock});
  transfer_service = MakeTransferService(*transfers);
}

// Returns the settings that operators can change at run time, with the command-line options as
// initial values.
ServerSettings ChunkserverProcess::Components::MakeRuntimeSettings(
    const ChunkserverOptions& options) {
  using std::chrono::milliseconds;
  const auto ms = [](Duration duration) {
    return static_cast<uint64_t>(std::chrono::duration_cast<milliseconds>(duration).count());
  };
  using Unit = ServerSettings::Unit;
  ServerSettings settings;
  settings.Add("archive-cache", Unit::kBytes, ColdChunkCache::kDefaultBytes,
               [this](uint64_t bytes) { cold_reader->SetCacheBytes(bytes); });
  settings.Add("archive-rate", Unit::kBytesPerSecond, TransferRunner::kDefaultBytesPerSecond,
               [this](uint64_t rate) { transfers->SetRate(rate); });
  settings.Add("log-level", Unit::kNone, static_cast<uint64_t>(LogLevel()),
               [](uint64_t level) { SetLogLevel(static_cast<int>(level)); });
  settings.AddWithOrigin("park-after", Unit::kMilliseconds,
                         ms(std::chrono::seconds(options.park_after)),
                         [this, options](uint64_t idle, bool is_set) {
                           engine->SetParkPolicy(ParkPolicyOf(options, milliseconds(idle), is_set));
                         });
  settings.Add("scrub-period", Unit::kMilliseconds, ms(scrub.period), [this](uint64_t period) {
    scrub.period = milliseconds(period);
    store->SetScrubRate(scrub.period, scrub.bytes_per_second);
    metrics->SetScrubPeriod(scrub.period);
  });
  settings.Add("scrub-rate", Unit::kBytesPerSecond, scrub.bytes_per_second, [this](uint64_t rate) {
    scrub.bytes_per_second = rate;
    store->SetScrubRate(scrub.period, scrub.bytes_per_second);
  });
  engine->trace().SetSlowThreshold(kSlowAppend);
  settings.Add("slow-append", Unit::kMilliseconds, ms(kSlowAppend),
               [this](uint64_t slow) { engine->trace().SetSlowThreshold(milliseconds(slow)); });
  return settings;
}

absl::Status ChunkserverProcess::Components::ServeHttp(const ChunkserverOptions& options) {
  HttpServer::Options http_options{
      ProgramVersion(), [this] { return IsReady(); }, {metrics, rpc_metrics}};
  http_options.allowed_hosts = {options.listen, options.advertise, options.http};
  const std::string host = options.listen.substr(0, options.listen.rfind(':'));
  APPENDFS_ASSIGN_OR_RETURN(http, HttpServer::Start(options.http, StrCat(host, ":", port->port()),
                                                    std::move(http_options)));
  return absl::OkStatus();
}

absl::Status ChunkserverProcess::Components::IsReady() const {
  if (membership->self().registration == 0)
    return MakeError(v1::NOT_READY, "the master has not registered this server yet");
  std::string failed;
  for (const DiskState& disk : store->disks()) {
    if (disk.failure.empty()) return absl::OkStatus();
    failed += StrCat(failed.empty() ? "" : "; ", disk.failure);
  }
  return MakeError(v1::NOT_READY, StrCat("no usable disk: ", failed));
}

absl::Status ChunkserverProcess::Components::Listen(const std::string& listen) {
  auto on_link = [this](LinkKind kind, const std::shared_ptr<FrameLink>& link) {
    return OnLink(kind, link);
  };
  auto on_other = [this](int descriptor, bool is_tls) {
    server->Adopt(descriptor,
                  is_tls ? RpcServer::TransportKind::kTls : RpcServer::TransportKind::kPlaintext);
  };
  APPENDFS_ASSIGN_OR_RETURN(port, SharedPort::Listen(*links, listen, on_link, on_other));
  return absl::OkStatus();
}

std::shared_ptr<FrameLink::Owner> ChunkserverProcess::Components::OnLink(
    LinkKind kind, const std::shared_ptr<FrameLink>& link) {
  switch (kind) {
    case LinkKind::kAppend:
      return std::make_shared<AppendStreamServer>(
          link,
          AppendStreamServer::Server{*engine, *membership, *grants, *leases, *metrics, clock});
    case LinkKind::kReplicate:
      return std::make_shared<PeerStreamServer>(link, *engine, *membership);
    case LinkKind::kCalls:
      return std::make_shared<CallStream>(
          link, CallStream::Server{*reader, *searcher, *membership, *grants, *readers, *leases,
                                   cold_reader.get()});
    case LinkKind::kCommands:
      return std::make_shared<CommandStream>(
          link, CommandStream::Server{*command_handler, *membership, *copy_pool});
    case LinkKind::kMaster:
    case LinkKind::kLeader:
    case LinkKind::kConsensus:
    case LinkKind::kJoin: break;
  }
  return nullptr;
}

// The store's threads call the engine until the store is destroyed, and the engine posts to
// `background`, so the engine and `background` are destroyed last.
void ChunkserverProcess::Components::Stop() {
  http.reset();
  if (metrics) metrics->SetStore(nullptr);
  if (heartbeat) heartbeat->Stop();
  if (prober) prober->Stop();
  compressor.reset();
  identity.reset();  // stops the identity manager's background work
  if (engine) engine->StopAppends();
  if (port) port->Close();
  if (fetcher) fetcher->Stop();  // commands wait for fetches, and gRPC waits for commands
  stopping = true;
  if (cold_reader) cold_reader->Stop();
  if (transfers) transfers->Stop();
  if (server) server->Shutdown(kShutdownTimeout);
  if (command_pool) command_pool->Stop();
  if (copy_pool) copy_pool->Stop();
  if (readers) readers->Stop();
  if (verify_pool) verify_pool->Stop();
  if (peers) peers->Stop();
  if (links) links->Stop();
  if (searcher) searcher->Stop();  // the engine may still confirm the lengths for a sift
  indexer.reset();
  if (leases) leases->Stop();
  if (ticker) ticker->Stop();
  timers.reset();
  if (background) {  // finish reads that were queued before appends stopped
    Latch last;
    background->Post([&last] { last.Count(); });
    last.Wait();
  }
  if (position_saver) position_saver->Stop();
  position_saver.reset();
  store.reset();
  background.reset();
}

ChunkserverProcess::ChunkserverProcess(std::unique_ptr<Components> components)
    : components_(std::move(components)) {}

absl::StatusOr<std::unique_ptr<ChunkserverProcess>> ChunkserverProcess::Start(
    const ChunkserverOptions& options, absl::AnyInvocable<void(absl::Status) &&> on_fatal) {
  auto components = std::make_unique<Components>(MakeServerFileSystem());
  APPENDFS_RETURN_IF_ERROR(components->Start(options, std::move(on_fatal)));
  return std::unique_ptr<ChunkserverProcess>(new ChunkserverProcess(std::move(components)));
}

ChunkserverProcess::~ChunkserverProcess() = default;

const std::string& ChunkserverProcess::address() const { return components_->address; }

}  // namespace appendfs
