#include "tests/sim/server_node.h"

#include <utility>

#include "chunkserver/engine/leader_client.h"
#include "chunkserver/store/core/store_core.h"
#include "common/protocol.h"
#include "master/base/master_addresses.h"
#include "tests/sim/guests.h"
#include "tests/sim/invariant_checker.h"
#include "tests/sim/member_node.h"
#include "tests/sim/sim_peer_links.h"
#include "tests/sim/world.h"

namespace appendfs::sim {
namespace {

constexpr char kDirectory[] = "/data";
constexpr Duration kLengthLease = milliseconds(200);

StoreOptions SmallStore() {
  StoreOptions options;
  options.segment_bytes = 32 << 10;
  options.max_journal_bytes = 160 << 10;
  options.max_group_bytes = 8 << 10;
  options.reserved_bytes = 64 << 10;
  options.max_unapplied_bytes = 64 << 10;
  options.in_place_bytes = 1000;
  return options;
}

}  // namespace

// --- the engine's ends of the streams ----------------------------------------------

class ServerNode::Process::Client final : public ClientSink,
                                          public std::enable_shared_from_this<Client> {
 public:
  Client(Process& owner, ClientId client, uint64_t origin, std::shared_ptr<Stream> stream,
         std::function<void(std::vector<v1::AppendOutcome>)> deliver)
      : owner_(owner),
        client_(client),
        origin_(origin),
        stream_(std::move(stream)),
        deliver_(std::move(deliver)),
        authorizer_(owner.MakeAuthorizer()) {}

  // Returns true if the grant allows the append. Otherwise queues a rejection.
  bool IsGranted(const ClientBatch& batch, const std::string& grant) {
    absl::Status allowed = authorizer_.Check(batch.handle, grant, v1::RIGHTS_APPEND, client_);
    if (allowed.ok()) return true;
    owner_.world_.kernel.counts[StrCat("appends refused: ", ReasonName(ReasonOf(allowed)))]++;
    Queue({.handle = batch.handle,
           .epoch = batch.epoch,
           .sequence = batch.sequence,
           .status = std::move(allowed)});
    return false;
  }
  void Queue(const ClientOutcome& outcome) override {
    owner_.world_.checker->Answers(owner_.node_, client_, outcome);
    const bool leased =
        outcome.status.ok() && !outcome.log_offset && owner_.leases_.IsWatched(outcome.handle);
    if (leased)
      changes_.push_back(
          {outcome.handle, outcome.epoch, outcome.offset + outcome.bytes, outcome.mtime_ns});
    v1::AppendOutcome& to = (leased ? leased_ : waiting_).emplace_back();
    to.set_handle(outcome.handle.value());
    to.set_epoch(outcome.epoch.value());
    to.set_sequence(outcome.sequence.value());
    to.set_offset(outcome.offset.bytes());
    to.set_ending(outcome.ending);
    to.set_bytes(outcome.bytes);
    if (outcome.log_offset) to.set_log_offset(*outcome.log_offset);
    if (!outcome.status.ok()) *to.mutable_error() = ToProto(outcome.status);
  }
  void Release(uint64_t) override {}
  void ResumeReading() override {}
  void Flush() override {
    Answer(std::exchange(waiting_, {}));
    if (!leased_.empty())
      owner_.NotifyLeaseHolders(std::exchange(changes_, {}), origin_,
                                [self = shared_from_this(), outcomes = std::exchange(leased_, {})] {
                                  self->Answer(outcomes);
                                });
  }

 private:
  void Answer(std::vector<v1::AppendOutcome> outcomes) {
    if (!outcomes.empty())
      stream_->Send(1, [deliver = deliver_, outcomes = std::move(outcomes)]() mutable {
        deliver(std::move(outcomes));
      });
  }

  Process& owner_;
  const ClientId client_;
  const uint64_t origin_;
  const std::shared_ptr<Stream> stream_;
  const std::function<void(std::vector<v1::AppendOutcome>)> deliver_;
  LinkAuthorizer authorizer_;
  std::vector<v1::AppendOutcome> waiting_, leased_;
  std::vector<LengthChange> changes_;  // one for each outcome in `leased_`
};

class ServerNode::Process::Fetcher final : public ChunkFetcher {
 public:
  explicit Fetcher(Process& owner) : owner_(owner) {}
  absl::StatusOr<FetchedBytes> Fetch(const std::string& address, ChunkHandle handle, Epoch epoch,
                                     uint64_t offset, uint32_t length) override {
    v1::FetchRequest request;
    request.set_epoch(epoch.value());
    return Send(address, handle, offset, length, request);
  }
  absl::StatusOr<FetchedBytes> Salvage(const std::string& address, ChunkHandle handle,
                                       uint64_t offset, uint32_t length) override {
    v1::FetchRequest request;
    request.set_salvage(true);
    return Send(address, handle, offset, length, request);
  }
  absl::StatusOr<FetchedBytes> Send(const std::string& address, ChunkHandle handle, uint64_t offset,
                                    uint32_t length, v1::FetchRequest request) {
    ServerNode& to = *owner_.world_.ServerAt(address);
    request.set_handle(handle.value());
    request.set_offset(offset);
    // Force several pieces, as with large chunks. Each costs a round trip, so they grow: a real
    // copy takes at most a few dozen.
    request.set_length(std::min(length, std::max(1500u, static_cast<uint32_t>(offset / 8))));
    APPENDFS_ASSIGN_OR_RETURN(ReadResult result,
                              CallAndWait<ReadResult>(owner_.world_, owner_.node_.host, to.host,
                                                      seconds(1), [&to, request](auto reply) {
                                                        reply(to.process()->Fetch(request));
                                                      }));
    return FetchedBytes{result.payload, result.crc32c, result.durable_length};
  }
  absl::StatusOr<v1::TimeIndexResponse> FetchTimes(const std::string& address,
                                                   const v1::TimeIndexRequest& request) override {
    ServerNode& to = *owner_.world_.ServerAt(address);
    v1::TimeIndexRequest page = request;
    page.set_limit(8);  // force several pages, as with a large index
    return CallAndWait<v1::TimeIndexResponse>(
        owner_.world_, owner_.node_.host, to.host, seconds(1),
        [&to, page](auto reply) { reply(to.process()->ReadTimes(page)); });
  }

 private:
  Process& owner_;
};

class ServerNode::Process::Master final : public RegistryClient {
 public:
  Master(Process& owner, const std::string& address, Duration timeout)
      : owner_(owner), address_(address), timeout_(timeout) {}
  absl::StatusOr<v1::RegisterResponse> Register(const v1::RegisterRequest& request) override {
    return Call<v1::RegisterResponse>([request](SimLeader& leader_state, auto reply) {
      leader_state.chunks().Register(request, [&leader_state, reply](auto response) {
        if (response.ok()) {
          leader_state.Registered(ServerId(response->server_id()));
          *response->mutable_version() = OurProtocol();
          FillMasterAddresses(leader_state.masters(), *response);
        }
        reply(leader_state.CheckLeaderLease(std::move(response)));
      });
    });
  }
  absl::Status ReportChunks(const v1::ReportChunksRequest& request) override {
    return Call<bool>([request](SimLeader& leader_state, auto reply) {
             const absl::Status status = leader_state.chunks().ReportChunks(request);
             reply(
                 leader_state.CheckLeaderLease(status.ok() ? absl::StatusOr<bool>(true) : status));
           })
        .status();
  }
  absl::StatusOr<v1::HeartbeatResponse> Heartbeat(const v1::HeartbeatRequest& request) override {
    auto response = Call<v1::HeartbeatResponse>([request](SimLeader& leader_state, auto reply) {
      v1::HeartbeatResponse response = leader_state.chunks().Heartbeat(request);
      FillMasterAddresses(leader_state.masters(), response);
      reply(leader_state.CheckLeaderLease<v1::HeartbeatResponse>(std::move(response)));
    });
    if (response.ok()) owner_.LearnGrantKeys();
    return response;
  }
  void Cancel() override { *cancelled_ = true; }

 private:
  template <class Response, class Serve>
  absl::StatusOr<Response> Call(Serve serve) {
    // The leader lists a new master before that has started.
    MasterNode* to = owner_.world_.MasterAt(address_);
    if (!to) return MakeError(v1::UNREACHABLE, StrCat(address_, " refuses the connection"));
    return CallAndWait<Response>(
        owner_.world_, owner_.node_.host, to->host, timeout_,
        [to, serve](Network::Reply<Response> reply) {
          to->Answer<Response>(false, std::move(reply), serve);
        },
        cancelled_);
  }
  Process& owner_;
  const std::string address_;
  const Duration timeout_;
  const std::shared_ptr<bool> cancelled_ = std::make_shared<bool>(false);
};

// --- the process -------------------------------------------------------------------

ServerNode::Process::Process(World& world, ServerNode& node)
    : world_(world),
      node_(node),
      clock_(world.kernel, milliseconds(world.kernel.Random(2000)), 0, &node.host) {}

ServerNode::Process::~Process() = default;

absl::Status ServerNode::Process::Start() {
  APPENDFS_ASSIGN_OR_RETURN(auto core,
                            StoreCore::Open(node_.disk, clock_, kDirectory, SmallStore()));
  Kernel& kernel = world_.kernel;
  StoreHooks hooks;
  hooks.changed = [this](ChunkHandle handle) { world_.checker->Touched(node_, handle); };
  hooks.deleting = [this](ChunkHandle handle) { world_.checker->Deleting(node_, handle); };
  hooks.deleted = [this](ChunkHandle handle) { world_.checker->Deleted(node_, handle); };
  hooks.conformed = [this](ChunkHandle handle) { world_.checker->Conformed(node_, handle); };
  hooks.wrote = [this] { NoticePowerLoss(); };
  store_ = std::make_unique<SimChunkStore>(kernel, node_.host, std::move(core), std::move(hooks));
  grant_keys_.Set(node_.grant_keys_);
  grants_ =
      std::make_unique<GrantVerifier>(grant_keys_, *store_, clock_, [this] { events_.Wake(); });
  const StoreIdentity identity = store_->identity();
  membership_ =
      std::make_unique<Membership>(identity.cluster_uuid, identity.server, identity.generation);
  position_saver_ = std::make_unique<PositionSaver>(
      node_.disk, *store_, *membership_, clock_, std::make_unique<SimExecutor>(kernel, node_.host));
  background_ = std::make_unique<SimExecutor>(kernel, node_.host);
  links_ = std::make_unique<SimPeerLinks>(world_, node_);
  EngineOptions options;
  const bool long_timeouts = kernel.Chance(0.4);
  options.sequencer.lag_timeout = milliseconds(long_timeouts ? 2500 : 300);
  options.sequencer.confirm_timeout = milliseconds(long_timeouts ? 2500 : 500);
  options.sequencer.close_after_idle = milliseconds(200);
  // Some servers pipeline every batch, and the others a mix, which reorders them at the last
  // replica.
  options.chain.min_batch_bytes = kernel.Chance(0.3) ? 1 : kernel.Random(400);
  options.chain.min_timeout = milliseconds(60);
  options.chain.min_backoff = milliseconds(100);
  options.chain.max_backoff = milliseconds(800);
  if (kernel.Chance(0.3)) options.sequencer.max_lag_bytes = 4000;  // less than most chunks
  options.parking = {.park_after = milliseconds(400), .park_slow_after = milliseconds(600)};
  engine_ = std::make_unique<Engine>(*store_, clock_, *background_, *links_, events_, options);
  engine_->SetSelf(identity.server);
  engine_->StartTicks(*background_);
  store_->Start(*engine_);
  reader_ = std::make_unique<ChunkReader>(*engine_, *store_);
  fetcher_ = std::make_unique<Fetcher>(*this);
  reconciler_ = std::make_unique<ReplicaReconciler>(*engine_, *store_, *fetcher_);
  handler_ =
      std::make_unique<appendfs::CommandHandler>(*engine_, *store_, *reconciler_, *membership_);
  FindMaster();
  heartbeat_ = std::make_unique<Heartbeat>(
      *engine_, *store_, *membership_, events_, *master_, clock_, node_.host.name,
      [this](const absl::Status& why) {
        world_.kernel.Fail(StrCat(node_.host.name, ": refused by the master: ", why.message()));
      });
  heartbeat_->SetProbe([this](const std::string& address, Duration timeout, auto done) {
    world_.ServerAt(address)->Probe(node_.host, timeout, std::move(done));
  });
  kernel.StartFiber(node_.host, [this] { heartbeat_->Run(); });
  Tick();
  return absl::OkStatus();
}

void ServerNode::Process::FindMaster() {
  if (world_.members.empty()) {
    master_ = std::make_unique<Master>(*this, world_.masters.front()->host.name, milliseconds(800));
    return;
  }
  std::vector<std::string> addresses;
  for (const MemberNode* member : world_.members) addresses.push_back(member->host.name);
  auto leader_client = std::make_unique<LeaderClient>(
      addresses, [this](const std::string& address, Duration timeout) {
        return std::make_unique<Master>(*this, address, timeout);
      });
  handler_->SetNewLeaderCallback([this, leader_client =
                                            leader_client.get()](const v1::GreetRequest& request) {
    leader_client->Follow(request.master(), {request.masters().begin(), request.masters().end()});
    events_.Wake();
  });
  master_ = std::move(leader_client);
}

LinkAuthorizer ServerNode::Process::MakeAuthorizer() {
  return {world_.guests ? std::make_shared<Subject>(world_.guests->host()) : nullptr, *grants_};
}

void ServerNode::Process::LearnGrantKeys() {
  if (!world_.guests) return;
  node_.grant_keys_ = world_.guests->keys();
  grant_keys_.Set(node_.grant_keys_);
}

void ServerNode::Process::NoticePowerLoss() {
  if (!node_.disk.power_is_off()) return;
  world_.kernel.After({}, nullptr, [&world = world_, &node = node_, boot = node_.host.boot] {
    if (node.host.boot == boot) world.on_power_lost(node);
  });
}

void ServerNode::Process::Tick() {
  world_.kernel.After(Engine::kTickInterval, &node_.host, [this] {
    NoticePowerLoss();  // during a write outside the store
    for (auto& done : leases_.Expire(clock_.Monotonic())) std::move(done)();
    Tick();
  });
}

void ServerNode::Process::RunCommand(
    const std::function<void(appendfs::CommandHandler&)>& command) {
  world_.kernel.StartFiber(node_.host, [this, command] { command(*handler_); });
}

void ServerNode::Process::Read(const v1::ReadRequest& request, ChunkReader::Answer answer) {
  const absl::Status allowed =
      MakeAuthorizer().Check(ChunkHandle(request.handle()), request.grant(), v1::RIGHTS_READ);
  if (!allowed.ok()) return std::move(answer)(allowed);
  reader_->Read(request, std::move(answer));
}

absl::StatusOr<ReadResult> ServerNode::Process::Fetch(const v1::FetchRequest& request) {
  return reader_->Fetch(request);
}

absl::StatusOr<v1::TimeIndexResponse> ServerNode::Process::ReadTimes(
    const v1::TimeIndexRequest& request) {
  return reader_->ReadTimes(request);
}

void ServerNode::Process::TailLengths(const v1::TailLengthsRequest& request,
                                      absl::AnyInvocable<void(v1::TailLengthsResponse) &&> answer) {
  reader_->TailLengths(request, std::move(answer));
}

StreamId ServerNode::Process::AcceptClient(
    const std::shared_ptr<Stream>& stream, ClientId client, uint64_t origin,
    std::function<void(std::vector<v1::AppendOutcome>)> deliver) {
  auto sink = std::make_shared<Client>(*this, client, origin, stream, std::move(deliver));
  StreamId id = engine_->AddClient(sink);
  clients_[id] = std::move(sink);
  stream->OnBroken(1, [this, id] {
    clients_.erase(id);
    engine_->RemoveClient(id);
  });
  return id;
}

void ServerNode::Process::Append(std::vector<ClientBatch> batches,
                                 const std::vector<std::string>& grants) {
  if (world_.guests) {
    const auto client = clients_.find(batches.front().stream);
    if (client == clients_.end()) return;
    const std::shared_ptr<Client> sink = client->second;
    auto grant = grants.begin();
    std::erase_if(batches,
                  [&](const ClientBatch& batch) { return !sink->IsGranted(batch, *grant++); });
    sink->Flush();
  }
  engine_->Append(batches);
}

LengthLeaseTable::Watcher ServerNode::Process::AcceptWatcher(
    const std::shared_ptr<Stream>& stream, uint64_t origin,
    std::function<void(const LengthLeaseTable::Invalidation&)> on_invalidation) {
  const LengthLeaseTable::Watcher watcher = leases_.Join(origin);
  watchers_[watcher] = [stream,
                        on_invalidation](const LengthLeaseTable::Invalidation& invalidation) {
    stream->Send(1, [on_invalidation, invalidation] { on_invalidation(invalidation); });
  };
  stream->OnBroken(1, [this, watcher] {
    leases_.Leave(watcher);
    watchers_.erase(watcher);
  });
  return watcher;
}

void ServerNode::Process::WatchLengths(
    LengthLeaseTable::Watcher watcher, const v1::TailLengthsRequest& request,
    std::function<void(const v1::TailLengthsResponse&, Duration)> answer) {
  const Duration now = clock_.Monotonic();
  for (const auto& item : request.items())
    leases_.Watch(watcher, {ChunkHandle(item.handle())}, now + kLengthLease, now);
  TailLengths(request, [answer](const v1::TailLengthsResponse& response) {
    answer(response, kLengthLease * 9 / 10);
  });
}

void ServerNode::Process::OnInvalidationAck(LengthLeaseTable::Watcher watcher, uint64_t number) {
  for (auto& done : leases_.OnAck(watcher, number, clock_.Monotonic())) std::move(done)();
}

void ServerNode::Process::NotifyLeaseHolders(const std::vector<LengthChange>& changes,
                                             uint64_t origin, LengthLeaseTable::Done done) {
  LengthLeaseTable::ChangeResult begun =
      leases_.Change(changes, origin, clock_.Monotonic(), std::move(done));
  for (const LengthLeaseTable::Invalidation& invalidation : begun.invalidations)
    if (auto watcher = watchers_.find(invalidation.watcher); watcher != watchers_.end())
      watcher->second(invalidation);
  for (auto& each : begun.done) std::move(each)();
}

// --- the node ----------------------------------------------------------------------

ServerNode::ServerNode(World& world, std::string name) : world_(world) {
  host.name = std::move(name);
  world.network.Add(host.name, host);
}

ServerNode::~ServerNode() = default;

absl::Status ServerNode::Start() {
  process_ = std::make_unique<Process>(world_, *this);
  host.up = true;
  absl::Status status = process_->Start();
  if (!status.ok()) {
    world_.kernel.Die(host);
    process_ = nullptr;
    return status;
  }
  world_.checker->Started(*this);
  return status;
}

void ServerNode::Crash(bool power) {
  world_.kernel.Trace(host.name, power ? " loses power" : " is killed");
  world_.kernel.counts[power ? "power losses" : "kills"]++;
  if (power && !disk.power_is_off()) disk.FailPowerAfter(1);
  world_.checker->Stopped(*this);
  (void)id();
  // Two groups that were synced later prove that the corrupted group was synced.
  may_forget_ =
      groups_before_corruption_ > 0 && process_->store_->groups() < groups_before_corruption_ + 3;
  groups_before_corruption_ = 0;
  world_.kernel.Die(host);
  world_.network.BreakStreams(host);
  process_ = nullptr;
  power ? disk.Crash(world_.kernel.Random(~uint64_t{0})) : disk.Kill();
}

void ServerNode::Corrupt(const std::string& path, uint64_t offset, int bit, bool provable) {
  disk_corrupted = true;
  if (path.find("journal") == std::string::npos) data_corrupted_ = true;
  if (!provable)
    groups_before_corruption_ = process_ ? process_->store_->groups() + 1 : ~uint64_t{0} - 3;
  (void)disk.FlipBit(path, offset, bit);
}

void ServerNode::Probe(Host& from, Duration timeout, absl::AnyInvocable<void(bool) &&> done) {
  world_.network.Call<bool>(
      from, host, timeout, [](const Network::Reply<bool>& reply) { reply(true); },
      [done = std::move(done)](const absl::StatusOr<bool>& answer) mutable {
        std::move(done)(answer.ok());
      });
}

ChunkStore* ServerNode::store() { return process_ ? process_->store_.get() : nullptr; }
ServerId ServerNode::id() {
  if (process_) last_id_ = process_->store_->identity().server;
  return last_id_;
}
Engine* ServerNode::engine() { return process_ ? process_->engine_.get() : nullptr; }

}  // namespace appendfs::sim
