#include "master/raft/raft_member.h"

#include <glog/logging.h>
#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <tuple>
#include <utility>

#include "common/protocol.h"
#include "common/security/credentials.h"
#include "common/str_cat.h"
#include "common/version.h"
#include "master/raft/consensus_core.h"
#include "master/raft/master_list.h"
#include "master/raft/table_changes.h"
#include "master/state/format.h"

namespace appendfs {
namespace {

constexpr Duration kSecond = std::chrono::seconds(1);
// A snapshot transfer from a former leader continues while it makes progress, because large tables
// take minutes.
constexpr Duration kSnapshotStallTimeout = std::chrono::seconds(1);
constexpr Duration kRepeatRollbackError = std::chrono::minutes(1);
// How long a master must have been without a leader before it accepts that it was removed. This
// is several elections.
constexpr Duration kAcceptRemovalAfter = std::chrono::seconds(3);

v1::ConsensusHello HelloOf(const ConsensusLog::Self& self, const std::string& address) {
  v1::ConsensusHello hello;
  *hello.mutable_version() = OurProtocol();
  hello.set_cluster_uuid(self.cluster_uuid);
  hello.set_from(self.member.value());
  hello.set_address(address);
  return hello;
}

bool HasIdentity(const IoThreads& links) {
  return links.credentials() && links.credentials()->identity();
}

}  // namespace

absl::StatusOr<std::unique_ptr<RaftMember>> RaftMember::Start(ConsensusLog& log,
                                                              MemberTables& tables,
                                                              SnapshotSource& source,
                                                              IoThreads& links, Options options) {
  APPENDFS_ASSIGN_OR_RETURN(RawRaftNode::PersistedState persisted, log.Read());
  if (const LogPosition copied = tables.snapshot_position(); persisted.start.index < copied.index) {
    APPENDFS_RETURN_IF_ERROR(log.BeginAt(copied));
    persisted.start = copied;
    persisted.entries.clear();
  }
  APPENDFS_ASSIGN_OR_RETURN(
      std::unique_ptr<RawRaftNode> engine,
      RawRaftNode::Open(log.self().member, persisted, ConsensusCore::MembersOf(tables.masters()),
                        tables.position().index));
  return std::unique_ptr<RaftMember>(new RaftMember(
      {log, tables, source, links}, std::move(options), std::move(engine), persisted));
}

RaftMember::RaftMember(const Dependencies& dependencies, Options options,
                       std::unique_ptr<RawRaftNode> engine,
                       const RawRaftNode::PersistedState& persisted)
    : options_(std::move(options)),
      self_(dependencies.log.self()),
      links_(dependencies.links, clock_, HelloOf(self_, options_.address),
             [this, &links = dependencies.links](const absl::Status& refusal) {
               OnRefused(refusal, HasIdentity(links));
             }),
      core_(std::make_unique<ConsensusCore>(self_.member, std::move(engine), persisted,
                                            dependencies.tables.masters(), clock_.Monotonic()),
            clock_, *this),
      checksummer_(clock_),
      context_{self_.member,
               core_,
               links_,
               member_list_,
               dependencies.log,
               dependencies.tables,
               dependencies.source,
               checksummer_,
               clock_},
      worker_(context_, [this](const absl::Status& why) { Fail(why); }),
      config_changer_(context_, worker_, ending_),
      checker_(context_, options_.consistency_check_interval) {
  const v1::MasterList masters = dependencies.tables.masters();
  worker_.SetMasters(masters.masters().empty() ? self_.masters : masters);
  rollback_epoch_ =
      core_.WithConst([](const ConsensusCore& core) { return core.rollback().epoch(); });
  worker_.Begin();
  ticker_ = std::thread([this] { RawRaftNode::RunOnGoThread([this] { RunTicker(); }); });
}

RaftMember::~RaftMember() {
  ending_.Notify();
  ticker_.join();
  core_.Stop();
  worker_.End();
  links_.End();  // open connections could still request a snapshot
}

void RaftMember::RunTicker() {
  pthread_setname_np(pthread_self(), "consensus-time");
  Duration now = clock_.Monotonic(), next = now, last_check = now;
  while (!ending_.WaitForNotificationWithTimeout(absl::FromChrono(next - now))) {
    now = clock_.Monotonic();
    if (now < next) continue;
    core_.Tick(now);
    const MemberId leader = core_.leader();
    if (leader == self_.member ? core_.LeadsFor() > Duration::zero() : bool{leader})
      in_quorum_at_ = now;
    if (now - last_check > kSecond) {
      last_check = now;
      PeriodicCheck();
    }
    next = now + ConsensusCore::kTick;
  }
}

void RaftMember::PeriodicCheck() {
  PingIfIsolated();
  CompareDisks();
  checker_.Poll();
  if (core_.WithConst([](const ConsensusCore& core) { return core.FetchesFromFormerLeader(); }))
    context_.source.CancelIfStalled(kSnapshotStallTimeout);
  LogRollback();
}

void RaftMember::LogRollback() {
  const auto [last, acknowledged, epoch] = core_.WithConst([](const ConsensusCore& core) {
    const RollbackDetector& rollback = core.rollback();
    return std::tuple(rollback.last_index(), rollback.acknowledged_index(), rollback.epoch());
  });
  LOG_IF(WARNING, std::exchange(rollback_epoch_, epoch) < epoch)
      << "most masters were started on old copies of their data directories; the masters continue "
         "with the newest log that any of them has";
  const Duration now = clock_.Monotonic();
  if (acknowledged <= last || now < next_rollback_error_) return;
  next_rollback_error_ = now + kRepeatRollbackError;
  LOG(ERROR) << "this master is refused because its data directory is an old copy: its log ends at "
             << "entry " << last << ", but it has acknowledged entry " << acknowledged
             << ". It does not vote or count for a quorum. Start it with its newest data "
                "directory, or, "
             << kRejoinAdvice;
}

// Sends a heartbeat to all masters unless there is a reachable one and a leader. A learner never
// requests votes, so otherwise it would not find out that it was removed.
void RaftMember::PingIfIsolated() {
  std::vector<ConsensusCore::Message> calls;
  const v1::MasterList masters = member_list_.masters();
  for (const v1::MasterMember& master : masters.masters()) {
    const MemberId member(master.member_id());
    if (member == self_.member) continue;
    if (links_.IsReachable(member) && core_.leader()) return;
    calls.push_back({.peer = member, .urgent = true});
  }
  links_.Send(std::move(calls));
}

// Compares the sync latency of this master's disk with that of its peers. A follower knows only the
// leader's latency; the leader knows all of them.
void RaftMember::CompareDisks() {
  const SyncTimes& syncs = worker_.storage().syncs();
  const Duration now = clock_.Monotonic();
  const uint64_t median = syncs.Median(now);
  links_.SetSyncLatencies(syncs.Slowest(now), median);
  bool has_peer = false, slow = false;
  const v1::MasterList masters = member_list_.masters();
  for (const v1::MasterMember& master : masters.masters()) {
    const MemberId member(master.member_id());
    if (member == self_.member || !links_.IsReachable(member)) continue;
    has_peer = true;
    slow = slow || IsMuchSlower(median, links_.peer_status(member).median_us);
  }
  // While no peer is reachable, keep the previous verdict on whether this master's disk is slow.
  if (has_peer) core_.With([&](ConsensusCore& core) { return core.SetSlow(slow), true; });
}

absl::Status RaftMember::Commit(uint64_t term, const Overlay& changes) {
  LockedConsensusCore::Proposal mine = worker_.NewProposal(term);
  const std::string entry = WriteTableChanges(mine.number, changes);
  const absl::Status agreed =
      worker_.Replicate(mine, [&](ConsensusCore& core) { return core.Propose(term, entry); });
  // Return NOT_LEADER even if the local disk has failed, because the other masters may have
  // committed the entry.
  return agreed.ok() ? agreed : MakeError(v1::NOT_LEADER, FromAbsl(agreed.message()));
}

void RaftMember::OnRefused(const absl::Status& refusal, bool has_identity) {
  if (HasReason(refusal, v1::STALE_COMMAND)) return Fail(refusal);
  // After a committed removal no leader talks to this master, and the refusal is repeated. While
  // there is a leader, a quorum contradicts the refusal, which may come from a master of an older
  // release that has lost its member file.
  if (HasReason(refusal, v1::WRONG_SERVER) &&
      clock_.Monotonic() - in_quorum_at_.load() >= kAcceptRemovalAfter)
    return Fail(refusal);
  LOG_EVERY_N(WARNING, 100)
      << "refused by another master: "
      << (HasReason(refusal, v1::WRONG_SERVER)
              ? "it claims that this master was removed, which no quorum has confirmed"
          : HasReason(refusal, v1::ACCESS_DENIED) && !has_identity
              ? "the cluster was closed while this master was down. Start it once "
                "with --join and a join token from 'appendfs admin invite master'"
              : refusal.message());
}

void RaftMember::Fail(const absl::Status& why) {
  if (!member_list_.Leave(why)) return;
  core_.Stop();
  if (ending_.HasBeenNotified()) return;
  LOG(ERROR) << "this master has stopped taking part in Raft: " << why.message();
  if (options_.on_failure) options_.on_failure(why);
}

void RaftMember::PinLogFrom(LogPosition position) {
  const Duration until = clock_.Monotonic() + ConsensusCore::kSnapshotLogPin;
  core_.With([&](ConsensusCore& core) { return core.PinLogFrom(position.index, until), true; });
}

absl::Status RaftMember::CatchUp() const {
  const std::optional<uint64_t> agreed = core_.WithConst(
      [this](const ConsensusCore& core) { return core.KnownCommitIndex(clock_.Monotonic()); });
  const Duration deadline = clock_.Monotonic() + kSecond;
  while (agreed && clock_.Monotonic() < deadline) {
    if (core_.WithConst([](const ConsensusCore& core) { return core.state().applied; }) >= *agreed)
      return absl::OkStatus();
    if (ending_.WaitForNotificationWithTimeout(absl::FromChrono(ConsensusCore::kTick))) break;
  }
  return MakeError(v1::NOT_READY, StrCat("master ", options_.address,
                                         " does not have all metadata yet: try another master"));
}

// --- messages between masters ---------------------------------------------------------------

void RaftMember::Send(std::vector<ConsensusCore::Message> messages) {
  links_.Send(std::move(messages));
}

void RaftMember::OnChange() {
  if (options_.on_change && !ending_.HasBeenNotified()) options_.on_change();
}

std::shared_ptr<FrameLink::Owner> RaftMember::Serve(const std::shared_ptr<FrameLink>& link) {
  std::shared_ptr<void> life = links_.Add(link);
  if (life == nullptr) return nullptr;
  MemberStream::Sink& sink = *this;
  return std::make_shared<MemberStream>(link, std::move(life), sink);
}

absl::Status RaftMember::Admit(const v1::ConsensusMessage& first, uint64_t identity) {
  const v1::ConsensusHello& hello = first.hello();
  if (hello.cluster_uuid() != self_.cluster_uuid)
    return MakeError(v1::WRONG_CLUSTER,
                     StrCat(options_.address, " is a master of cluster ", self_.cluster_uuid));
  const v1::MasterList masters = member_list_.masters();
  APPENDFS_RETURN_IF_ERROR(CheckBelongs(masters, hello));
  if (masters.generation() != 0 && hello.generation() > masters.generation()) {
    Fail(MakeError(
        v1::STALE_COMMAND,
        StrCat("this master is obsolete, because the cluster was recovered without it at ",
               hello.address(), ": ", kRejoinAdvice)));
    return MakeError(
        v1::NOT_READY,
        StrCat(options_.address, " is an obsolete master from before the cluster was recovered"));
  }
  if (MemberId(hello.to()) != self_.member)
    return MakeError(v1::NOT_READY,
                     StrCat(options_.address, " is master ", self_.member, ", not ", hello.to()));
  APPENDFS_RETURN_IF_ERROR(CheckServerRelease(*context_.tables.Snapshot(), hello.version(),
                                              StrCat("master ", hello.address())));
  const v1::MasterMember* const known = FindMember(masters, MemberId(hello.from()));
  if (known != nullptr && known->address() != hello.address()) {
    LOG_EVERY_N(WARNING, 100)
        << "master " << hello.from() << " is at " << hello.address()
        << " now, but the other masters know it as " << known->address()
        << ": restart it at that address (--listen, --advertise), or remove it "
           "('appendfs admin masters remove "
        << known->address() << "'), move its data directory aside and start it with --join";
  }
  links_.OnHello(hello, first.program_version(), identity);
  return absl::OkStatus();
}

absl::Status RaftMember::Receive(const v1::ConsensusMessage& header,
                                 ConsensusCore::Message message) {
  APPENDFS_RETURN_IF_ERROR(member_list_.CheckIsMember(message.peer));
  links_.OnMessage(message.peer, header);
  core_.Receive(std::move(message));
  return absl::OkStatus();
}

// --- status for operators ------------------------------------------------------------------------

v1::ListMastersResponse RaftMember::List() const {
  const v1::MasterList masters = member_list_.masters();
  std::map<MemberId, Duration> last_acks;
  std::map<MemberId, bool> rolled_back;
  const auto [last, unsettled, progress] = core_.WithConst([&](const ConsensusCore& core) {
    for (const v1::MasterMember& master : masters.masters()) {
      const MemberId member(master.member_id());
      last_acks[member] = core.LastAckTime(member);
      rolled_back[member] = core.rollback().IsRolledBack(member, clock_.Monotonic());
    }
    return std::tuple(core.state().last, core.unsettled(), core.progress());
  });
  v1::ListMastersResponse list;
  list.set_self(self_.member.value());
  list.set_generation(masters.generation());
  list.set_leader_changes(core_.leader_changes());
  const MemberId leader = core_.leader();
  for (const v1::MasterMember& master : masters.masters()) {
    const MemberId member(master.member_id());
    v1::MasterState& state = *list.add_masters();
    *state.mutable_member() = master;
    if (member == unsettled) state.mutable_member()->set_votes(false);
    state.set_leads(member == leader);
    state.set_rolled_back(rolled_back[member]);
    state.set_differs(checker_.Differs(member));
    state.set_damage(checker_.DamageOf(member));
    if (auto configuration = links_.ConfigurationOf(member))
      *state.mutable_configuration() = *std::move(configuration);
    for (const RawRaftNode::Progress& one : progress)
      // A master that needs a snapshot counts as missing the whole log.
      if (one.member == member)
        state.set_behind(one.needs_snapshot ? last : last - std::min(last, one.match_index));
    if (member == self_.member) {
      state.set_reachable(!state.rolled_back());
      state.set_sync_us(worker_.storage().syncs().Slowest(clock_.Monotonic()));
      state.set_usual_sync_us(worker_.storage().syncs().Median(clock_.Monotonic()));
      state.set_program_version(ProgramVersion());
      state.set_protocol(OurProtocol().current());
      state.set_disk_full(links_.is_own_disk_full());
      continue;
    }
    const MemberLinks::PeerStatus peer = links_.peer_status(member);
    // A follower that can send to the leader but not receive from it counts as unreachable.
    const Duration last_contact = std::min(peer.last_message, last_acks[member]),
                   now = clock_.Monotonic();
    state.set_reachable(last_contact > now - kSecond && !state.rolled_back());
    if (last_contact != Duration::min())
      state.set_silent_ms(static_cast<uint64_t>(
          std::chrono::duration_cast<std::chrono::milliseconds>(now - last_contact).count()));
    state.set_sync_us(peer.sync_us);
    state.set_usual_sync_us(peer.median_us);
    state.set_program_version(peer.program_version);
    state.set_protocol(peer.protocol);
    state.set_identity(peer.identity);
    state.set_disk_full(peer.disk_full);
    state.set_disk_low(peer.disk_low);
    state.set_identity_error(peer.identity_error);
  }
  return list;
}

}  // namespace appendfs
