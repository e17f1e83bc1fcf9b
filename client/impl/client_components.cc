#include "client/impl/client_components.h"

#include <glog/logging.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <functional>
#include <random>
#include <set>
#include <utility>

#include "client/local_host.h"
#include "common/escape.h"
#include "common/interruption.h"
#include "common/log_chain.h"
#include "common/os/available_memory.h"
#include "common/planted.h"
#include "common/str_cat.h"
#include "common/util/address.h"

namespace appendfs {
namespace {

constexpr Duration kIdleBlocks = std::chrono::seconds(3);
constexpr Duration kIdleCache = std::chrono::minutes(5);
// How often to check available memory while the read cache has grown beyond its configured size.
// The cache takes a quarter at most, so it does not hold up a process that allocates all the rest
// within this interval.
constexpr Duration kMemoryCheckInterval = std::chrono::milliseconds(250);
// An append moves to the spool if the cluster has not acknowledged it within this time.
constexpr Duration kSpoolAfter = std::chrono::seconds(1);
// The size of the kernel's first read of a file.
constexpr uint64_t kSmallFile = 128 << 10;

// Returns the size limit of the read cache. The bytes already in the cache count as available
// memory.
uint64_t CacheLimit(const ClientOptions& options, uint64_t cached_bytes) {
  if (!options.cache_grows) return options.cache_bytes;
  return std::max(options.cache_bytes, (cached_bytes + AvailableMemory()) / 4);
}

AppenderOptions ToAppenderOptions(const ClientOptions& options, uint64_t chunk_bytes) {
  AppenderOptions result;
  result.timeout = options.timeout;
  result.batch_bytes = options.batch_bytes;
  if (chunk_bytes > 0) result.batch_bytes = std::min(result.batch_bytes, chunk_bytes);
  result.chunk_bytes = chunk_bytes;
  result.message_interval = options.message_interval;
  return result;
}

std::string DefaultDescription() {
  return StrCat(program_invocation_short_name, " (pid ", getpid(), ") on ", ThisHostName());
}

// Returns a number that identifies this process in the cluster: the id of its session or, if it has
// none yet, a random number above all session ids.
uint64_t ProcessIdentifier(const Session& session) {
  if (const ClientId id = session.id()) return id.value();
  std::random_device random;
  return uint64_t{1} << 63 | uint64_t{random()} << 32 | random();
}

absl::Status ExplainConnectError(const ClientOptions& options, const absl::Status& error) {
  if (HasReason(error, v1::WRONG_CLUSTER) && !options.spool_directory.empty())
    return MakeError(
        v1::WRONG_CLUSTER,
        StrCat(error.message(),
               ", and use a separate spool directory for each cluster (option spool=DIR, now ",
               options.spool_directory, ")"));
  if (!IsTransient(error) || HasReason(error, v1::NOT_LEADER)) return error;
  return MakeError(v1::UNREACHABLE,
                   StrCat("no answer from the master at ", options.master, " (",
                          FromAbsl(error.message()), "): is appendfs-master running there?"));
}

}  // namespace

absl::StatusOr<std::unique_ptr<ClientComponents>> ClientComponents::Connect(
    ClientOptions options, const std::optional<ClusterFacts>& known, RestartJournal* journal) {
  APPENDFS_ASSIGN_OR_RETURN(options.master, ParseAddresses(options.master, kMasterPort));
  if (options.description.empty()) options.description = DefaultDescription();
  static const SystemClock clock;
  std::unique_ptr<Executor> timers = MakeThreadExecutor("afs-timers");
  std::unique_ptr<MetaCache> meta_cache =
      options.keep_names ? std::make_unique<MetaCache>() : nullptr;
  APPENDFS_ASSIGN_OR_RETURN(std::unique_ptr<ClientIdentity> identity,
                            ClientIdentity::Begin(options.master, options.identity));
  const bool is_successor = journal != nullptr && journal->restarts > 0;
  APPENDFS_ASSIGN_OR_RETURN(auto locator, ClusterLocator::Locate(options, is_successor, *identity));
  std::unique_ptr<MasterClient> master =
      MasterClient::Create(options.master, *timers, clock, identity.get());
  if (meta_cache) master->Watch(*meta_cache);
  const bool may_defer =
      known && (options.cluster_uuid.empty() || options.cluster_uuid == known->uuid);
  const Session::Options session_options{options.cluster_uuid, options.description, journal,
                                         options.keep_removed};
  const auto open = [&] {
    return Session::Open(*master, clock, session_options,
                         clock.Monotonic() + options.connect_timeout);
  };
  // Programs are blocked while a successor starts, so it must not wait for a master.
  absl::StatusOr<std::unique_ptr<Session>> session =
      may_defer && is_successor && !journal->records.Get({RecordKind::kSession})
          ? MakeError(v1::UNREACHABLE, "the previous daemon had not connected yet")
          : open();
  APPENDFS_ASSIGN_OR_RETURN(const bool has_loaded, identity->LoadAfterRefusal(session.status()));
  if (has_loaded) {
    master->Reconnect();
    session = open();
  }
  const bool is_outage = IsTransient(session.status()) || NeedsNewJoin(session.status());
  if (may_defer && is_outage) {
    LOG(WARNING) << "starting without the cluster, and connecting in the background: "
                 << session.status().message();
    session = Session::Defer(*master, clock, session_options, *known);
  }
  if (!session.ok()) return identity->WithIdentity(ExplainConnectError(options, session.status()));
  const bool has_reached_leader = !is_successor && !(*session)->is_deferred();
  if (!has_reached_leader) {
    const absl::Status loaded = identity->ExpectCluster((*session)->cluster_uuid());
    LOG_IF(WARNING, !loaded.ok()) << loaded.message();
  }
  std::unique_ptr<ClientSpool> spool;
  if (!options.spool_directory.empty()) {
    identity->cluster()->WaitForCluster();
    APPENDFS_ASSIGN_OR_RETURN(
        spool,
        ClientSpool::Open(
            *master, clock,
            {options.spool_directory, options.spool_bytes, (*session)->cluster_uuid(),
             options.description, ClientId(ProcessIdentifier(**session)), (*session)->is_deferred(),
             may_defer, is_successor, options.spool_descriptor, (*session)->root()},
            clock.Monotonic() + options.connect_timeout));
    if (has_reached_leader) locator->SaveMasters();
  }
  auto components = std::make_unique<ClientComponents>(
      std::move(options), std::move(timers), MakeThreadExecutor("afs-background"),
      std::move(meta_cache), std::move(master), *std::move(session), std::move(identity),
      std::move(spool), journal);
  if (components->spool_) components->KeepMastersSaved(std::move(locator));
  return components;
}

void ClientComponents::KeepMastersSaved(std::unique_ptr<ClusterLocator> locator) {
  locator_ = std::move(locator);
  identity_->cluster()->OnMasters(
      [this] { background_->Post([this] { locator_->SaveMasters(); }); });
}

ClientComponents::ClientComponents(ClientOptions options, std::unique_ptr<Executor> timers,
                                   std::unique_ptr<Executor> background,
                                   std::unique_ptr<MetaCache> meta_cache,
                                   std::unique_ptr<MasterClient> master,
                                   std::unique_ptr<Session> session,
                                   std::unique_ptr<ClientIdentity> identity,
                                   std::unique_ptr<ClientSpool> spool, RestartJournal* journal)
    : options_(std::move(options)),
      journal_(journal),
      queue_budget_(options_.queue_bytes),
      readahead_budget_(8 * options_.readahead_bytes),
      cache_(CacheLimit(options_, 0)),
      spool_(std::move(spool)),
      guards_(journal == nullptr ? nullptr : &journal->records),
      sequences_(FirstSequence()),
      timers_(std::move(timers)),
      background_(std::move(background)),
      meta_cache_(std::move(meta_cache)),
      identity_(std::move(identity)),
      master_(std::move(master)),
      session_(std::move(session)) {
  auto lock_client = LockClient::Create(options_.master.substr(0, options_.master.find(',')),
                                        clock_, identity_->credentials(), session_->cluster_uuid());
  master_->Follow([this, &client = *lock_client](const std::string& address, uint64_t incarnation) {
    client.Follow(address);
    session_->OnLeader(incarnation);
  });
  locks_ = std::make_unique<MasterLocks>(
      std::move(lock_client), *session_, clock_, *timers_, options_.timeout,
      MasterLocks::Appends{guards_, std::bind_front(&ClientComponents::AfterDelivery, this)},
      journal_ == nullptr ? nullptr : &journal_->locks);
  links_ = std::make_unique<IoThreads>("links", /*threads=*/1, identity_->credentials());
  const uint64_t origin = ProcessIdentifier(*session_);
  prober_ = std::make_unique<LinkProber>(*links_, *timers_, clock_);
  unreachable_ = std::make_unique<UnreachableServers>(
      *timers_, clock_,
      [this](const std::string& address, Duration timeout, UnreachableServers::Done done) {
        prober_->Probe(address, session_->cluster_uuid(), timeout, std::move(done));
      },
      [this](const std::string& address, bool responds, UnreachableServers::Done done) {
        v1::ReportLinkRequest report;
        report.set_client_id(session_->id().value());
        report.set_address(address);
        report.set_responds(responds);
        master_->ReportLink(report, std::move(done));
      });
  const auto on_silent = [this](const std::string& address) { unreachable_->Suspect(address); };
  chunks_ = ChunkClient::Create(session_->cluster_uuid(), *links_, *timers_, clock_,
                                /*watch=*/meta_cache_ != nullptr, origin, on_silent);
  streams_ = AppendStreams::Create(session_->cluster_uuid(), *links_, *timers_, clock_, origin,
                                   [this](const std::string& address, const LengthChange& change) {
                                     chunks_->OnAppended(address, change);
                                   });
  replicas_ =
      std::make_unique<ReplicaReader>(*chunks_, clock_, *timers_, IsThisHost, origin,
                                      [this](ChunkHandle handle, ServerId server, Reason reason) {
                                        v1::ReportReplicaRequest report;
                                        report.set_client_id(session_->id().value());
                                        report.set_handle(handle.value());
                                        report.set_server_id(server.value());
                                        report.set_reason(reason);
                                        master_->ReportReplica(report);
                                      });
  statuses_ = std::make_unique<StatusResolver>(
      *chunks_, clock_,
      [this](InodeId inode, Duration deadline) { return GetEntry(inode, deadline); },
      [this](InodeId inode) -> std::shared_ptr<KnownSize> {
        std::shared_ptr<FileState> state = files_->Find(inode);
        return state == nullptr ? nullptr : state->known;
      },
      [this](InodeId inode) {
        const MetaCache* meta_cache = CacheIfValid();
        return meta_cache == nullptr ? std::nullopt : meta_cache->FindEntry(inode);
      });
  AppenderOptions appending = ToAppenderOptions(options_, session_->chunk_bytes());
  if (has_spool()) appending.spool_after = std::min<Duration>(kSpoolAfter, appending.timeout / 2);
  appenders_.reset(new Appender::Shared{clock_, *timers_, *master_, *streams_, *session_,
                                        sequences_, queue_budget_, appending, nullptr});
  appenders_->on_silent_server = on_silent;
  appenders_->guards = &guards_;
  appenders_->on_lock_lost = [this](InodeId inode) { locks_->OnGuardRefused(inode); };
  // Invalidations are forwarded in order, so this empty one completes after the master's
  // invalidation of the file's old size.
  if (meta_cache_)
    appenders_->after_invalidations = [this](absl::AnyInvocable<void() &&> then) {
      meta_cache_->OnChanged({}, std::move(then));
    };
  readers_.reset(new Reader::Shared{clock_, *this, *chunks_, *replicas_, readahead_budget_, cache_,
                                    options_.readahead_bytes});
  files_ = std::make_unique<OpenFiles>(MakeHooks(), *background_);
  log_locks_ = std::make_unique<LogLocks>(*locks_, *files_);
  handles_.reset(
      new FileImpl::Shared{clock_, *files_, *statuses_, options_.timeout, appending.batch_bytes,
                           [this](InodeId log) { return GetCurrentEntry(log, Deadline()); }});
  if (journal_ != nullptr) {
    appenders_->journal = &journal_->queue;
    journal_->queue.Recover();
  }
  if (has_spool()) BeginSpool();
  // Restore before the first KeepAlive, which may have to reclaim the files and locks.
  if (journal_ != nullptr) Restore();
  locks_->Restore();
  session_->Start(*this);
  identity_->Start([this] {
    master_->Reconnect();
    {
      absl::MutexLock lock(&invalidations_mutex_);
      if (invalidations_) invalidations_->Reconnect();
    }
    session_->KeepAliveSoon();
  });
  CheckIdleFilesLater(*background_);
  if (options_.cache_grows) FitCacheLater(*background_);
}

// The order ensures that no component calls one that is already destroyed: first stop incoming
// calls, then callbacks, then destroy the components. OpenFiles stops before the queues fail,
// because a file with an abandoned close is released as soon as its queue is empty. The append
// streams stay alive, with closed links, for late OpenTail responses.
ClientComponents::~ClientComponents() {
  // Records that only pass through the spool must not have to wait for the next client.
  for (const auto& appender : registry_.All())
    if (appender->spooled_bytes() > 0) appender->AwaitDelivery().IgnoreError();
  identity_->cluster()->OnMasters(nullptr);
  identity_->Stop();
  session_->Close();
  if (has_spool()) spool_->StopKeepingAlive();
  const std::vector<std::shared_ptr<FileState>> open = files_->States();
  files_->Stop();
  background_.reset();
  if (has_spool()) CloseSpool();
  for (const auto& state : open)
    state->appender->Fail(MakeError(v1::SHUTTING_DOWN, "the client was closed"));
  invalidations_.reset();
  master_->Stop();
  replicas_->OnClosing();
  chunks_->Stop();
  prober_->Stop();
  links_->Stop();
  locks_->Stop();
  timers_.reset();
  chunks_.reset();
  master_.reset();
}

std::shared_ptr<ChangeWatcher> ClientComponents::WatchChanges() {
  absl::MutexLock lock(&invalidations_mutex_);
  if (!invalidations_)
    invalidations_ = std::make_unique<InvalidationLink>(
        MasterClient::Create(options_.master, *timers_, clock_, identity_.get()), *session_,
        *chunks_, clock_);
  return invalidations_->MakeWatcher();
}

Sequence ClientComponents::FirstSequence() const {
  if (has_spool()) return spool_->first_sequence();
  return Sequence(journal_ == nullptr ? 1 : journal_->first_unused_number());
}

void ClientComponents::Restore() {
  SharedRecords& records = journal_->records;
  const std::vector<InodeId> queued = journal_->queue.QueuedFiles();
  const std::set<InodeId> queued_logs(queued.begin(), queued.end());
  // A queue needs an open file of its log, which keeps the log registered until it is empty.
  std::set<InodeId> in_use, without_file = queued_logs;
  for (const SharedRecords::Record& file : records.List(RecordKind::kOpenFile)) {
    const InodeId log(file.number(2) != 0 ? file.number(2) : file.key.id);
    if (!queued_logs.contains(log) || file.number(4) != 0) continue;
    in_use.emplace(file.key.id);
    without_file.erase(log);
  }
  in_use.merge(without_file);
  for (const SharedRecords::Record& handle : records.List(RecordKind::kFileHandle)) {
    const InodeId file(FileOfHandle(handle));
    const auto outcome = records.Get({RecordKind::kPathOutcome, file.value()});
    in_use.insert(outcome && outcome->number(0) != 0 ? InodeId(outcome->number(0)) : file);
  }

  std::set<InodeId> restored_logs;
  for (const InodeId inode : in_use) {
    if (IsProvisional(inode)) continue;  // OfflineNamespace restores these
    const std::shared_ptr<FileState> state = RestoreState(inode);
    restored_files_.push_back(files_->Adopt(state));
    if (!state->is_rotated && restored_logs.insert(state->log).second) state->appender->Restore();
  }
  for (const SharedRecords::Record& file : records.List(RecordKind::kOpenFile))
    files_->EndUnknown(InodeId(file.key.id));
}

std::shared_ptr<FileState> ClientComponents::RestoreState(InodeId inode) {
  const SharedRecords::Record saved = journal_->records.Get({RecordKind::kOpenFile, inode.value()})
                                          .value_or(SharedRecords::Record());
  auto state = std::make_shared<FileState>();
  state->inode = inode;
  if (saved.number(0) != 0) state->final_size = saved.number(1);
  state->log = saved.number(2) != 0 ? InodeId(saved.number(2)) : inode;
  state->log_offset = saved.number(3);
  state->is_rotated = saved.number(4) != 0;
  AddParts(*state, /*plan=*/nullptr);
  // This process has not looked the file up, and operators find a backlog by its path.
  if (!saved.bytes.empty()) registry_.Add(state->log, state->appender, saved.bytes);
  return state;
}

void ClientComponents::AfterDelivery(InodeId log, absl::AnyInvocable<void() &&> done) {
  struct Join {
    std::atomic<int> left = 1;
    absl::AnyInvocable<void() &&> then;
  };
  const auto join = std::make_shared<Join>();
  join->then = std::move(done);
  const auto arrive = [join] {
    if (--join->left == 0) std::exchange(join->then, nullptr)();
  };
  const std::shared_ptr<Appender> own = registry_.Find(log);
  // A lock may stand for other files, whose lines must not wait for the interval.
  if (options_.message_interval.count() > 0)
    for (const std::shared_ptr<Appender>& other : registry_.All())
      if (other != own && other->queued_bytes() > 0) other->Flush([] {});
  if (has_spool() && !spool_->spool().empty()) {
    for (const std::shared_ptr<Appender>& other : registry_.All()) {
      if (other == own || other->spooled_bytes() == 0) continue;
      ++join->left;
      other->SyncWithin(appenders_->options.spool_after,
                        [arrive](const std::optional<absl::Status>&) { arrive(); });
    }
  }
  own ? own->AfterDelivery(arrive) : arrive();
}

absl::Status ClientComponents::AwaitPassingRecords() {
  if (!has_spool() || spool_->spool().empty()) return absl::OkStatus();
  const auto delivered = std::make_shared<PendingAnswer<bool>>();
  AfterDelivery(InodeId(), [delivered] { delivered->Set(true); });
  return delivered->Take().status();
}

// Starts delivering what an earlier client left in the spool, whether or not those files are
// opened.
void ClientComponents::BeginSpool() {
  appenders_->spool = &spool_->spool();
  appenders_->spool_session = &spool_->session();
  appenders_->verifier = &spool_->verifier();
  appenders_->spill_all = [this] { registry_.SpillLongQueues(); };
  appenders_->on_spool_expired = [this] { spool_->OnExpired(); };
  if (meta_cache_) appenders_->is_known_live = [this](InodeId log) { return IsKnownLive(log); };
  spool_->spool().Begin({.make_file =
                             [this](const RecoveredSpoolFile& left) {
                               // A keeper's memory has the guards of its later daemons.
                               if (left.lock_session && (!journal_ || journal_->restarts == 0))
                                 guards_.Add(left.inode, left.lock_session);
                               auto appender =
                                   FindOrMakeAppender(left.inode, left.inode, /*plan=*/nullptr);
                               appender->BeginSpooled(left.newest, left.bytes);
                               return appender;
                             },
                         .release = [this](uint64_t bytes) { queue_budget_.Release(bytes); },
                         .path_of = [this](InodeId inode) { return registry_.PathOf(inode); }});
  spool_->KeepAlive(*background_, [this](ClientId client) {
    sequences_.SkipTo(spool_->first_sequence());
    for (const auto& appender : registry_.All()) appender->OnSession(client);
  });
}

// Leaves all unacknowledged appends in the spool for the next client.
void ClientComponents::CloseSpool() {
  for (const auto& appender : registry_.All()) appender->Spill();
  spool_->Close();
}

std::shared_ptr<Appender> ClientComponents::FindOrMakeAppender(InodeId log, InodeId inode,
                                                               const v1::FilePlan* plan) {
  if (std::shared_ptr<Appender> existing = registry_.Find(log)) return existing;
  auto appender = std::make_shared<Appender>(log, *appenders_, plan);
  registry_.Add(log, appender, has_spool() ? paths_.PathOf(inode, session_->root()) : "");
  return appender;
}

std::shared_ptr<Appender> ClientComponents::ProvisionalAppender(InodeId inode, std::string path) {
  std::shared_ptr<Appender> appender = registry_.Find(inode);
  if (appender == nullptr) {
    appender = std::make_shared<Appender>(inode, *appenders_);
    appender->BeginSpooled(Sequence(), 0);
  }
  registry_.Add(inode, appender, std::move(path));
  return appender;
}

absl::StatusOr<v1::FilePlan> ClientComponents::OpenWithNextFiles(v1::OpenRequest request) {
  std::vector<InodeId> next = open_ahead_.FilesAfter(InodeId(request.inode()));
  // The master opens only one file in each request of a guest.
  if (next.empty() || session_->is_guest()) return session_->Call(std::move(request), Deadline());
  files_->BeginOpeningAhead(next);
  for (const InodeId inode : next) {
    request.add_ahead(inode.value());
    PrefetchIfSmall(inode);
  }
  absl::StatusOr<v1::FilePlan> plan = session_->Call(std::move(request), Deadline());
  files_->EndOpeningAhead(next, plan.ok() ? *plan : v1::FilePlan::default_instance());
  if (plan.ok()) plan->clear_ahead();
  absl::MutexLock lock(&opening_mutex_);
  for (const InodeId inode : next) opening_.erase(inode);
  return plan;
}

OpenFiles::Hooks ClientComponents::MakeHooks() {
  OpenFiles::Hooks hooks;
  hooks.open = [this](InodeId inode, uint32_t last_chunks) {
    v1::OpenRequest request;
    request.set_sender_id(appenders_->sender().value());
    request.set_inode(inode.value());
    request.mutable_page()->set_at_end(true);
    request.mutable_page()->set_limit(last_chunks);
    absl::StatusOr<v1::FilePlan> plan = last_chunks == OpenFiles::kChunksToRead
                                            ? OpenWithNextFiles(std::move(request))
                                            : session_->Call(std::move(request), Deadline());
    ForgetIfGone(inode, plan.status());
    // The caller repeats its lookup, and may be faster than the invalidation.
    if (meta_cache_ && plan.ok() && plan->attributes().rotated())
      if (const auto cached = meta_cache_->FindEntry(inode);
          cached && !cached->attributes().rotated())
        meta_cache_->OnLocalChange({inode});
    return plan;
  };
  hooks.release = [this](const std::vector<InodeId>& inodes) {
    v1::ReleaseRequest request;
    request.set_client_id(session_->id().value());
    for (InodeId inode : inodes) request.add_inodes(inode.value());
    // No retry under a new session is needed, because an expired session has no open files.
    const Duration now = clock_.Monotonic();
    const absl::StatusOr<v1::ReleaseResponse> response =
        master_->Call(request, now + std::chrono::seconds(2));
    if (response.ok()) OnRemovedLogs(response->removed(), now);
    absl::Status released = response.status();
    if (journal_ != nullptr && !IsTransient(released))
      for (InodeId inode : inodes) journal_->records.Erase({RecordKind::kOpenFile, inode.value()});
    return released;
  };
  hooks.report_access = [this](const std::vector<InodeId>& read_only,
                               const std::vector<InodeId>& appendable) {
    v1::ReleaseRequest request;
    request.set_client_id(session_->id().value());
    for (const InodeId inode : read_only) request.add_read_only(inode.value());
    for (const InodeId inode : appendable) request.add_appendable(inode.value());
    return master_->Call(request, clock_.Monotonic() + std::chrono::seconds(1)).status();
  };
  hooks.make_state = [this](InodeId inode, const v1::FilePlan* plan) {
    std::shared_ptr<FileState> state = MakeState(inode, plan);
    if (journal_ == nullptr) return state;
    journal_->records.Put({RecordKind::kOpenFile, inode.value()},
                          {uint64_t{state->final_size.has_value()}, state->final_size.value_or(0),
                           state->log.value(), state->log_offset, uint64_t{state->is_rotated}},
                          state->is_rotated ? "" : registry_.PathOf(state->log));
    return state;
  };
  hooks.when_idle = [this](FileState& state, absl::AnyInvocable<void() &&> done) {
    if (state.made_here.exchange(false)) append_predictor_.OnFile(state.appender->was_used());
    state.appender->Flush(std::move(done));
  };
  hooks.make_file = [this](std::shared_ptr<FileState> state) {
    return std::make_shared<FileImpl>(std::move(state), *handles_);
  };
  return hooks;
}

ClientComponents::PrefetchedHead ClientComponents::MakeReader(InodeId inode) {
  auto known = std::make_shared<KnownSize>();
  return {known, std::make_shared<Reader>(inode, *readers_, known)};
}

std::shared_ptr<FileState> ClientComponents::MakeState(InodeId inode, const v1::FilePlan* plan) {
  auto state = std::make_shared<FileState>();
  state->inode = state->log = inode;
  state->made_here = plan == nullptr;
  if (plan != nullptr && plan->attributes().log_id() != 0) {
    state->log = LogIdOf(plan->attributes());
    state->log_offset = plan->attributes().log_offset();
    state->is_rotated = plan->attributes().rotated();
  }
  if (plan != nullptr && plan->is_final()) {
    const auto& chunks = plan->chunks();
    state->final_size =
        chunks.empty() ? 0 : chunks.rbegin()->base_offset() + chunks.rbegin()->length();
  }
  AddParts(*state, plan);
  return state;
}

void ClientComponents::AddParts(FileState& state, const v1::FilePlan* plan) {
  PrefetchedHead head;
  {
    absl::MutexLock lock(&opening_mutex_);
    if (auto begun = opening_.extract(state.inode); !begun.empty()) head = begun.mapped();
  }
  if (head.reader == nullptr) head = MakeReader(state.inode);
  if (plan != nullptr) head.reader->SetPlan(*plan);
  state.reader = head.reader;
  state.known = head.known;
  if (state.final_size) state.known->Raise(*state.final_size);
  if (state.is_rotated) {
    v1::FilePlan rotated;
    rotated.mutable_attributes()->set_rotated(true);
    state.appender = std::make_shared<Appender>(state.inode, *appenders_, &rotated);
    return;
  }
  state.appender =
      FindOrMakeAppender(PLANTED(kAppenderPerFile) ? state.inode : state.log, state.inode, plan);
  state.appender->AddFile(state.log_offset, state.known);
  if (plan != nullptr) state.appender->OnOpened(*plan);
}

// Schedules the periodic eviction of idle blocks, and the report of files without writers. Takes
// the executor as an argument, because the last run may overlap the reset of `background_`.
void ClientComponents::CheckIdleFilesLater(Executor& on) {
  on.PostAfter(kIdleBlocks, [this, &on] {
    Duration since = clock_.Monotonic() - kIdleBlocks;
    for (const auto& state : files_->States()) state->reader->DropIdleBlocks(since);
    cache_.DropIdle(clock_.Monotonic() - kIdleCache);
    files_->ReportReaders();
    CheckIdleFilesLater(on);
  });
}

void ClientComponents::FitCacheLater(Executor& on) {
  const bool has_grown = cache_.Report().bytes > options_.cache_bytes;
  on.PostAfter(has_grown ? kMemoryCheckInterval : kIdleBlocks, [this, &on] {
    cache_.SetLimit(CacheLimit(options_, cache_.Report().bytes));
    FitCacheLater(on);
  });
}

void ClientComponents::OnNewSession(ClientId client) {
  locks_->OnNewSession(client);
  files_->OnReclaimed();
  if (has_spool()) {  // the appenders use the spool's session
    if (spool_->session().id() == SpoolSession::kNoSessionYet) spool_->OnExpired();
    return;
  }
  for (const auto& appender : registry_.All()) appender->OnSession(client);
}

InodeId ClientComponents::LogOf(InodeId inode) {
  const std::shared_ptr<FileState> state = files_->Find(inode);
  return state == nullptr ? inode : state->log;
}

void ClientComponents::OnRemovedLogs(const Session::RemovedLogs& logs, Duration requested_at) {
  for (const v1::RemovedLog& log : logs) {
    const std::shared_ptr<Appender> appender = registry_.Find(InodeId(log.log_id()));
    // This errs on the early side, so that no append after the removal goes unnoticed.
    const Duration removed_at = requested_at - std::chrono::milliseconds(log.removed_ms_ago() + 1);
    if (appender == nullptr || !appender->OnRemoved(removed_at)) continue;
    ++removed_files_written_;
    LOG(WARNING)
        << "appending to '" << EscapeControls(log.name()) << "' (inode=" << log.inode()
        << "), which has been removed: "
        << (log.is_kept() ? StrCat("'appendfs trash restore ", log.inode(), "' brings it back")
                          : "its records are lost when it is closed")
        << "; make its writer reopen it, and use 'appendfs rotate' instead of removing open logs";
  }
}

void ClientComponents::OnRemovedRotated(const std::vector<InodeId>& inodes) {
  v1::ReleaseRequest request;
  request.set_client_id(session_->id().value());
  for (const InodeId inode : inodes)
    if (files_->HasOnlyWriters(inode)) request.add_log_only(inode.value());
  if (request.log_only().empty()) return;
  // After a failure, the next keep-alive names the files again.
  master_->Call(request, clock_.Monotonic() + std::chrono::seconds(1)).IgnoreError();
}

absl::StatusOr<v1::Entry> ClientComponents::GetEntry(InodeId inode, Duration deadline) {
  v1::GetAttributesRequest request;
  request.set_inode(inode.value());
  const MetaCache::Version version = CacheVersion();
  absl::StatusOr<v1::Entry> entry = session_->Call(std::move(request), deadline);
  if (meta_cache_ && entry.ok()) meta_cache_->CacheEntry(version, *entry);
  ForgetIfGone(inode, entry.status());
  if (entry.ok() ? entry->attributes().nlink() == 0 : HasReason(entry.status(), v1::NO_ENTRY))
    ForgetName(inode);
  return entry;
}

absl::StatusOr<v1::Entry> ClientComponents::GetCurrentEntry(InodeId log, Duration deadline) {
  v1::GetAttributesRequest request;
  request.set_inode(log.value());
  request.set_of_log(true);
  return session_->Call(std::move(request), deadline);
}

InodeId ClientComponents::LikelyFileOf(InodeId log) {
  absl::MutexLock lock(&current_files_mutex_);
  const InodeId* const last = current_files_.Find(log);
  return last == nullptr ? log : *last;
}

// The master also sends invalidations after the lease has run out. A quiet log would never have a
// lease, and a late invalidation only sends a record to refused/.
bool ClientComponents::IsKnownLive(InodeId log) {
  const std::optional<v1::Entry> entry = meta_cache_->FindEntry(LikelyFileOf(log));
  if (entry && !entry->attributes().rotated())
    return entry->attributes().nlink() > 0 && entry->tail().state() == v1::OPEN;
  if (!is_fetching_log_.exchange(true))
    background_->Post([this, log] {
      StatLog(log, clock_.Monotonic() + kSpoolAfter).IgnoreError();  // the next sync tries again
      is_fetching_log_ = false;
    });
  return false;
}

// The master grants no lease for a request by log id, so the last current file is tried first.
absl::StatusOr<FileStatus> ClientComponents::StatLog(InodeId log, Duration deadline) {
  const InodeId likely = LikelyFileOf(log);
  const MetaCache* const cache = CacheIfValid();
  std::optional<v1::Entry> cached = cache == nullptr ? std::nullopt : cache->FindEntry(likely);
  absl::StatusOr<v1::Entry> entry = cached ? *std::move(cached) : GetEntry(likely, deadline);
  if (entry.ok() ? entry->attributes().rotated() || LogIdOf(entry->attributes()) != log
                 : HasReason(entry.status(), v1::NO_ENTRY))
    entry = GetCurrentEntry(log, deadline);
  APPENDFS_RETURN_IF_ERROR(entry.status());
  const FileStatus status = statuses_->AsKnown(*entry);
  absl::MutexLock lock(&current_files_mutex_);
  if (status.inode != likely) current_files_[log] = status.inode;
  return status;
}

void ClientComponents::ForgetIfGone(InodeId inode, const absl::Status& status) {
  if (meta_cache_ && HasReason(status, v1::NO_ENTRY)) meta_cache_->OnLocalChange({inode});
}

absl::StatusOr<v1::FilePlan> ClientComponents::GetPlan(InodeId inode, const v1::ChunkPage& page,
                                                       Duration deadline) {
  v1::GetPlanRequest request;
  request.set_inode(inode.value());
  *request.mutable_page() = page;
  return session_->Call(std::move(request), deadline);
}

absl::StatusOr<v1::Entry> ClientComponents::LookupAndOpen(InodeId parent, std::string_view name) {
  v1::LookupRequest request;
  request.set_parent(parent.value());
  request.set_name(std::string(name));
  request.set_open(true);
  request.set_sender_id(appenders_->sender().value());
  request.mutable_page()->set_at_end(true);
  request.mutable_page()->set_limit(1);
  const uint64_t begun = files_->BeginRegistering();
  absl::StatusOr<v1::Entry> entry = session_->Call(request, Deadline());
  // Record the name before EndRegistering, which creates the appender and looks up its path.
  if (entry.ok()) RecordName(parent, name, entry->attributes().inode());
  const bool opened = entry.ok() && entry->has_opened();
  files_->EndRegistering(begun, opened ? InodeId(entry->attributes().inode()) : InodeId(),
                         opened ? &entry->opened() : nullptr);
  if (opened) entry->clear_opened();
  ReleaseUnknown(entry.status(), parent, name);
  return entry;
}

void ClientComponents::ReleaseUnknown(const absl::Status& status, InodeId parent,
                                      std::string_view name) {
  if (!IsTransient(status) && !HasReason(status, v1::INTERRUPTED) &&
      !HasReason(status, v1::IN_DOUBT))
    return;
  v1::LookupRequest request;
  request.set_parent(parent.value());
  request.set_name(std::string(name));
  background_->Post([this, request = std::move(request)] {
    if (const auto found = session_->Call(request, clock_.Monotonic() + MasterClient::kAttempt);
        found.ok())
      files_->EndUnknown(InodeId(found->attributes().inode()));
  });
}

void ClientComponents::PrefetchIfSmall(InodeId inode) {
  const std::optional<StatusResolver::SingleChunk> whole = statuses_->SingleChunkNow(inode);
  if (!whole || whole->size == 0 || whole->size > kSmallFile) return;
  const PrefetchedHead head = MakeReader(inode);
  head.reader->Begin(whole->chunk, whole->size);
  absl::MutexLock lock(&opening_mutex_);
  opening_[inode] = head;
}

absl::StatusOr<std::shared_ptr<File>> ClientComponents::OpenToRead(InodeId inode) {
  if (files_->Find(inode) != nullptr) return files_->OpenToRead(inode);
  PrefetchIfSmall(inode);
  absl::StatusOr<std::shared_ptr<File>> file = files_->OpenToRead(inode);
  absl::MutexLock lock(&opening_mutex_);
  opening_.erase(inode);
  return file;
}

}  // namespace appendfs
