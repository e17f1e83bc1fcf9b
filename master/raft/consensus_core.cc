#include "master/raft/consensus_core.h"

#include <algorithm>
#include <functional>

#include "common/planted.h"
#include "master/raft/master_list.h"

namespace appendfs {
namespace {

constexpr uint64_t kHeartbeatTicks = 2;
constexpr uint64_t kPromoteTicks = 7;
constexpr uint64_t kRetrySnapshotTicks = 33;
// A master with a slow disk delays its own campaign by this much, so that a faster one wins the
// election.
constexpr Duration kSlowNodeCampaignDelay = std::chrono::milliseconds(1500);
// A follower considers the leader unknown after this long without a message. A learner never
// campaigns, so its Raft node would report the last leader forever.
constexpr Duration kLeaderContactTimeout = std::chrono::seconds(1);

bool HasCaughtUp(const RawRaftNode::Progress& member, const RawRaftNode::State& leader) {
  return !member.needs_snapshot &&
         member.match_index + ConsensusCore::kMaxCaughtUpLag >= leader.last;
}

bool IsFromLeader(RawRaftNode::MessageKind kind) {
  return kind == RawRaftNode::MessageKind::kEntries ||
         kind == RawRaftNode::MessageKind::kHeartbeat ||
         kind == RawRaftNode::MessageKind::kSnapshot;
}

}  // namespace

RawRaftNode::Members ConsensusCore::MembersOf(const v1::MasterList& masters) {
  RawRaftNode::Members members;
  for (const v1::MasterMember& master : masters.masters())
    (master.votes() ? members.voters : members.learners).emplace_back(master.member_id());
  return members;
}

ConsensusCore::ConsensusCore(MemberId self, std::unique_ptr<RawRaftNode> engine,
                             const RawRaftNode::PersistedState& persisted, v1::MasterList masters,
                             Duration now, const LogRetentionOptions& retention_options)
    : self_(self),
      engine_(std::move(engine)),
      retention_(persisted, retention_options),
      rollback_(self, persisted),
      masters_(std::move(masters)),
      last_tick_(now),
      // This master may have acknowledged a leader's lease just before it restarted.
      no_vote_until_(PLANTED(kVoteAfterStart) ? now : now + kVoteHoldoff) {
  const RawRaftNode::Members members = MembersOf(masters_);
  if (members.voters == std::vector{self_} && !rollback_.rolled_back()) engine_->Campaign();
}

void ConsensusCore::Tick(Duration now) {
  if (now - last_tick_ < kTick) return;
  if (PLANTED(kMakeUpForTicks))
    for (Duration missed = now - last_tick_ - kTick; missed >= kTick; missed -= kTick)
      engine_->Tick();
  last_tick_ = now;
  ++ticks_;
  ReleaseHeldEntries();
  if (!rollback_.rolled_back()) engine_->Tick();
  const RawRaftNode::State state = engine_->state();
  if (state.leads)
    TickLeader(state, now);
  else
    non_quorum_voter_ = MemberId();
  AdvanceTransfer(state, now);
  rollback_.Tick(masters_, state, now);
  // Followers do not normally message each other, so heartbeats are needed to spread the rollback
  // status.
  if (!state.leads && ticks_ % kHeartbeatTicks == 0 && rollback_.AnyRolledBack(now))
    SendHeartbeats(now);
}

void ConsensusCore::SendHeartbeats(Duration now) {
  for (const v1::MasterMember& master : masters_.masters())
    if (const MemberId peer(master.member_id()); peer != self_)
      urgent_.push_back(MakeMessage(peer, /*urgent=*/true, "", now));
}

// Records the followers' acknowledgements only up to the applied index, not the commit index,
// because Raft counts the leader's own entries before they are synced.
void ConsensusCore::RecordAcknowledged(const RawRaftNode::State& state) {
  for (const RawRaftNode::Progress& member : engine_->progress())
    rollback_.RecordAcknowledged(member.member, std::min(member.match_index, state.applied));
}

void ConsensusCore::TickLeader(const RawRaftNode::State& state, Duration now) {
  if (std::exchange(led_term_, state.term) != state.term) led_since_ = now;
  RecordAcknowledged(state);
  if (ticks_ % kHeartbeatTicks == 0) SendHeartbeats(now);
  const auto voters = std::count_if(masters_.masters().begin(), masters_.masters().end(),
                                    [](const v1::MasterMember& master) { return master.votes(); });
  // An even number of voters needs a larger quorum, so in that case try to promote on every tick.
  if (ticks_ % kPromoteTicks == 0 || voters % 2 == 0) MaybePromoteLearner(state, now);
  non_quorum_voter_ = FindNonQuorumVoter(state, now);
  if (ticks_ % kRetrySnapshotTicks == 0)
    for (const RawRaftNode::Progress& member : engine_->progress())
      if (member.needs_snapshot) engine_->RetrySnapshot(member.member);
}

void ConsensusCore::MaybePromoteLearner(const RawRaftNode::State& state, Duration now) {
  size_t voters = 0;
  std::vector<MemberId> ready;
  for (const RawRaftNode::Progress& member : engine_->progress()) {
    const bool is_responsive = AckTimeInTerm(member.member, state.term) >= now - kVoteHoldoff;
    if (member.votes)
      ++voters;
    else if (is_responsive && member.match_index > 0 && HasCaughtUp(member, state))
      ready.push_back(member.member);
  }
  const size_t max_voters =
      (voters + ready.size() - 1) / 2 * 2 + 1;  // voters plus ready learners, rounded down to odd
  if (ready.empty() || voters >= max_voters) return;
  for (const v1::MasterMember& master : masters_.masters()) {
    if (MemberId(master.member_id()) != ready.front()) continue;
    v1::MasterChange change;
    *change.mutable_put() = master;
    change.mutable_put()->set_votes(true);
    Change(change, now);
    return;
  }
}

MemberId ConsensusCore::FindNonQuorumVoter(const RawRaftNode::State& state, Duration now) const {
  size_t voters = 0;
  RawRaftNode::Progress last;
  for (const RawRaftNode::Progress& member : engine_->progress()) {
    if (!member.votes) continue;
    ++voters;
    if (member.member == self_) continue;
    if (AckTimeInTerm(member.member, state.term) < now - kVoteHoldoff ||
        !HasCaughtUp(member, state))
      return MemberId();
    // The current non-quorum voter lags because its entries are held, so it keeps the role on a
    // tie.
    const bool is_last =
        member.match_index < last.match_index ||
        (member.match_index == last.match_index && member.member == non_quorum_voter_);
    if (!last.member || is_last) last = member;
  }
  return voters > 2 ? last.member : MemberId();
}

ConsensusCore::Message ConsensusCore::MakeMessage(MemberId peer, bool urgent, std::string raft,
                                                  Duration now) {
  Message message{.peer = peer, .urgent = urgent, .raft = std::move(raft)};
  const RawRaftNode::State state = engine_->state();
  message.rollback = rollback_.Status(state.committed);
  if (rollback_.rolled_back()) return message;
  if (state.leads) {
    message.term = state.term;
    message.sent = now;
    // The leader counts itself in the quorum behind its lease. So it must withhold its own vote for
    // the holdoff period too, even if a higher term deposes it first.
    no_vote_until_ = std::max(no_vote_until_, now + kVoteHoldoff);
  }
  if (const auto contact = leader_contacts_.find(peer); contact != leader_contacts_.end()) {
    message.acked_term = contact->second.term;
    message.acked_time = contact->second.sent;
  }
  return message;
}

void ConsensusCore::Receive(Message message, Duration now) {
  if (message.raft.empty()) {
    if (!CheckForRollback(message, 0, now)) return;
    if (message.term != 0) engine_->StepBeat(message.peer, message.term);
    const RawRaftNode::State state = engine_->state();
    OnLeaderMessage(message, state, now);
    OnFollowerAck(message, state);
    if (message.term != 0) urgent_.push_back(MakeMessage(message.peer, /*urgent=*/true, "", now));
    return;
  }
  const absl::StatusOr<RawRaftNode::Envelope> envelope = RawRaftNode::Read(message.raft);
  if (!envelope.ok() || envelope->from != message.peer) return;
  // The commit index in a heartbeat never exceeds what the follower has acknowledged.
  const bool is_heartbeat = envelope->kind == RawRaftNode::MessageKind::kHeartbeat;
  if (!CheckForRollback(message, is_heartbeat ? envelope->committed : 0, now)) return;
  // Ignore vote requests during the holdoff, except for a leadership transfer: there the old leader
  // has given up its lease.
  if (envelope->kind == RawRaftNode::MessageKind::kVoteRequest && !envelope->is_transfer &&
      now < no_vote_until_)
    return;
  if (IsFromLeader(envelope->kind))
    leader_committed_ =
        std::max({leader_committed_, envelope->committed, envelope->snapshot.index});
  if (envelope->kind == RawRaftNode::MessageKind::kSnapshot)
    OnSnapshotMessage(message, *envelope);
  else
    engine_->Step(message.raft);
  const RawRaftNode::State state = engine_->state();
  if (IsFromLeader(envelope->kind)) OnLeaderMessage(message, state, now);
  OnFollowerAck(message, state);
}

bool ConsensusCore::CheckForRollback(const Message& message, uint64_t acknowledged, Duration now) {
  rollback_.Receive(message.peer, message.rollback, message.term != 0, masters_, now);
  if (message.rollback.acknowledged().epoch() == rollback_.epoch())
    rollback_.RecordAcknowledged(self_, acknowledged);
  if (rollback_.rolled_back() && engine_->state().leads) engine_->StepDown();
  return !rollback_.rolled_back() && acknowledged <= rollback_.last_index();
}

void ConsensusCore::OnLeaderMessage(const Message& message, const RawRaftNode::State& state,
                                    Duration now) {
  if (message.term == 0 || message.term != state.term || message.peer != state.leader) return;
  no_vote_until_ = std::max(no_vote_until_, now + kVoteHoldoff);
  last_leader_message_ = now;
  LastLeaderContact& contact = leader_contacts_[message.peer];
  if (message.term > contact.term || (message.term == contact.term && message.sent > contact.sent))
    contact = {message.term, message.sent};
}

void ConsensusCore::OnFollowerAck(const Message& message, const RawRaftNode::State& state) {
  if (!state.leads || message.acked_term != state.term) return;
  if (acks_term_ != state.term) acks_.clear();
  acks_term_ = state.term;
  Duration& acked = acks_[message.peer];
  acked = std::max(acked, message.acked_time);
  if (message.raft.empty()) engine_->StepBeatAnswer(message.peer, state.term);
}

// Handles the leader's order to fetch a snapshot. The Raft node sees the snapshot only once the
// tables have arrived, because only then can it continue from them.
void ConsensusCore::OnSnapshotMessage(const Message& message,
                                      const RawRaftNode::Envelope& envelope) {
  if (envelope.snapshot.index <= engine_->state().committed) return engine_->Step(message.raft);
  engine_->StepBeat(message.peer, envelope.term);
  if (fetch_ && fetch_->requested) return;
  resync_.reset();
  fetch_ = SnapshotFetch{.from = message.peer, .position = envelope.snapshot};
}

std::optional<ConsensusCore::SnapshotRequest> ConsensusCore::TakeSnapshotRequest() {
  if (!fetch_ || std::exchange(fetch_->requested, true)) return std::nullopt;
  return SnapshotRequest{fetch_->from, fetch_->position.index};
}

void ConsensusCore::Resync(MemberId from, Duration now) {
  const RawRaftNode::State state = engine_->state();
  if (fetch_ || resync_ || state.leads) return;
  PinLogFrom(state.applied, now + kSnapshotLogPin);
  fetch_ = SnapshotFetch{.from = from, .position = {.index = state.applied}, .is_resync = true};
}

void ConsensusCore::OnSnapshotFetched(LogPosition position, v1::MasterList masters) {
  if (!fetch_) return;
  if (std::exchange(fetch_->is_resync, false)) {
    resync_ = FetchedSnapshot{position, std::move(masters)};
    return fetch_.reset();
  }
  fetched_ = FetchedSnapshot{position, std::move(masters)};
}

bool ConsensusCore::FetchesFromFormerLeader() const {
  const MemberId leader = engine_->state().leader;
  return fetch_ && !fetched_ && leader && leader != fetch_->from;
}

std::optional<uint64_t> ConsensusCore::KnownCommitIndex(Duration now) const {
  const RawRaftNode::State state = engine_->state();
  if (state.leads) return state.committed;
  if (rollback_.rolled_back()) return std::nullopt;
  if (fetch_ || resync_ || leader_committed_ == 0 ||
      now - last_leader_message_ > kLeaderContactTimeout)
    return std::nullopt;
  return std::max(leader_committed_, state.committed);
}

bool ConsensusCore::Propose(uint64_t term, std::string_view data) {
  const RawRaftNode::State state = engine_->state();
  return state.leads && state.term == term && began_term_ == term &&
         !(transfer_ && transfer_->triggered) && engine_->Propose(data);
}

bool ConsensusCore::Change(const v1::MasterChange& change, Duration now) {
  if (!engine_->state().leads || transfer_) return false;
  // A leader that removed itself would exit before the others learn of the change. The next leader
  // removes it instead.
  if (MemberId(change.removed()) == self_) {
    TransferLeadership(MemberId(), now);
    return false;
  }
  const std::string data = change.SerializeAsString();
  if (!change.has_put())
    return engine_->ProposeMember(RawRaftNode::Change::kRemove, MemberId(change.removed()), data);
  return engine_->ProposeMember(
      change.put().votes() ? RawRaftNode::Change::kAddVoter : RawRaftNode::Change::kAddLearner,
      MemberId(change.put().member_id()), data);
}

bool ConsensusCore::TransferLeadership(MemberId to, Duration now) {
  const LeaderStatus leader_status = this->leader_status(now);
  if (!leader_status.leads) return false;
  const RawRaftNode::State state = engine_->state();
  std::optional<RawRaftNode::Progress> next;
  for (const RawRaftNode::Progress& member : engine_->progress()) {
    if (!member.votes || member.member == self_ || (to && member.member != to)) continue;
    if (AckTimeInTerm(member.member, leader_status.term) < now - kVoteHoldoff) continue;
    // Raft would wait in vain for a lagging target, and commit nothing in the meantime.
    if (!HasCaughtUp(member, state)) continue;
    if (!next || member.match_index > next->match_index) next = member;
  }
  if (!next) return false;
  ReleaseHeldEntries();
  const Duration granted = PLANTED(kHandOverWithLease)
                               ? now
                               : std::max({leader_status.lease_until, leased_before_change_, now});
  transfer_ = LeaderTransfer{leader_status.term, next->member, granted, granted + kVoteHoldoff};
  AdvanceTransfer(state, now);
  return true;
}

// Advances a leadership transfer. This master never renews its lease in this term, because the
// target may already be campaigning, and its vote requests bypass the holdoff. If the transfer
// times out, this master steps down, which starts a new term.
void ConsensusCore::AdvanceTransfer(const RawRaftNode::State& state, Duration now) {
  if (!transfer_) return;
  if (!state.leads || state.term != transfer_->term) return transfer_.reset();
  if (!transfer_->triggered && now >= transfer_->granted_until) {
    transfer_->triggered = true;
    engine_->TransferLeadership(transfer_->to);
  }
  if (now >= transfer_->deadline) engine_->StepDown();
}

std::optional<ConsensusCore::Work> ConsensusCore::Take(Duration now) {
  if (!HasWork()) return std::nullopt;
  if (IsResyncReady()) return TakeResync();
  if (fetched_) fetch_.reset();
  if (fetched_ && !rollback_.rolled_back())
    engine_->StepSnapshot(fetched_->position, MembersOf(fetched_->masters));
  Work work;
  PendingReady pending{engine_->Take(), std::nullopt};
  if (pending.ready) {
    RawRaftNode::Ready& ready = *pending.ready;
    if (ready.snapshot) Install(*ready.snapshot);
    work.install = ready.snapshot;
    if (!PLANTED(kForgetVote)) work.hard_state = std::move(ready.hard_state);
    retention_.Add(ready.entries);
    if (!ready.entries.empty()) rollback_.SetLastIndex(ready.entries.back().index);
    work.entries = std::move(ready.entries);
    AddMessages(std::move(ready.messages), work, now);
    for (RawRaftNode::Committed& committed : ready.committed) {
      if (committed.kind == RawRaftNode::Committed::Kind::kMember)
        leased_before_change_ = std::max(leased_before_change_, leader_status(now).lease_until);
      work.apply.push_back(ToEntry(committed));
    }
    work.trim = pending.trim = retention_.FindTrim(*engine_, now);
  }
  work.hard_state =
      rollback_.TakeStateToWrite(std::move(work.hard_state), !work.entries.empty(), now);
  work.drop_snapshot = fetched_ && !work.install;
  fetched_.reset();
  pending_ = std::move(pending);
  return work;
}

// Both the locally applied entries and those in the snapshot are committed, so only the entries
// after the snapshot have to be applied again.
ConsensusCore::Work ConsensusCore::TakeResync() {
  const FetchedSnapshot resync = *std::exchange(resync_, std::nullopt);
  pending_.emplace();
  Work work;
  work.drop_snapshot =
      engine_->state().leads || engine_->TermOf(resync.position.index) != resync.position.term;
  if (work.drop_snapshot) return work;
  work.resync = resync.position;
  masters_ = resync.masters;
  for (RawRaftNode::Committed& entry : engine_->AppliedFrom(resync.position.index + 1))
    work.apply.push_back(ToEntry(entry));
  return work;
}

void ConsensusCore::Install(LogPosition position) {
  if (fetched_) masters_ = fetched_->masters;
  resync_.reset();
  unsettled_ = MemberId();
  retention_.BeginAt(position.index);
  rollback_.SetLastIndex(position.index);
}

// The leader may send entries before it has synced them itself. They count as committed only after
// its own sync, too.
void ConsensusCore::AddMessages(std::vector<RawRaftNode::Message> messages, Work& work,
                                Duration now) {
  for (RawRaftNode::Message& message : messages) {
    if (rollback_.rolled_back() || SuppressesCampaign(message, now)) continue;
    const bool first = IsFromLeader(message.kind) || PLANTED(kAnswerUnsynced);
    const bool entries = message.kind == RawRaftNode::MessageKind::kEntries;
    Message made = MakeMessage(message.to, !entries, std::move(message.bytes), now);
    if (entries && message.to == non_quorum_voter_ && !transfer_)
      Hold(std::move(made), work);
    else
      (first ? work.first : work.then).push_back(std::move(made));
  }
}

void ConsensusCore::Hold(Message message, Work& work) {
  if (held_ && RawRaftNode::JoinEntries(held_->raft, message.raft))
    message.raft = std::move(held_->raft);
  else if (held_)
    work.first.push_back(*std::move(held_));
  held_ = std::move(message);
}

void ConsensusCore::ReleaseHeldEntries() {
  if (held_) urgent_.push_back(*std::exchange(held_, std::nullopt));
}

// Never suppresses a slow master's campaign if a leadership transfer started it: the old leader
// chose this master.
bool ConsensusCore::SuppressesCampaign(const RawRaftNode::Message& message, Duration now) const {
  if (message.kind != RawRaftNode::MessageKind::kVoteRequest) return false;
  if (!rollback_.MayCampaign()) return true;
  if (!slow_ || now >= last_leader_message_ + kSlowNodeCampaignDelay) return false;
  const absl::StatusOr<RawRaftNode::Envelope> envelope = RawRaftNode::Read(message.bytes);
  return envelope.ok() && !envelope->is_transfer;
}

ConsensusCore::Entry ConsensusCore::ToEntry(RawRaftNode::Committed& committed) {
  Entry entry{.position = committed.position, .data = std::move(committed.data)};
  if (committed.kind != RawRaftNode::Committed::Kind::kMember) return entry;
  v1::MasterChange change;
  if (change.ParseFromString(entry.data)) {
    if (change.has_put()) PutMember(masters_, change.put());
    if (change.removed() != 0) RemoveMember(masters_, change.removed());
    if (MemberId(change.removed()) == self_) removed_ = true;
  }
  entry.masters = masters_;
  return entry;
}

void ConsensusCore::Done(Duration now) {
  if (!pending_) return;
  const PendingReady pending = *std::exchange(pending_, std::nullopt);
  if (!pending.ready) return;
  bool changed = false;
  for (const RawRaftNode::Committed& entry : pending.ready->committed) {
    changed = entry.kind == RawRaftNode::Committed::Kind::kMember;
    if (changed) engine_->ApplyMember(entry);
    unsettled_ = changed ? entry.member : MemberId();
  }
  engine_->Advance();
  if (pending.trim) {
    engine_->Trim(pending.trim->index);
    retention_.Trimmed(pending.trim->index);
  }
  // Once the first entry of its term is applied, the leader's tables contain all earlier entries.
  const RawRaftNode::State state = engine_->state();
  for (const RawRaftNode::Committed& entry : pending.ready->committed)
    if (state.leads && entry.position.term == state.term) began_term_ = state.term;
  // Append a no-op after a membership change. A master that has this entry knows that the change is
  // committed, and campaigns with the new membership. If this leader failed before that, the
  // remaining masters might need it for a quorum.
  if (state.leads && changed) engine_->Propose("");
  if (state.leads && !pending.ready->committed.empty()) RecordAcknowledged(state);
  AdvanceTransfer(state, now);
}

Duration ConsensusCore::AckTimeInTerm(MemberId member, uint64_t term) const {
  const auto acked = acks_.find(member);
  return acks_term_ == term && acked != acks_.end() ? acked->second : Duration::min();
}

Duration ConsensusCore::LastAckTime(MemberId member) const {
  const RawRaftNode::State state = engine_->state();
  if (!state.leads || led_term_ != state.term) return Duration::max();
  return std::max(AckTimeInTerm(member, state.term), led_since_);
}

bool ConsensusCore::IsFollowedBy(MemberId member, Duration since) const {
  if (AckTimeInTerm(member, engine_->state().term) < since) return false;
  const auto progress = engine_->progress();
  return std::any_of(progress.begin(), progress.end(),
                     [&](const auto& one) { return one.member == member && !one.needs_snapshot; });
}

ConsensusCore::LeaderStatus ConsensusCore::leader_status(Duration now) const {
  const RawRaftNode::State state = engine_->state();
  LeaderStatus leader_status{.term = state.term, .leader = state.leader};
  if (!state.leads && now - last_leader_message_ > kLeaderContactTimeout)
    leader_status.leader = MemberId();
  const bool is_transferring = transfer_ && !PLANTED(kLeaseAfterHandOver);
  if (!state.leads || began_term_ != state.term || (is_transferring && transfer_->triggered))
    return leader_status;
  leader_status.leads = true;
  // The lease starts at the latest time that a quorum has acknowledged. No other master can be
  // elected without a vote from that quorum.
  std::vector<Duration> ack_times;
  for (const v1::MasterMember& master : masters_.masters())
    if (const MemberId member(master.member_id()); master.votes())
      ack_times.push_back(member == self_ ? now : AckTimeInTerm(member, state.term));
  std::sort(ack_times.begin(), ack_times.end(), std::greater<>());
  if (!ack_times.empty() && ack_times[ack_times.size() / 2] != Duration::min())
    leader_status.lease_until = ack_times[ack_times.size() / 2] + kLease;
  if (is_transferring)
    leader_status.lease_until = std::min(leader_status.lease_until, transfer_->granted_until);
  return leader_status;
}

}  // namespace appendfs
