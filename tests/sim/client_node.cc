#include "tests/sim/client_node.h"

#include <algorithm>
#include <set>
#include <utility>

#include "chunkserver/core/messages.h"
#include "client/meta/master_locks.h"
#include "client/rpc/unreachable_servers.h"
#include "client/spool/spool_identity.h"
#include "common/log_chain.h"
#include "common/planted.h"
#include "common/util/crc32c.h"
#include "tests/sim/fiber_executor.h"
#include "tests/sim/invariant_checker.h"
#include "tests/sim/namespace_workload.h"
#include "tests/sim/rule_workload.h"
#include "tests/sim/server_node.h"
#include "tests/sim/sim_length_client.h"
#include "tests/sim/sim_lock_client.h"
#include "tests/sim/sim_master_client.h"

namespace appendfs::sim {

constexpr size_t kKeeperMemoryWords = 1 << 18;

class ClientNode::SimAppendStream final : public AppendStream,
                                          public std::enable_shared_from_this<SimAppendStream> {
 public:
  SimAppendStream(World& world, Host& host, ServerNode& to, ClientId client, uint64_t origin,
                  SimLengthClient& lengths)
      : world_(world),
        to_(to),
        client_(client),
        origin_(origin),
        lengths_(lengths),
        stream_(world.network.Connect(host, to.host)) {}

  void Begin() {
    std::weak_ptr<SimAppendStream> weak = weak_from_this();
    auto deliver = [weak](std::vector<v1::AppendOutcome> outcomes) {
      if (auto self = weak.lock()) self->Deliver(outcomes);
    };
    stream_->OnBroken(0, [weak] {
      if (auto self = weak.lock()) self->Broken();
    });
    ServerNode& to = to_;
    stream_->Send(0,
                  [&to, id = id_, stream = stream_, client = client_, origin = origin_, deliver] {
                    *id = to.process()->AcceptClient(stream, client, origin, deliver);
                  });
  }

  void Attach(ChunkHandle handle, std::weak_ptr<AppendSink> sink) override {
    sinks_[handle] = std::move(sink);
    if (broken_)
      world_.kernel.After({}, nullptr, [weak = weak_from_this()] {
        if (auto self = weak.lock()) self->Broken();
      });
  }
  void Detach(ChunkHandle handle) override { sinks_.erase(handle); }

  void Flush() override {}
  bool Send(std::vector<OutgoingBatch> batches) override {
    if (broken_) return false;
    std::vector<ClientBatch> messages;
    std::vector<std::string> grants;
    for (OutgoingBatch& from : batches) {
      ClientBatch& batch = messages.emplace_back();
      grants.push_back(from.grant);
      batch.handle = from.handle;
      batch.epoch = from.epoch;
      batch.client = client_;
      batch.sequence = from.sequence;
      batch.predecessor = from.predecessor;
      batch.conditional = from.expected.has_value();
      if (from.expected) batch.expected_offset = *from.expected;
      // Copy the payload, because the sender may reuse its buffer.
      batch.payload = Buffer::From(std::string(from.payload.view()));
      batch.crc32c = from.crc32c;
      batch.closes = from.closes;
      batch.stamps = from.stamps;
      batch.intact = Crc32c(batch.payload.view()) == from.crc32c;
      if (world_.network.faults.corrupt > 0 && world_.kernel.Chance(world_.network.faults.corrupt))
        batch.intact = false;
    }
    ServerNode& to = to_;
    return stream_->Send(0, [&to, id = id_, messages, grants]() mutable {
      for (ClientBatch& batch : messages) batch.stream = *id;
      to.process()->Append(messages, grants);
    });
  }
  bool broken() const { return broken_; }

 private:
  void Deliver(const std::vector<v1::AppendOutcome>& outcomes) {
    for (const v1::AppendOutcome& outcome : outcomes) {
      if (outcome.bytes() > 0)
        lengths_.OnAppended(to_.host.name,
                            {ChunkHandle(outcome.handle()), Epoch(outcome.epoch()),
                             FileOffset(outcome.offset() + outcome.bytes()), outcome.mtime_ns()});
      auto found = sinks_.find(ChunkHandle(outcome.handle()));
      if (found == sinks_.end()) continue;
      if (auto sink = found->second.lock()) sink->OnOutcome(outcome);
    }
  }
  void Broken() {
    broken_ = true;
    auto self = shared_from_this();
    auto sinks = std::exchange(sinks_, {});
    for (auto& [handle, weak] : sinks)
      if (auto sink = weak.lock())
        sink->OnBroken(*this, handle, MakeError(v1::UNREACHABLE, "the stream broke"));
  }

  World& world_;
  ServerNode& to_;
  const ClientId client_;
  const uint64_t origin_;
  SimLengthClient& lengths_;
  const std::shared_ptr<Stream> stream_;
  const std::shared_ptr<StreamId> id_ = std::make_shared<StreamId>();
  std::map<ChunkHandle, std::weak_ptr<AppendSink>> sinks_;
  bool broken_ = false;
};

class ClientNode::SimAppendStreams final : public AppendStreams {
 public:
  SimAppendStreams(World& world, Host& host, uint64_t origin, SimLengthClient& lengths)
      : world_(world), host_(host), origin_(origin), lengths_(lengths) {}
  std::shared_ptr<AppendStream> Get(const std::string& address, ClientId client) override {
    auto& stream = streams_[{address, client}];
    if (stream == nullptr || stream->broken()) {
      stream = std::make_shared<SimAppendStream>(world_, host_, *world_.ServerAt(address), client,
                                                 origin_, lengths_);
      stream->Begin();
    }
    return stream;
  }

 private:
  World& world_;
  Host& host_;
  const uint64_t origin_;
  SimLengthClient& lengths_;
  std::map<std::pair<std::string, ClientId>, std::shared_ptr<SimAppendStream>> streams_;
};

class ClientNode::Process final : private Session::Listener {
 public:
  Process(ClientNode& node, uint32_t number)
      : node_(node),
        world_(node.world_),
        number_(number),
        clock_(world_.kernel, milliseconds(world_.kernel.Random(2000))),
        executor_(world_.kernel, node.host),
        master_(world_, node.host, clock_),
        lengths_(world_, node.host, clock_, number),
        streams_(world_, node.host, number, lengths_),
        unreachable_(
            executor_, clock_,
            [this](const std::string& address, Duration timeout, UnreachableServers::Done done) {
              world_.ServerAt(address)->Probe(node_.host, timeout, std::move(done));
            },
            [this](const std::string& address, bool responds, UnreachableServers::Done done) {
              v1::ReportLinkRequest report;
              report.set_client_id(session_->id().value());
              report.set_address(address);
              report.set_responds(responds);
              master_.ReportLink(report, std::move(done));
            }) {}

  void Run();
  bool idle() const {
    if (node_.workload_.mounts &&
        !(daemon_ && std::ranges::all_of(node_.mount_.programs, &LogProgram::is_closed)))
      return false;
    // The record of a call that has timed out may still be queued.
    const auto has_queue = [](const File& file) {
      return file.appender &&
             file.appender->queued_bytes() > 0;  // null until the process has begun
    };
    return outstanding_.empty() && std::ranges::none_of(files_, has_queue) &&
           (!spool_ || spool_->empty());
  }
  bool has_lock() const { return lock_user_ != nullptr && !lock_user_->lost; }
  Duration appends_stalled_since() const {
    return outstanding_.empty() ? world_.kernel.now() : *outstanding_.begin();
  }
  Duration reads_stalled_since() const {
    Duration since = world_.kernel.now();
    for (const File& file : files_) since = std::min(since, file.unreadable_since);
    return since;
  }

 private:
  struct File {
    InodeId inode;  // the id of its log
    std::shared_ptr<Appender> appender;
    uint32_t next = 0;
    uint64_t end = 0;                             // end offset of this client's last record
    std::optional<v1::FilePlan> plan;             // cached, possibly stale
    Duration unreadable_since = Duration::max();  // since when reads of its end have failed
    uint64_t unreadable_chunk = 0;                // the chunk of the first such read
  };
  bool MustRetry(const File& file) const {
    return world_.readers_retry && file.unreadable_since != Duration::max();
  }
  std::vector<InodeId> OpenInodes() override {
    std::vector<InodeId> inodes;
    for (const File& file : files_) inodes.push_back(file.inode);
    return inodes;
  }
  absl::Status OnMasterRestarted(ClientId client) override {
    return locks_ ? locks_->Reclaim(client) : absl::OkStatus();
  }
  void OnNewSession(ClientId client) override {
    if (locks_) locks_->OnNewSession(client);
    world_.kernel.counts["sessions lost"]++;
    if (spool_) return;
    for (const auto& [log, appender] : spooled_) appender->OnSession(client);
  }
  // Returns false if the spool cannot be opened yet.
  bool OpenSpool();
  void BeginSpool();
  void OpenKeeperMemory();
  void BeginMount();
  std::shared_ptr<Appender> AppenderOf(InodeId inode);
  void Flush(File& file, History::RecordId last);
  // Opens a session and the files. Returns false if the session expired meanwhile.
  bool Begin();
  void Write();
  void BeginLocks();
  void LockLoop(uint64_t first_owner);
  void ReadLoop();
  void StatLoop();
  void ReopenLoop();
  void ReadSome(uint32_t file);
  absl::StatusOr<uint64_t> ReadChunk(uint32_t file, const v1::Chunk& chunk, uint64_t from,
                                     bool fresh);
  absl::StatusOr<ReadResult> Read(const std::string& address, const v1::ReadRequest& request);

  ClientNode& node_;
  World& world_;
  const uint32_t number_;
  std::unique_ptr<SharedRecords> records_;
  std::unique_ptr<RestartJournal> journal_;  // only for a mount
  SimClock clock_;
  SimExecutor executor_;
  SimMasterClient master_;
  SimLengthClient lengths_;
  SimAppendStreams streams_;
  UnreachableServers unreachable_;
  std::optional<SequenceSource> sequences_{std::in_place};
  QueueBudget budget_{1ull << 40};
  std::unique_ptr<Session> session_;
  AppendGuards guards_;
  std::unique_ptr<MasterLocks> locks_;
  std::shared_ptr<LockUser> lock_user_;  // set while the workload uses the lock
  std::unique_ptr<Appender::Shared> shared_;
  std::unique_ptr<SpoolIdentity> spool_identity_;
  std::unique_ptr<SpoolSession> spool_session_;
  std::optional<FiberExecutor> spool_thread_, verifier_thread_;
  std::unique_ptr<Spool> spool_;
  std::optional<DeliveryVerifier> verifier_;
  AppenderRegistry registry_;
  // Includes files that an earlier process left in the spool.
  std::map<InodeId, std::shared_ptr<Appender>> spooled_;
  std::vector<File> files_;
  // The chunk lengths that primaries have confirmed, by handle and epoch.
  std::map<std::pair<uint64_t, uint64_t>, uint64_t> confirmed_;
  std::multiset<Duration> outstanding_;  // when each unanswered append began
  std::unique_ptr<MountDaemon> daemon_;
};

void ClientNode::Process::Run() {
  if (node_.workload_.mounts) OpenKeeperMemory();
  // The session is not renewed until its Run() starts, so it may expire during setup.
  while (!Begin()) {
    files_.clear();
    if (records_) records_->Erase({RecordKind::kSession});
  }
  if (world_.rotates)
    world_.kernel.StartFiber(node_.host, [this] {
      RunRuleWorkload(world_, master_, *session_, clock_, node_.writing_);
    });
  if (node_.workload_.mounts) {
    BeginMount();
    return session_->Run(*this);
  }
  if (node_.workload_.locks) BeginLocks();
  Write();
  for (int i = 0; i < node_.workload_.readers; ++i)
    world_.kernel.StartFiber(node_.host, [this] { ReadLoop(); });
  world_.kernel.StartFiber(node_.host, [this] { StatLoop(); });
  if (world_.rotates) world_.kernel.StartFiber(node_.host, [this] { ReopenLoop(); });
  world_.kernel.StartFiber(node_.host, [this] {
    NamespaceWorkload(world_, master_, *session_, clock_, StrCat("p", number_)).Run();
  });
  session_->Run(*this);
}

void ClientNode::Process::OpenKeeperMemory() {
  MountHost& mount = node_.mount_;
  if (!mount.is_mounted) {
    mount.keeper_memory.assign(kKeeperMemoryWords, 0);
    ++mount.mounts;
  }
  records_ = SharedRecords::Open({reinterpret_cast<char*>(mount.keeper_memory.data()),
                                  kKeeperMemoryWords * sizeof(uint64_t)})
                 .value();
  records_->SetStoreHook([this] { node_.OnStore(); });
  journal_ = std::make_unique<RestartJournal>(*records_);
  sequences_.emplace(Sequence(journal_->first_unused_number()));
  MountDaemon::Recover(mount, *journal_);
  // A successor must start without a master.
  for (int file = 0; mount.is_mounted && file < node_.workload_.files; ++file)
    files_.emplace_back().inode = world_.history->inode(static_cast<uint32_t>(file));
  // A slow disk leaves time for a kill in each hand-over to the spool.
  spool_thread_.emplace(world_.kernel, node_.host, milliseconds(15));
}

void ClientNode::Process::BeginMount() {
  daemon_ = MountDaemon::Start(
      {world_, node_.host, node_.mount_, node_.writing_, *journal_, *shared_, registry_,
       [this](InodeId log) { return AppenderOf(log); }, node_.disk,
       spool_ ? FirstProvisionalInode(spool_identity_->generation()) : InodeId()});
  world_.kernel.StartFiber(node_.host, [this] { ReadLoop(); });
}

bool ClientNode::Process::Begin() {
  for (session_ = nullptr; session_ == nullptr;) {
    auto session = Session::Open(master_, clock_, {"", node_.host.name, journal_.get()},
                                 clock_.Monotonic() + seconds(5));
    if (session.ok()) session_ = *std::move(session);
  }
  while (static_cast<int>(files_.size()) < node_.workload_.files) {
    v1::MakeNodeRequest request;
    *request.mutable_mutation() = session_->mutations().Begin();
    request.set_parent(kRootInode.value());
    request.set_name(StrCat("file", files_.size()));
    request.set_type(v1::REGULAR);
    request.set_mode(0644);
    auto made = master_.Call(request, clock_.Monotonic() + seconds(5));
    session_->mutations().End(request.mutation());
    if (HasReason(made.status(), v1::SESSION_EXPIRED)) return false;
    if (!made.ok()) continue;
    File& file = files_.emplace_back();
    file.inode = LogIdOf(made->entry().attributes());
    world_.history->SetInode(static_cast<uint32_t>(files_.size() - 1), file.inode);
  }
  AppenderOptions options;
  options.timeout = seconds(12);
  options.batch_bytes = std::min<uint64_t>(1500, world_.chunk_bytes / 2);
  options.small_batch_bytes = 128;
  options.window_batches = 8;
  options.chunk_bytes = world_.chunk_bytes;
  options.check_tail_after = milliseconds(300);
  options.fail_tail_after = milliseconds(1500);
  if (node_.workload_.spools) {
    while (!OpenSpool()) world_.kernel.Wait([] { return false; }, milliseconds(50));
    options.spool_after = milliseconds(250);
    // Some clients take the cluster for a distant one, so that their syncs go to the spool at once.
    if (session_->id().value() % 2 == 0) options.spool_margin = -seconds(1);
  }
  shared_.reset(new Appender::Shared{clock_, executor_, master_, streams_, *session_, *sequences_,
                                     budget_, options});
  shared_->on_silent_server = [this](const std::string& address) { unreachable_.Suspect(address); };
  shared_->guards = &guards_;
  if (journal_) shared_->journal = &journal_->queue;
  if (spool_) BeginSpool();
  for (File& file : files_) file.appender = AppenderOf(file.inode);
  return true;
}

void ClientNode::Process::BeginSpool() {
  shared_->spool = spool_.get();
  shared_->spool_session = spool_session_.get();
  verifier_thread_.emplace(world_.kernel, node_.host, milliseconds(1));
  shared_->verifier =
      &verifier_.emplace(master_, clock_, *verifier_thread_, *spool_, *spool_session_, [] {});
  spool_->Begin({.make_file =
                     [this](const RecoveredSpoolFile& left) {
                       world_.kernel.counts["files left in spools"]++;
                       if (left.lock_session) guards_.Add(left.inode, left.lock_session);
                       const auto appender = AppenderOf(left.inode);
                       appender->BeginSpooled(left.newest, left.bytes);
                       return appender;
                     },
                 .release = nullptr});
}

std::shared_ptr<Appender> ClientNode::Process::AppenderOf(InodeId inode) {
  std::shared_ptr<Appender>& appender = spooled_[inode];
  if (appender == nullptr) {
    appender = std::make_shared<Appender>(inode, *shared_);
    registry_.Add(inode, appender, "");
  }
  return appender;
}

bool ClientNode::Process::OpenSpool() {
  if (!spool_identity_) {
    auto taken = SpoolIdentity::Take(node_.disk, "/spool", "simulated", clock_);
    if (!taken.ok()) return false;
    spool_identity_ = *std::move(taken);
    sequences_.emplace(spool_identity_->first_sequence());
  }
  SpoolSession::Owner owner;
  if (journal_) owner = {number_, StrCat(node_.host.name, "/", node_.mount_.mounts)};
  spool_session_ = std::make_unique<SpoolSession>(master_, clock_, *spool_identity_, "",
                                                  StrCat(node_.host.name, "'s spool"), owner);
  if (node_.mount_.is_mounted)
    spool_session_->Adopt();
  else
    (void)spool_session_->Check(v1::SpoolFill(), clock_.Monotonic() + seconds(5));
  if (!spool_session_->id()) return false;
  SpoolOptions options;
  options.segment_bytes = 6000;
  options.window_batches = 10;
  options.window_bytes = 4000;
  options.write_interval = milliseconds(15);
  Executor& thread = spool_thread_ ? static_cast<Executor&>(*spool_thread_) : executor_;
  auto spool = Spool::Open(node_.disk, clock_, thread, "/spool", options);
  if (!spool.ok()) return false;
  spool_ = *std::move(spool);
  return true;
}

void ClientNode::Process::BeginLocks() {
  const auto after_delivery = [this](InodeId inode, absl::AnyInvocable<void() &&> done) {
    AppenderOf(inode)->AfterDelivery(std::move(done));
  };
  locks_ = std::make_unique<MasterLocks>(
      std::make_unique<SimLockClient>(world_, node_.host, clock_, number_), *session_, clock_,
      executor_, seconds(12), MasterLocks::Appends{guards_, after_delivery});
  shared_->on_lock_lost = [this](InodeId inode) {
    world_.kernel.counts["former lock holders refused"]++;
    locks_->OnGuardRefused(inode);
  };
  locks_->Restore();
  for (uint64_t programs = 1 + world_.kernel.Random(2); programs > 0; --programs)
    world_.kernel.StartFiber(node_.host, [this, programs] { LockLoop(programs << 32); });
}

// Takes turns with the other clients. Like a killed program, it unlocks without a flush.
void ClientNode::Process::LockLoop(uint64_t first_owner) {
  Kernel& kernel = world_.kernel;
  FileLock lock{.inode = files_[0].inode,
                .whole_file = true,
                .owner = first_owner,
                .mode = LockMode::kExclusive};
  const bool is_rare = node_.workload_.has_rare_lockers && number_ % 3 != 1;
  const Duration max_pause = milliseconds(is_rare ? 6000 : 50);
  if (is_rare) kernel.Wait([] { return false; }, kernel.Between({}, max_pause));
  while (node_.writing_) {
    if (kernel.Chance(0.5)) ++lock.owner;  // the program has opened the file again
    const auto user = std::make_shared<LockUser>();
    const auto outcome = std::make_shared<std::optional<absl::StatusOr<LockOutcome>>>();
    locks_->Lock(lock, /*wait=*/kernel.Chance(0.8), user,
                 [outcome](auto result) { *outcome = result; });
    kernel.Wait([outcome] { return outcome->has_value(); }, Duration::max());
    if ((*outcome)->ok() && ***outcome == LockOutcome::kGranted) {
      kernel.counts["locks granted"]++;
      if (has_lock() && !user->lost) kernel.Fail("two programs of one host have the lock");
      if (!user->lost) lock_user_ = user;
      kernel.Wait([user] { return user->lost.load(); },
                  kernel.Between(milliseconds(5), milliseconds(200)));
      if (node_.keeps_lock_until_ > kernel.now())
        kernel.Wait([user] { return user->lost.load(); }, node_.keeps_lock_until_ - kernel.now());
      if (lock_user_ == user) lock_user_ = nullptr;
      locks_->Unlock(lock, [](const auto&) {});
    }
    kernel.Wait([] { return false; }, kernel.Between(milliseconds(1), max_pause));
  }
}

// Continues through the file that has the name now, while earlier records may still be queued.
void ClientNode::Process::ReopenLoop() {
  while (true) {
    world_.kernel.Wait([] { return false; },
                       world_.kernel.Between(milliseconds(5), milliseconds(300)));
    const uint64_t number = world_.kernel.Random(files_.size());
    v1::LookupRequest request;
    request.set_client_id(session_->id().value());
    request.set_parent(kRootInode.value());
    request.set_name(StrCat("file", number));
    const auto entry = master_.Call(request, clock_.Monotonic() + seconds(1));
    if (HasReason(entry.status(), v1::NO_ENTRY))
      world_.kernel.Fail(StrCat("a rotation has left the name ", request.name(), " missing"));
    if (!entry.ok()) continue;
    const v1::Attributes& file = entry->attributes();
    files_[number].appender =
        AppenderOf(PLANTED(kAppenderPerFile) ? InodeId(file.inode()) : LogIdOf(file));
  }
}

void ClientNode::Process::Flush(File& file, History::RecordId last) {
  if (!spool_ || world_.kernel.Chance(0.5)) return file.appender->Flush([] {});
  file.appender->Sync(/*to_spool=*/true, [this, last](const absl::Status& status) {
    // The spool refuses the records of a lost lock.
    if (status.ok() && (!locks_ || last.file != 0)) world_.history->Spooled(last);
  });
}

void ClientNode::Process::Write() {
  Kernel& kernel = world_.kernel;
  const bool is_fast = kernel.now() < world_.fast_writes_until;
  const Duration interval = is_fast ? WorkloadOptions::kMinInterval : node_.workload_.interval;
  kernel.After(kernel.Between(microseconds(100), interval), &node_.host, [this] { Write(); });
  if (!node_.writing_ || outstanding_.size() > 60) return;
  if (kernel.now() < node_.writes_paused_until_) return;
  if (!is_fast && kernel.now() < world_.writes_paused_until) return;
  const auto number = static_cast<uint32_t>(kernel.Random(files_.size()));
  File& file = files_[number];
  if (locks_ && number == 0 && !has_lock()) return;
  const int burst = kernel.Chance(0.2) ? 1 + static_cast<int>(kernel.Random(6)) : 1;
  for (int i = 0; i < burst; ++i) {
    const History::RecordId id{number_, number, file.next++};
    std::string bytes = History::Bytes(id, kernel.Random(node_.workload_.record_bytes));
    std::optional<FileOffset> expected;
    if (kernel.Chance(node_.workload_.conditional))
      expected = FileOffset(std::max(file.end, world_.history->acknowledged(number)));
    world_.history->Began(id, bytes);
    const auto began = outstanding_.insert(kernel.now());
    const uint64_t size = bytes.size();
    file.appender->Append(bytes, expected,
                          [this, id, number, size, began](absl::StatusOr<FileOffset> outcome) {
                            outstanding_.erase(began);
                            if (outcome.ok()) files_[number].end = (*outcome + size).bytes();
                            world_.history->Answered(id, outcome);
                          },
                          {.is_awaited = burst == 1});
  }
  if (kernel.Chance(0.3)) Flush(file, {number_, number, file.next - 1});
}

absl::StatusOr<ReadResult> ClientNode::Process::Read(const std::string& address,
                                                     const v1::ReadRequest& request) {
  ServerNode* server = world_.ServerAt(address);
  if (server == nullptr) return MakeError(v1::UNREACHABLE, "no address");
  auto result = CallAndWait<ReadResult>(
      world_, node_.host, server->host, milliseconds(world_.kernel.Chance(0.5) ? 800 : 150),
      [server, request](Network::Reply<ReadResult> reply) {
        server->process()->Read(request, [reply](auto answer) { reply(std::move(answer)); });
      });
  if (HasReason(result.status(), v1::TIMED_OUT)) unreachable_.Suspect(address);
  if (result.ok() && Crc32c(result->payload.view()) != result->crc32c)
    return MakeError(v1::CHECKSUM_MISMATCH, "corrupted in transit");
  return result;
}

// Reads and verifies the chunk's bytes from `from` on, and returns the chunk's length.
absl::StatusOr<uint64_t> ClientNode::Process::ReadChunk(uint32_t file, const v1::Chunk& chunk,
                                                        uint64_t from, bool fresh) {
  v1::ReadRequest request;
  request.set_handle(chunk.handle());
  request.set_epoch(chunk.epoch());
  request.set_grant(chunk.grant());
  request.set_offset(from);
  request.set_length(64 << 10);
  std::vector<std::string> addresses;
  for (const v1::ServerAddress& replica : chunk.replicas()) {
    if (fresh && replica.server_id() != chunk.primary_id()) continue;
    if (!replica.address().empty()) addresses.push_back(replica.address());
  }
  if (addresses.empty()) return MakeError(v1::UNREACHABLE, "no replica has an address");
  const bool sealed = chunk.state() == v1::SEALED;
  uint64_t& confirmed = confirmed_[{chunk.handle(), chunk.epoch()}];
  const bool at_rest = sealed || chunk.state() == v1::PARKED;
  request.set_known_length(at_rest ? chunk.length() : confirmed);
  request.set_fresh(fresh && !sealed);
  size_t at = world_.kernel.Random(addresses.size());
  absl::StatusOr<ReadResult> result = MakeError(v1::UNREACHABLE, "no replica");
  for (size_t i = 0; i < addresses.size(); ++i) {
    result = Read(addresses[(at + i) % addresses.size()], request);
    if (sealed && result.ok() &&
        from + result->payload.size() < std::min(chunk.length(), from + request.length()))
      result = MakeError(v1::NOT_READY, "a replica that is behind");
    if (result.ok()) break;
  }
  if (!result.ok()) return result.status();
  if (fresh) confirmed = std::max(confirmed, result->committed_length);
  world_.history->Saw(file, chunk.base_offset() + from, result->payload.view(), node_.host.name);
  return sealed ? chunk.length() : result->committed_length;
}

void ClientNode::Process::ReadSome(uint32_t file) {
  History& history = *world_.history;
  const uint64_t known = std::max(history.acknowledged(file), history.fresh(file));
  v1::GetPlanRequest request;
  request.set_client_id(session_->id().value());
  request.set_inode(world_.checker->FileAt(files_[file].inode, history.seen(file)).value());
  // Like a real client, often use the cached plan until a server rejects it. This exercises reads
  // from an old primary.
  std::optional<v1::FilePlan> plan = files_[file].plan;
  const bool is_retry = MustRetry(files_[file]);
  if (is_retry || !plan || plan->chunks().empty() || world_.kernel.Chance(0.3)) {
    auto now = master_.Call(request, clock_.Monotonic() + seconds(1));
    if (!now.ok()) return;
    plan = *std::move(now);
    for (v1::Chunk& chunk : *plan->mutable_chunks())
      chunk.set_base_offset(plan->attributes().log_offset() + chunk.base_offset());
  }
  const uint64_t seen = history.seen(file);
  for (const v1::Chunk& chunk : plan->chunks()) {
    const bool last = &chunk == &*plan->chunks().rbegin() && !plan->attributes().rotated();
    Duration& unreadable_since = files_[file].unreadable_since;
    // The master gives the length of a chunk at rest.
    if (chunk.handle() == files_[file].unreadable_chunk &&
        (chunk.state() == v1::SEALED || chunk.state() == v1::PARKED))
      unreadable_since = Duration::max();
    uint64_t from = seen > chunk.base_offset() ? seen - chunk.base_offset() : 0;
    if (chunk.state() == v1::SEALED && from >= chunk.length()) {
      if (!last && !world_.kernel.Chance(0.05)) continue;
      from = world_.kernel.Random(chunk.length());  // check that earlier data is unchanged
    } else if (world_.kernel.Chance(0.3)) {
      from = world_.kernel.Random(from + 1);
    }
    const bool fresh = last && chunk.state() == v1::OPEN && (is_retry || world_.kernel.Chance(0.7));
    auto end = ReadChunk(file, chunk, from, fresh);
    if (fresh && end.ok()) unreadable_since = Duration::max();
    if (fresh && !end.ok() && unreadable_since == Duration::max()) {
      unreadable_since = world_.kernel.now();
      files_[file].unreadable_chunk = chunk.handle();
    }
    if (!end.ok() && !IsTransient(end.status())) files_[file].plan.reset();
    if (!end.ok()) return;
    if (last && (fresh || chunk.state() == v1::SEALED)) {
      world_.kernel.counts["fresh sizes"]++;
      history.SawSize(file, chunk.base_offset() + *end, known, node_.host.name);
      if (fresh) files_[file].plan = *plan;  // the plan is still valid
    }
  }
}

void ClientNode::Process::ReadLoop() {
  while (true) {
    world_.kernel.Wait([] { return false; },
                       world_.kernel.Between(milliseconds(5), milliseconds(80)));
    const auto oldest = std::ranges::min_element(files_, {}, &File::unreadable_since);
    ReadSome(static_cast<uint32_t>(MustRetry(*oldest)
                                       ? static_cast<uint64_t>(oldest - files_.begin())
                                       : world_.kernel.Random(files_.size())));
  }
}

// Polls file sizes as stat(2) does: the master identifies the tail, and the length comes from its
// primary.
void ClientNode::Process::StatLoop() {
  while (true) {
    world_.kernel.Wait([] { return false; },
                       world_.kernel.Between(milliseconds(2), milliseconds(60)));
    const auto file = static_cast<uint32_t>(world_.kernel.Random(files_.size()));
    const uint64_t known = world_.history->acknowledged(file);
    v1::GetPlanRequest request;
    request.set_client_id(session_->id().value());
    request.set_inode(world_.checker->FileAt(files_[file].inode, UINT64_MAX).value());
    const auto plan = master_.Call(request, clock_.Monotonic() + seconds(1));
    if (!plan.ok() || plan->chunks().empty()) continue;
    const v1::Chunk& last = *plan->chunks().rbegin();
    if (last.state() != v1::OPEN) continue;
    for (const v1::ServerAddress& replica : last.replicas()) {
      if (replica.server_id() != last.primary_id()) continue;
      if (const auto length = lengths_.Lookup(
              replica.address(),
              {ChunkHandle(last.handle()), Epoch(last.epoch()), last.base_offset()}))
        world_.history->SawSize(file,
                                plan->attributes().log_offset() + last.base_offset() + *length,
                                known, node_.host.name);
    }
  }
}

// --- ClientNode --------------------------------------------------------------------

ClientNode::ClientNode(World& world, std::string name, const WorkloadOptions& workload)
    : world_(world), workload_(workload) {
  host.name = std::move(name);
  world.network.Add(host.name, host);
  if (!workload.mounts) return;
  // On some hosts, two programs share the first log.
  const int programs = workload.files + (world.kernel.Chance(0.3) ? 1 : 0);
  for (int i = 0; i < programs; ++i)
    mount_.programs.emplace_back(world, i % workload.files, workload.spools);
  mount_.on_claim = [this] { DisruptMove(); };
}

ClientNode::~ClientNode() = default;

void ClientNode::Start() {
  host.up = true;
  process_ = std::make_unique<Process>(*this, ++world_.last_process);
  world_.kernel.StartFiber(host, [this] { process_->Run(); });
}

void ClientNode::Crash(bool power) {
  world_.kernel.Trace(host.name, power ? " loses its power" : " is killed");
  world_.kernel.counts["client kills"]++;
  EndProcess();
  mount_.is_mounted = false;
  for (LogProgram& program : mount_.programs) program.Restart();
  if (power || disk.power_is_off())
    disk.Crash(world_.kernel.Random(~uint64_t{0}));
  else
    disk.Kill();
}

void ClientNode::EndProcess() {
  stores_until_kill_ = 0;
  world_.kernel.Die(host);
  world_.network.BreakStreams(host);
  process_ = nullptr;
}

void ClientNode::StartSoon() {
  world_.kernel.After(world_.kernel.Between(milliseconds(1), milliseconds(30)), nullptr, [this] {
    if (!host.up) Start();
  });
}

void ClientNode::KillDaemonSoon() {
  Kernel& kernel = world_.kernel;
  if (kernel.Chance(0.7)) {
    stores_until_kill_ = 1 + kernel.Random(200);
    return;
  }
  if (host.up && kernel.Chance(0.5)) disk.FailPowerAfter(1 + kernel.Random(4));
  kernel.After(kernel.Between({}, milliseconds(30)), nullptr, [this] { KillDaemon(); });
}

void ClientNode::OnStore() {
  if (stores_until_kill_ == 0 || --stores_until_kill_ > 0 || !writing_) return;
  world_.kernel.counts["daemon kills at a store"]++;
  world_.kernel.Abort(host, [this] { KillDaemon(); });
}

void ClientNode::KillDaemon() {
  if (!host.up) return;
  world_.kernel.Trace(host.name, "'s daemon is killed");
  world_.kernel.counts["daemon kills"]++;
  EndProcess();
  disk.Kill();
  if (world_.kernel.Chance(0.3))
    stores_until_kill_ = 1 + world_.kernel.Random(100);  // during the takeover
  StartSoon();
}

void ClientNode::DisruptMove() {
  Kernel& kernel = world_.kernel;
  if (!writing_ || !kernel.Chance(0.3)) return;
  kernel.After(kernel.Between({}, milliseconds(30)), nullptr, [this] {
    if (!host.up || world_.kernel.Chance(0.6)) return KillDaemon();
    Crash(/*power=*/true);
    StartSoon();
  });
}

bool ClientNode::idle() const { return process_ == nullptr || process_->idle(); }

bool ClientNode::has_lock() const { return process_ != nullptr && process_->has_lock(); }

Duration ClientNode::appends_stalled_since() const {
  return process_ ? process_->appends_stalled_since() : world_.kernel.now();
}

Duration ClientNode::reads_stalled_since() const {
  return process_ ? process_->reads_stalled_since() : world_.kernel.now();
}

}  // namespace appendfs::sim
