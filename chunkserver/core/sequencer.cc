#include "chunkserver/core/sequencer.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "absl/container/inlined_vector.h"
#include "chunkserver/core/time_index.h"
#include "common/invariants.h"
#include "common/planted.h"
#include "common/stamps.h"
#include "common/str_cat.h"

namespace appendfs {

Sequencer::Sequencer(Setup setup, const Options& options, Output& output)
    : handle_(setup.handle),
      epoch_(setup.epoch),
      base_offset_(setup.base_offset),
      capacity_(setup.capacity),
      self_(setup.self),
      options_(options),
      chain_policy_(setup.chain_policy),
      output_(output),
      dedup_table_(std::move(setup.dedup_table)),
      new_clients_(dedup_table_.ClientsSince(setup.base_offset)),
      time_spans_(setup.time_spans),
      stamps_(setup.stamps),
      accepted_(setup.length),
      committed_(setup.length),
      accepted_mtime_ns_(setup.mtime_ns),
      committed_mtime_ns_(setup.length > 0 ? setup.mtime_ns : 0),
      read_index_(setup.epoch.value() << 32) {
  members_.push_back({self_, setup.length});
  for (ServerId id : setup.members)
    if (id != self_) members_.push_back({id, setup.length});
  ChooseNonQuorumMember();
}

void Sequencer::Append(const ClientBatch& batch, uint64_t wall_ns, Duration now) {
  last_append_ = now;
  if (stopped()) return Refuse(batch, stop_reason_);
  if (batch.epoch != epoch_)
    return Refuse(
        batch, MakeError(v1::STALE_EPOCH, StrCat("chunk=", handle_, " has epoch=", epoch_, ", not ",
                                                 batch.epoch, "; ask the master")));
  if (!batch.intact)
    return Refuse(batch, MakeError(v1::CHECKSUM_MISMATCH,
                                   StrCat("chunk=", handle_, " client=", batch.client,
                                          " sequence=", batch.sequence,
                                          ": the batch was corrupted in transit; send it again")));
  if (batch.payload.empty() || !batch.sequence || !batch.client)
    return Refuse(batch, MakeError(v1::INVALID, "a batch needs bytes, a client and a sequence"));
  if (batch.sequence <= dedup_table_.Last(batch.client) && !PLANTED(kDuplicateNewOffset)) {
    const DedupTable::Outcome* known = dedup_table_.Find(batch.client, batch.sequence);
    if (known != nullptr) return AnswerDuplicate(batch, *known);
    return Refuse(
        batch,
        MakeError(v1::SEQUENCE_FORGOTTEN,
                  StrCat("chunk=", handle_, " client=", batch.client, " sequence=", batch.sequence,
                         " is older than the entries in the deduplication table")));
  }
  if (absl::Status status = Accept(batch); !status.ok()) return Refuse(batch, std::move(status));
  Order(batch, wall_ns, now);
  if (batch.closes || time_spans_ >= options_.max_time_spans || stamps_ >= options_.max_stamps)
    Close();
  UpdateLag(now);
}

absl::Status Sequencer::CloseAsFull(const ClientBatch& batch) {
  Close();
  return MakeError(v1::CHUNK_FULL,
                   StrCat("chunk=", handle_, " is full; ask the master for the next"));
}

void Sequencer::Close() {
  if (full_) return;
  full_ = true;
  // Repeating the report makes the master fence the chunk, so the last batch gets a whole interval
  // to commit. An idle chunk gets no ticks, which leaves last_report_ far in the past.
  last_report_ = std::max(last_report_, last_append_);
  if (!EndIfDone()) output_.Report(FullEvent({}));
}

ChunkEvent Sequencer::FullEvent(std::vector<ServerId> holders) const {
  ChunkEvent event{ChunkEvent::Kind::kChunkFull, handle_, epoch_, self_, nullptr};
  event.end = std::make_shared<const ChunkEnd>(
      ChunkEnd{accepted_, accepted_mtime_ns_, dedup_table_.ToProto(), std::move(holders)});
  return event;
}

bool Sequencer::EndIfDone() {
  if (!full_ || end_ != nullptr || committed_ < accepted_ || LocalDurable() < accepted_)
    return false;
  if (chain_ != nullptr && chain_->IsCatchingUp()) return false;
  std::vector<ServerId> holders;
  for (const Member& member : members_)
    if (member.durable >= accepted_) holders.push_back(member.id);
  if (holders.size() < kWriteQuorum) return false;
  const ChunkEvent event = FullEvent(std::move(holders));
  end_ = event.end;
  FailQueries(read_index_.TakeAll(), ChunkEndedError());
  output_.Report(event);
  return true;
}

absl::Status Sequencer::ChunkEndedError() const {
  return MakeError(v1::CHUNK_FULL,
                   StrCat("chunk=", handle_, " has ended; the file continues in the next chunk"));
}

absl::Status Sequencer::Accept(const ClientBatch& batch) {
  if (batch.payload.size() > capacity_)
    return MakeError(v1::TOO_LARGE, StrCat("a batch of ", batch.payload.size(),
                                           " bytes is larger than a chunk of ", capacity_));
  if (full_ && !PLANTED(kGoOnAfterEnd)) return CloseAsFull(batch);
  Sequence last = dedup_table_.Last(batch.client);
  if (batch.predecessor > last && !PLANTED(kAcceptAfterGap))
    return MakeError(
        v1::PREDECESSOR_MISSING,
        StrCat("chunk=", handle_, " client=", batch.client, " sequence=", batch.sequence,
               " comes after ", batch.predecessor, ", but ", last, " is the last one here"));
  if (batch.conditional && batch.expected_offset != ToFileOffset(accepted_))
    return MakeError(v1::EOF_MISMATCH, StrCat("the file ends at ", ToFileOffset(accepted_),
                                              ", not at ", batch.expected_offset));
  if (batch.payload.size() > capacity_ - accepted_ || (!last && new_clients_ >= kMaxNewClients))
    return CloseAsFull(batch);
  return absl::OkStatus();
}

void Sequencer::Refuse(const ClientBatch& batch, absl::Status why) {
  output_.AnswerClient(batch.stream, {batch.handle, batch.epoch, batch.sequence, FileOffset(), 0,
                                      std::move(why), batch.payload.size()});
}

void Sequencer::AnswerDuplicate(const ClientBatch& batch, const DedupTable::Outcome& known) {
  // A retry has the same bytes. Acknowledging anything else would lose the second batch.
  if ((!known.log_offset && known.length != batch.payload.size()) ||
      known.crc32c.value_or(batch.crc32c) != batch.crc32c)
    return Refuse(
        batch,
        MakeError(
            v1::INVALID,
            StrCat("chunk=", handle_, " client=", batch.client, " sequence=", batch.sequence,
                   " was appended with different contents: two writers share "
                   "this client id, as after cloning a running machine; remount on the clone")));
  if (known.offset + known.length <= ToFileOffset(committed_)) {
    uint64_t mtime_ns = committed_mtime_ns_ != 0 ? committed_mtime_ns_ : accepted_mtime_ns_;
    return output_.AnswerClient(batch.stream,
                                {batch.handle, batch.epoch, batch.sequence, known.offset, mtime_ns,
                                 absl::OkStatus(), batch.payload.size(), known.length, ending_,
                                 /*repeated=*/true, known.log_offset});
  }
  uint64_t offset = known.offset - base_offset_;
  auto waiting = std::lower_bound(
      pending_.begin(), pending_.end(), offset,
      [](const Pending& pending, uint64_t wanted) { return pending.offset < wanted; });
  if (waiting == pending_.end() || waiting->offset != offset)
    return Refuse(batch, MakeError(v1::SEQUENCE_FORGOTTEN,
                                   StrCat("chunk=", handle_, " client=", batch.client,
                                          " sequence=", batch.sequence, " is recorded at offset ",
                                          known.offset, ", but is neither committed nor pending")));
  // The batch is in the dedup table but not committed, so it is pending. Its response goes to the
  // stream that sent it last.
  if (waiting->stream == batch.stream) {
    waiting->charge += batch.payload.size();
    return;
  }
  output_.Release(waiting->stream, waiting->charge);
  waiting->stream = batch.stream;
  waiting->charge = batch.payload.size();
}

void Sequencer::Order(const ClientBatch& batch, uint64_t wall_ns, Duration now) {
  if (accepted_ == 0 || TimeIndex::SecondOf(wall_ns) > TimeIndex::SecondOf(accepted_mtime_ns_))
    ++time_spans_;
  if (!first_pause_) {
    const bool has_previous = ToFileOffset(accepted_) != FileOffset(0) && accepted_mtime_ns_ != 0;
    first_pause_ = Duration(has_previous ? wall_ns - std::min(wall_ns, accepted_mtime_ns_) : 0);
  }
  accepted_mtime_ns_ = std::max(accepted_mtime_ns_, wall_ns);
  const auto length = static_cast<uint32_t>(batch.payload.size());
  Ready ready{handle_,      epoch_,       accepted_,      batch.payload,
              batch.crc32c, batch.client, batch.sequence, accepted_mtime_ns_};
  const uint64_t latest_ms = accepted_mtime_ns_ / 1'000'000 + kMaxStampLeadSeconds * 1000;
  ready.stamps = ChangeStamps(batch.stamps, length, [&](uint64_t ms) {
    ++stamps_;
    return std::clamp(ms, kLostStamp + 1, latest_ms);
  });
  if (!dedup_table_.Last(batch.client)) ++new_clients_;
  dedup_table_.Add(batch.client, {batch.sequence, ToFileOffset(accepted_), length, batch.crc32c});
  pending_.push_back(
      {batch.client, batch.sequence, accepted_, length, accepted_mtime_ns_, batch.stream, length});
  accepted_ += length;
  if (TryPipeline(ready, now)) return;
  const bool may_linger = length < options_.max_linger_bytes;
  for (const Member& member : members_) {
    if (member.lagging) continue;
    const bool soon = may_linger && member.id == non_quorum_member_;
    output_.SendReady(member.id, ready, soon ? Output::When::kSoon : Output::When::kNow);
  }
}

// Sends the batch to the local and the middle replica only. Returns false, and sends nothing, if
// the batch must go to all members directly.
bool Sequencer::TryPipeline(const Ready& ready, Duration now) {
  if (chain_policy_ == nullptr || !chain_policy_->IsLarge(ready.payload.size()) ||
      members_.size() != kReplicationFactor || degraded())
    return false;
  const ChainRoute route = ChainPolicy::RouteOf(self_, members_[1].id, members_[2].id);
  if (!output_.IsLinkEstablished(route.middle) || !output_.IsLinkEstablished(route.last))
    return false;
  if (chain_ == nullptr)
    chain_ = std::make_unique<ReplicationChain>(route, *chain_policy_, options_.max_lag_bytes);
  UpdateChain(now);
  if (!chain_->TryAdd(ready, now)) return false;
  Ready pipelined = ready;
  pipelined.forward_to = route.last;
  output_.SendReady(self_, ready, Output::When::kNow);
  output_.SendReady(route.middle, pipelined, Output::When::kNow);
  return true;
}

// Passes the votes to the chain, and bypasses the middle replica if the chain has stalled. The last
// replica is not reported as lagging for batches that may never have reached it: it gets them
// directly, and its timeout starts again.
void Sequencer::UpdateChain(Duration now) {
  if (chain_ == nullptr) return;
  Member& last = *Find(chain_->route().last);
  const ReplicationChain::Votes votes{Find(chain_->route().middle)->durable, last.durable};
  chain_->OnVotes(votes, now);
  if (chain_->empty()) return;
  const bool timed_out = last.behind && now - last.behind_since > options_.lag_timeout;
  if (!timed_out && !chain_->IsStalled(now)) return;
  last.behind_since = now;
  SendDirectly(timed_out && votes.middle > votes.last ? chain_->Abandon() : chain_->Bypass(now));
}

void Sequencer::SendDirectly(const std::vector<Ready>& batches) {
  const Member& last = *Find(chain_->route().last);
  if (last.lagging) return;
  for (const Ready& ready : batches) output_.SendReady(last.id, ready, Output::When::kAgain);
}

void Sequencer::ChooseNonQuorumMember() {
  if (degraded() || members_.size() <= kWriteQuorum) {
    non_quorum_member_ = ServerId();
    return;
  }
  const Member* slowest = Find(non_quorum_member_);
  for (const Member& member : members_)
    if (member.id != self_ && (slowest == nullptr || member.durable < slowest->durable))
      slowest = &member;
  non_quorum_member_ = slowest->id;
}

Sequencer::Member* Sequencer::Find(ServerId id) {
  for (Member& member : members_)
    if (member.id == id) return &member;
  return nullptr;
}

void Sequencer::OnVote(ServerId from, const Vote& vote, Duration now) {
  Member* member = Find(from);
  if (stopped() || member == nullptr || vote.epoch != epoch_) return;
  if (!vote.status.ok()) {
    if (HasReason(vote.status, v1::STALE_EPOCH) || HasReason(vote.status, v1::CHUNK_SEALED))
      return Stop(vote.status);
    return MarkLagging(*member);
  }
  if (vote.durable_length > accepted_ || vote.durable_length <= member->durable) return;
  member->durable = vote.durable_length;
  member->behind_since = now;
  if (PLANTED(kVoteForNextInChain) && chain_ != nullptr && from == chain_->route().middle)
    Find(chain_->route().last)->durable = vote.durable_length;
  UpdateChain(now);
  AdvanceCommit();
  if (stopped() || EndIfDone()) return;
  if (from != self_) read_index_.OnVote(vote.durable_length, committed_);
  UpdateLag(now);
  AnswerQueries();
}

// The committed length is the length that is durable on a quorum. Earlier votes of a lagging member
// remain valid, but no further votes are assumed for it: if two members remain, both must have the
// bytes.
void Sequencer::AdvanceCommit() {
  absl::InlinedVector<uint64_t, kReplicationFactor> durable;
  for (const Member& member : members_)
    durable.push_back(PLANTED(kVoteOfTheLost) && member.lagging ? accepted_ : member.durable);
  if (durable.size() < kWriteQuorum) return;
  std::nth_element(durable.begin(), durable.begin() + (kWriteQuorum - 1), durable.end(),
                   std::greater<>());
  uint64_t committed = durable[PLANTED(kAckAfterOneVote) ? 0 : kWriteQuorum - 1];
  if (committed <= committed_) return;
  committed_ = committed;
  for (const Member& member : members_)
    if (!member.lagging || member.id == self_)
      output_.SendCommit(member.id, {handle_, epoch_, committed_});
  while (!pending_.empty() && pending_.front().offset + pending_.front().length <= committed_) {
    const Pending& done = pending_.front();
    committed_mtime_ns_ = done.mtime_ns;
    output_.AnswerClient(done.stream,
                         {handle_, epoch_, done.sequence, ToFileOffset(done.offset), done.mtime_ns,
                          absl::OkStatus(), done.charge, done.length, ending_});
    pending_.pop_front();
  }
  for (Member& member : members_) {
    // A chain may leave its last replica behind by the whole limit before it is bypassed.
    const bool is_last = chain_ != nullptr && member.id == chain_->route().last;
    const uint64_t limit = (is_last ? 2 : 1) * options_.max_lag_bytes;
    if (!stopped() && committed_ > member.durable + limit) MarkLagging(member);
  }
}

void Sequencer::UpdateLag(Duration now) {
  uint64_t max_durable = 0;
  for (const Member& member : members_) max_durable = std::max(max_durable, member.durable);
  for (Member& member : members_) {
    if (member.durable < max_durable && !member.behind) member.behind_since = now;
    member.behind = member.durable < max_durable;
  }
  ChooseNonQuorumMember();
}

void Sequencer::MarkLagging(Member& member) {
  if (member.lagging) return;
  member.lagging = true;
  if (chain_ != nullptr && member.id != self_) SendDirectly(chain_->Abandon());
  ChooseNonQuorumMember();
  output_.Report({ChunkEvent::Kind::kReplicaLagging, handle_, epoch_, member.id});
  auto keeping_up = std::count_if(members_.begin(), members_.end(),
                                  [](const Member& other) { return !other.lagging; });
  if (keeping_up < kWriteQuorum)
    Stop(MakeError(v1::QUORUM_LOST,
                   StrCat("chunk=", handle_, " epoch=", epoch_, ": ", keeping_up, " of ",
                          members_.size(), " replicas keep up, which is less than a quorum")));
}

void Sequencer::OnPeerBroken(ServerId id) {
  Member* member = Find(id);
  if (!stopped() && member != nullptr) MarkLagging(*member);
}

void Sequencer::QueryLength(uint64_t token, bool readable_here, Duration now) {
  if (stopped()) return output_.AnswerLengthQuery(token, stop_reason_);
  if (end_ != nullptr) return output_.AnswerLengthQuery(token, ChunkEndedError());
  SendRound(read_index_.AddQuery(token, readable_here, accepted_, now));
}

void Sequencer::SendRound(uint64_t round) {
  if (round == 0) return;
  for (const Member& member : members_)
    if (!member.lagging && member.id != self_)
      output_.SendConfirm(member.id, {handle_, epoch_, round});
}

void Sequencer::OnConfirm(ServerId from, const ConfirmAnswer& answer) {
  if (stopped() || from == self_ || Find(from) == nullptr || !answer.status.ok()) return;
  if (answer.promised > epoch_)
    return Stop(MakeError(v1::STALE_EPOCH, StrCat("chunk=", handle_, " epoch=", epoch_, ": server ",
                                                  from, " has promised ", answer.promised)));
  if (answer.promised != epoch_) return;
  SendRound(read_index_.OnRound(answer.round, committed_));
  AnswerQueries();
}

void Sequencer::AnswerQueries() {
  if (read_index_.empty()) return;
  for (const ReadIndexTracker::Query& query : read_index_.TakeAnswerable(LocalDurable())) {
    uint64_t length = query.readable_here ? std::min(committed_, LocalDurable()) : committed_;
    output_.AnswerLengthQuery(query.token, ConfirmedLength{length, committed_mtime_ns_, false});
  }
}

void Sequencer::FailQueries(const std::vector<ReadIndexTracker::Query>& queries,
                            const absl::Status& why) {
  for (const ReadIndexTracker::Query& query : queries) output_.AnswerLengthQuery(query.token, why);
}

void Sequencer::Tick(Duration now) {
  if (!degraded() && !full_) last_report_ = now;
  if (!stopped()) {
    const std::vector<ReadIndexTracker::Query> timed_out =
        read_index_.TakeTimedOut(now, options_.confirm_timeout);
    FailQueries(timed_out,
                MakeError(v1::QUORUM_LOST,
                          StrCat("chunk=", handle_, " epoch=", epoch_,
                                 ": timed out waiting for another replica to confirm the epoch")));
    // Without appends, nothing else would show the master that readers need another primary.
    const bool is_unconfirmed = std::ranges::any_of(
        timed_out, [](const ReadIndexTracker::Query& query) { return !query.confirmed; });
    for (Member& member : members_)
      if (is_unconfirmed && !stopped() && member.id != self_) MarkLagging(member);
    SendRound(stopped() ? 0 : read_index_.NextRound());
    UpdateChain(now);
    for (Member& member : members_)
      if (!stopped() && member.behind && now - member.behind_since > options_.lag_timeout)
        MarkLagging(member);
    if (!stopped() && chain_ != nullptr) EndIfDone();  // the wait for the last replica may be over
  }
  if (now - last_report_ < options_.report_interval) return;
  last_report_ = now;
  for (const Member& member : members_)
    if (member.lagging)
      output_.Report({ChunkEvent::Kind::kReplicaLagging, handle_, epoch_, member.id});
  if (full_) output_.Report({ChunkEvent::Kind::kChunkFull, handle_, epoch_, self_, end_});
}

Duration Sequencer::ReportIfIdle(const ParkPolicy& policy, Duration now) {
  if (last_append_ == Duration::zero()) last_append_ = now;
  if (stopped() || !pending_.empty()) return now;
  if (ending_ && now - last_append_ >= options_.close_after_idle) Close();
  const Duration limit = policy.IdleLimit(first_pause_.value_or(Duration::zero()));
  if (now - last_append_ >= limit) {
    last_append_ = now;
    output_.Report({ChunkEvent::Kind::kChunkIdle, handle_, epoch_, self_});
  }
  return last_append_ + (ending_ && !full_ ? std::min(limit, options_.close_after_idle) : limit);
}

void Sequencer::Stop(const absl::Status& why) {
  if (stopped()) return;
  stop_reason_ = why;
  for (const Pending& open : pending_)
    output_.AnswerClient(open.stream,
                         {handle_, epoch_, open.sequence, FileOffset(), 0, why, open.charge});
  pending_.clear();
  chain_.reset();
  FailQueries(read_index_.TakeAll(), why);
}

bool Sequencer::degraded() const {
  return std::any_of(members_.begin(), members_.end(),
                     [](const Member& member) { return member.lagging; });
}

absl::Status Sequencer::CheckInvariants() const {
  APPENDFS_INVARIANT(committed_ <= accepted_ && accepted_ <= capacity_);
  APPENDFS_INVARIANT(committed_mtime_ns_ <= accepted_mtime_ns_);
  APPENDFS_INVARIANT(members_.front().id == self_ && non_quorum_member_ != self_);
  size_t holders = 0;
  for (const Member& member : members_) {
    APPENDFS_INVARIANT(member.durable <= accepted_);
    holders += member.durable >= committed_ ? 1 : 0;
  }
  APPENDFS_INVARIANT(holders >= std::min<size_t>(kWriteQuorum, members_.size()));
  APPENDFS_INVARIANT(end_ == nullptr || (full_ && committed_ == accepted_));
  // Each uncommitted byte is in a batch whose client will get a response.
  uint64_t begin = accepted_;
  for (auto batch = pending_.rbegin(); batch != pending_.rend(); ++batch) {
    APPENDFS_INVARIANT(batch->offset + batch->length == begin && begin > committed_);
    begin = batch->offset;
  }
  APPENDFS_INVARIANT(stopped() ? pending_.empty() && read_index_.empty() : begin <= committed_);
  return absl::OkStatus();
}

}  // namespace appendfs
