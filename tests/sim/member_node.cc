#include "tests/sim/member_node.h"

#include <algorithm>
#include <utility>

#include "master/base/leader_lease.h"
#include "master/calls/lease_check.h"
#include "master/raft/master_list.h"
#include "master/raft/table_changes.h"
#include "tests/sim/raft_invariant_checker.h"
#include "tests/sim/world.h"

namespace appendfs::sim {
namespace {

// Retain little of the log, so that lagging masters need snapshots. Some masters retain so little
// that the log would be trimmed before a snapshot has arrived.
constexpr LogRetentionOptions kShortLog = {
    .target_bytes = 20'000, .max_bytes = 60'000, .min_trim_bytes = 3'000};
constexpr LogRetentionOptions kTinyLog = {
    .target_bytes = 1'000, .max_bytes = 2'000, .min_trim_bytes = 300};
constexpr Duration kSnapshotLogPin = seconds(2);
constexpr Duration kClientsLease = milliseconds(900);

}  // namespace

// Commits the groups of one leader's metadata log through Raft.
class MemberNode::Committer final : public SimMetaLog::Committer {
 public:
  Committer(MemberNode& node, uint64_t term) : node_(node), term_(term) {}

  void Commit(std::shared_ptr<const Overlay> changes, std::vector<v1::MetaOp> operations,
              std::function<void()> done) override;
  void Applied(uint64_t proposal) {
    if (proposal != 0 && proposal == proposal_) std::exchange(done_, nullptr)();
  }

 private:
  MemberNode& node_;
  const uint64_t term_;
  uint64_t proposal_ = 0;
  std::function<void()> done_;
};

class MemberNode::Lease final : public LeaderLease {
 public:
  Lease(const MemberNode& node, uint64_t term) : node_(node), term_(term) {}
  Duration LeadsFor() const override {
    const Duration now = node_.clock_.Monotonic();
    if (!node_.core_) return {};
    const ConsensusCore::LeaderStatus status = node_.core_->leader_status(now);
    if (!status.leads || status.term != term_) return {};
    return std::max(status.lease_until - now, Duration::zero());
  }

 private:
  const MemberNode& node_;
  const uint64_t term_;
};

struct MemberNode::Leading {
  Leading(MemberNode& node, uint64_t in_term)
      : term(in_term),
        committer(node, in_term),
        lease(node, in_term),
        leader_state({node.world_, node.host, node.clock_, node.now_.tables, committer,
                      node.image_.get(), lease, node}) {}
  const uint64_t term;
  Committer committer;
  Lease lease;
  SimLeader leader_state;
  bool begun = false;
};

void MemberNode::Committer::Commit(std::shared_ptr<const Overlay> changes,
                                   std::vector<v1::MetaOp> operations, std::function<void()> done) {
  // Without changes, only confirm the leadership, as ReplicatedTables::Confirm does.
  if (!changes) {
    if (node_.leading_ && node_.leading_->term == term_ && node_.leading_->lease.Leads())
      return done();
    changes = std::make_shared<const Overlay>(&node_.now_.tables);
    operations.clear();
  }
  proposal_ = node_.world_.kernel.Random(~uint64_t{0}) | 1;
  done_ = std::move(done);
  node_.world_.raft_checker->Proposes(proposal_, std::move(operations));
  if (node_.core_->Propose(term_, WriteTableChanges(proposal_, *changes))) return node_.Advance();
  const ConsensusCore::LeaderStatus status = node_.core_->leader_status(node_.clock_.Monotonic());
  if (status.leads && status.term == term_ && !node_.core_->removed())
    node_.world_.kernel.Fail(StrCat(node_.host.name, " is the leader, but rejects a proposal"));
}

// --- the node ------------------------------------------------------------------------------

MemberNode::MemberNode(World& world, MemberId member, Disk disk)
    : MasterNode(world, StrCat("master", member)),
      member_(member),
      clock_(world.kernel, milliseconds(world.kernel.Random(2000)),
             (static_cast<double>(world.kernel.Random(101)) - 50) / 1000, &host),
      log_({member, "", disk.masters}, disk.position),
      flushed_(std::move(disk)) {}

MemberNode::~MemberNode() = default;

absl::Status MemberNode::Start() {
  now_ = flushed_;
  APPENDFS_ASSIGN_OR_RETURN(LoadedChunks chunks, ReadChunks(now_.tables));
  image_ = std::make_unique<ChunkMapCache>(std::move(chunks));
  APPENDFS_ASSIGN_OR_RETURN(const RawRaftNode::PersistedState before, log_.Read());
  // The master crashed after installing a snapshot, before it reset its log.
  if (before.start.index < now_.copied_at.index)
    APPENDFS_RETURN_IF_ERROR(log_.BeginAt(now_.copied_at));
  APPENDFS_ASSIGN_OR_RETURN(const RawRaftNode::PersistedState persisted, log_.Read());
  if (persisted.start.index > now_.position.index)
    return MakeError(v1::INPUT_OUTPUT, StrCat("its log begins at entry ", persisted.start.index,
                                              ", and its tables end at ", now_.position.index));
  APPENDFS_ASSIGN_OR_RETURN(
      auto engine, RawRaftNode::Open(member_, persisted, ConsensusCore::MembersOf(now_.masters),
                                     now_.position.index));
  core_ = std::make_unique<ConsensusCore>(member_, std::move(engine), persisted, now_.masters,
                                          clock_.Monotonic(),
                                          world_.kernel.Chance(0.2) ? kTinyLog : kShortLog);
  host.up = true;
  ScheduleTick();
  ScheduleFlush();
  Advance();
  return absl::OkStatus();
}

void MemberNode::Crash(bool power) {
  Kernel& kernel = world_.kernel;
  kernel.Trace(host.name, power ? " loses power" : " is killed");
  kernel.counts["master kills"]++;
  kernel.Die(host);
  leading_ = nullptr;
  deposed_.clear();
  core_ = nullptr;
  copy_.reset();
  snapshot_readers_.clear();
  // A write in flight reaches the disk either completely or not at all.
  if (writing_ && kernel.Chance(power ? 0.3 : 0.7))
    (void)log_.Write(writing_->hard_state, writing_->entries);
  writing_ = nullptr;
  log_.Crash(power && kernel.Chance(0.5));
}

SimLeader* MemberNode::leader_state() {
  return leading_ && leading_->begun ? &leading_->leader_state : nullptr;
}

void MemberNode::OnAnswer(bool logged, uint64_t incarnation) {
  world_.raft_checker->Answers(host.name, incarnation, logged);
  if (leader_state() == nullptr || leader_state()->incarnation() != incarnation) return;
  // Assume that the client caches the response for as long as its lease allows.
  const Duration granted = ClampToLeaderLease(leading_->lease, kClientsLease);
  if (granted > Duration::zero())
    world_.raft_checker->Leads(host.name, leading_->term, RealTime(clock_.Monotonic() + granted));
}

void MemberNode::ScheduleTick() {
  Kernel& kernel = world_.kernel;
  kernel.After(ConsensusCore::kTick, &host, [this, &kernel, due = kernel.now()] {
    // After a pause, a master may process either its queued messages or the tick first.
    const bool late = kernel.now() > due + 2 * ConsensusCore::kTick && kernel.Chance(0.5);
    kernel.After(late ? microseconds(10) : Duration{}, &host, [this] {
      core_->Tick(clock_.Monotonic());
      Advance();
      ScheduleTick();
    });
  });
}

void MemberNode::ScheduleFlush() {
  Kernel& kernel = world_.kernel;
  kernel.After(kernel.Between(milliseconds(50), milliseconds(1500)), &host, [this, &kernel] {
    kernel.After(kernel.Between(milliseconds(1), milliseconds(30)), &host, [this, then = now_] {
      // A snapshot that was installed meanwhile is already durable.
      if (then.copied_at == flushed_.copied_at) {
        flushed_ = then;
        core_->Flushed(then.position.index);
      }
      ScheduleFlush();
    });
  });
}

void MemberNode::Send(std::vector<ConsensusCore::Message> messages) {
  for (ConsensusCore::Message& message : messages) {
    MemberNode* const to = world_.Member(message.peer);
    if (to == nullptr) continue;
    message.peer = member_;
    world_.network.Post(host, to->host,
                        [to, message = std::move(message)] { to->Receive(message); });
  }
}

void MemberNode::Receive(ConsensusCore::Message message) {
  core_->Receive(std::move(message), clock_.Monotonic());
  if (core_->rollback().rolled_back())
    world_.kernel.Fail(StrCat(host.name, " is wrongly refused as rolled back"));
  Advance();
}

void MemberNode::Advance() {
  Send(core_->TakeUrgent());
  UpdateLeadership();
  if (const auto order = core_->TakeSnapshotRequest()) CopyTables(*order);
  if (auto work = core_->Take(clock_.Monotonic())) Begin(*std::move(work));
}

void MemberNode::UpdateLeadership() {
  const Duration now = clock_.Monotonic();
  const RawRaftNode::State state = core_->state();
  if (state.leads) world_.raft_checker->Leads(host.name, state.term, {});
  if (state.leads && on_elected) std::exchange(on_elected, nullptr)();
  const ConsensusCore::LeaderStatus status = core_->leader_status(now);
  if (status.leads && status.lease_until > Duration::zero())
    world_.raft_checker->Leads(host.name, status.term, RealTime(status.lease_until));
  if (leading_ && (!status.leads || status.term != leading_->term)) Depose();
  if (leading_ || !status.leads) return;
  leading_ = std::make_shared<Leading>(*this, status.term);
  world_.kernel.Trace(host.name, " begins to lead in term ", status.term);
  leading_->leader_state.StartReplicated([this, leading = leading_.get()] {
    leading->begun = true;
    world_.kernel.Trace(host.name, " leads as incarnation ", leading->leader_state.incarnation());
    world_.raft_checker->Begins(host.name, leading->leader_state.incarnation());
  });
}

// The leader's state is destroyed after a short delay, as stopping it takes time in the product.
void MemberNode::Depose() {
  world_.kernel.Trace(host.name, " leads no longer");
  deposed_.push_back(std::move(leading_));
  world_.kernel.After(world_.kernel.Between({}, milliseconds(20)), &host,
                      [this] { deposed_.erase(deposed_.begin()); });
}

// --- processing the core's output --------------------------------------------------------------

void MemberNode::Begin(ConsensusCore::Work work) {
  Send(std::move(work.first));
  auto shared = std::make_shared<ConsensusCore::Work>(std::move(work));
  if (shared->drop_snapshot) copy_.reset();
  if (shared->install) return Install(shared);
  Write(shared);
}

void MemberNode::Install(const std::shared_ptr<ConsensusCore::Work>& work) {
  Kernel& kernel = world_.kernel;
  if (!copy_ || copy_->position != *work->install)
    return kernel.Fail(StrCat(host.name, " must install a snapshot that it has not received"));
  now_ = flushed_ = *std::exchange(copy_, std::nullopt);
  now_.copied_at = flushed_.copied_at = now_.position;
  if (auto chunks = ReadChunks(now_.tables); chunks.ok())
    image_ = std::make_unique<ChunkMapCache>(*std::move(chunks));
  kernel.Trace(host.name, " has copied the tables as of entry ", now_.position.index);
  world_.raft_checker->Copied(host.name, now_.position, now_.tables);
  kernel.After(kernel.Between({}, milliseconds(1)), &host, [this, work] {
    (void)log_.BeginAt(*work->install);
    Write(work);
  });
}

void MemberNode::Write(const std::shared_ptr<ConsensusCore::Work>& work) {
  if (work->hard_state.empty() && work->entries.empty()) return Finish(work);
  Kernel& kernel = world_.kernel;
  writing_ = work;
  const bool slow = host.slow_disk_until > kernel.now() || kernel.Chance(0.05);
  const Duration sync = throttled_until > kernel.now()
                            ? kernel.Between(milliseconds(200), milliseconds(1000))
                            : kernel.Between(microseconds(100), milliseconds(slow ? 50 : 1));
  kernel.After(sync, &host, [this, work] {
    writing_ = nullptr;
    (void)log_.Write(work->hard_state, work->entries);
    if (on_synced && !work->entries.empty()) std::exchange(on_synced, nullptr)();
    Finish(work);
  });
}

void MemberNode::Finish(const std::shared_ptr<ConsensusCore::Work>& work) {
  Send(std::move(work->then));
  for (const ConsensusCore::Entry& entry : work->apply) Apply(entry);
  if (work->trim) Trim(*work->trim);
  core_->Done(clock_.Monotonic());
  if (core_->holds_entries())
    world_.kernel.After(ConsensusCore::kQuorumWait, &host, [this, last = core_->state().last] {
      if (core_->state().committed >= last) return;
      core_->ReleaseHeldEntries();
      Advance();
    });
  if (core_->removed() && !std::exchange(gone_, true))
    world_.kernel.After({}, nullptr, [this] { Crash(false); });
  // Continue in a new event, because recursion could get deep.
  world_.kernel.After({}, &host, [this] { Advance(); });
}

void MemberNode::Trim(LogPosition start) {
  std::erase_if(snapshot_readers_, [&](const SnapshotReader& reader) {
    return reader.until <= clock_.Monotonic() ||
           reader.node->log_.furthest() >= log_.start().index ||
           FindMember(now_.masters, reader.node->member_) == nullptr;
  });
  for (const SnapshotReader& reader : snapshot_readers_)
    if (start.index > reader.index)
      world_.kernel.Fail(StrCat(host.name, " trims its log up to entry ", start.index, ", and ",
                                reader.node->host.name, " copies its tables as of ", reader.index));
  (void)log_.Trim(start);
}

void MemberNode::Apply(const ConsensusCore::Entry& entry) {
  const absl::StatusOr<uint64_t> proposal = ApplyEntry(entry, now_.tables, image_.get());
  if (!proposal.ok())
    return world_.kernel.Fail(StrCat(host.name, ": ", proposal.status().message()));
  now_.position = entry.position;
  if (entry.masters) now_.masters = *entry.masters;
  world_.raft_checker->Applied(host.name, entry, now_.tables);
  if (!leading_) return;
  if (on_applied && *proposal != 0) std::exchange(on_applied, nullptr)();
  leading_->committer.Applied(*proposal);
}

void MemberNode::CopyTables(const ConsensusCore::SnapshotRequest& order) {
  MemberNode* const from = world_.Member(order.from);
  if (from == nullptr) return core_->OnSnapshotFailed();
  Kernel& kernel = world_.kernel;
  kernel.Trace(host.name, " copies the tables of ", from->host.name);
  world_.network.Call<Disk>(
      host, from->host, seconds(1),
      [this, from, &kernel, min_index = order.min_index](Network::Reply<Disk> reply) {
        if (from->now_.position.index < min_index)
          return reply(MakeError(v1::NOT_READY, "the source is behind too"));
        const SnapshotReader reader{this, from->now_.position.index,
                                    from->clock_.Monotonic() + kSnapshotLogPin};
        from->core_->PinLogFrom(reader.index, reader.until);
        from->snapshot_readers_.push_back(reader);
        kernel.After(kernel.Between(milliseconds(1), milliseconds(300)), &from->host,
                     [reply, disk = from->now_] { reply(disk); });
      },
      [this](absl::StatusOr<Disk> copy) {
        if (!copy.ok()) {
          core_->OnSnapshotFailed();
        } else {
          copy_ = *std::move(copy);
          core_->OnSnapshotFetched(copy_->position, copy_->masters);
        }
        Advance();
      });
}

// --- for operators and checkers ------------------------------------------------------------------

v1::ListMastersResponse MemberNode::List() const {
  v1::ListMastersResponse list;
  list.set_self(member_.value());
  list.set_generation(now_.masters.generation());
  for (const v1::MasterMember& master : now_.masters.masters()) {
    v1::MasterState& state = *list.add_masters();
    *state.mutable_member() = master;
    state.set_leads(core_ && MemberId(master.member_id()) == core_->state().leader);
  }
  return list;
}

bool MemberNode::TransferLeadership() {
  if (!core_ || !core_->TransferLeadership(MemberId(), clock_.Monotonic())) return false;
  world_.kernel.Trace(host.name, " transfers the leadership");
  Advance();
  return true;
}

bool MemberNode::Change(const v1::MasterChange& change) {
  if (!core_ || !core_->Change(change, clock_.Monotonic())) return false;
  Advance();
  return true;
}

std::string MemberNode::DiffChunkMap() const {
  const absl::StatusOr<LoadedChunks> read = ReadChunks(now_.tables);
  if (!read.ok()) return std::string(read.status().message());
  auto describe = [](const LoadedChunks& chunks) {
    std::map<ChunkHandle, std::string> descriptions;
    for (const auto& [handle, chunk] : chunks.at_rest)
      descriptions[handle] = StrCat(chunk.length(), " bytes, crc ", chunk.crc32c(), ", epoch ",
                                    chunk.epoch(), chunk.parked() ? ", parked" : ", sealed");
    for (const v1::Chunk& chunk : chunks.open)
      descriptions[ChunkHandle(chunk.handle())] = chunk.SerializeAsString();
    return descriptions;
  };
  const auto cached = describe(image_->Copy()), scanned = describe(*read);
  for (const auto& [handle, what] : scanned)
    if (const auto at = cached.find(handle); at == cached.end() || at->second != what)
      return StrCat("chunk=", handle, " is ", at == cached.end() ? "not there" : "another");
  for (const auto& [handle, what] : cached)
    if (!scanned.contains(handle)) return StrCat("chunk=", handle, " is there still");
  return "";
}

}  // namespace appendfs::sim
