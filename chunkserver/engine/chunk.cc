#include "chunkserver/engine/chunk.h"

#include <utility>

#include "common/planted.h"
#include "common/str_cat.h"

namespace appendfs {

Chunk::Chunk(ChunkHost& host, const ReplicaState& state)
    : host_(host),
      identity_(state.identity),
      replica_({state.identity.handle, state.epoch, state.identity.capacity, state.durable_length,
                state.committed_length},
               Replica::Options(), *this) {}

void Chunk::BecomePrimary(Sequencer::Setup setup, const Sequencer::Options& options,
                          std::vector<Member> members) {
  members_ = std::move(members);
  vote_to_ = nullptr;
  setup.chain_policy = &host_.chain_policy();
  sequencer_ = std::make_unique<Sequencer>(std::move(setup), options,
                                           static_cast<Sequencer::Output&>(*this));
}

void Chunk::ResignPrimary(const absl::Status& why) {
  if (!sequencer_) return;
  sequencer_->Stop(why);
  sequencer_.reset();
  members_.clear();
  local_votes_.clear();
}

void Chunk::Append(const ClientBatch& batch, uint64_t wall_ns, Duration now) {
  if (!sequencer_) {
    Reason reason = batch.epoch < epoch() ? v1::STALE_EPOCH : v1::NOT_PRIMARY;
    return AnswerClient(batch.stream,
                        {batch.handle, batch.epoch, batch.sequence, FileOffset(), 0,
                         MakeError(reason, StrCat("this server is not primary of chunk=",
                                                  batch.handle, " epoch=", batch.epoch)),
                         batch.payload.size()});
  }
  host_.trace().Arrived(batch);
  const uint64_t before = sequencer_->accepted_bytes();
  sequencer_->Append(batch, wall_ns, now);
  // The difference leaves out retries and refused batches.
  host_.tally().Add(
      {identity_.inode.value(), batch.client.value(), sequencer_->accepted_bytes() - before});
  CountLocalVotes(now);
}

void Chunk::OnVote(ServerId from, const Vote& vote, Duration now) {
  if (!sequencer_) return;
  host_.trace().Voted(from, vote);
  sequencer_->OnVote(from, vote, now);
}

ConfirmAnswer Chunk::OnConfirm(const Confirm& confirm) const {
  // A server that has restarted since the chunk was opened may have lost a later promise.
  if (confirm.epoch == epoch() && !opened())
    return {confirm.handle, confirm.round, Epoch(),
            MakeError(v1::NOT_READY, StrCat("chunk=", confirm.handle, " epoch=", confirm.epoch,
                                            " has not been opened here"))};
  return replica_.OnConfirm(confirm);
}

void Chunk::OnConfirm(ServerId from, const ConfirmAnswer& answer) {
  if (sequencer_) sequencer_->OnConfirm(from, answer);
}

void Chunk::OnPeerBroken(ServerId peer) {
  if (sequencer_) sequencer_->OnPeerBroken(peer);
}

absl::Status Chunk::QueryLength(uint64_t token, Epoch query_epoch, bool readable_here,
                                Duration now) {
  if (query_epoch < epoch() || (sequencer_ && sequencer_->epoch() != query_epoch))
    return MakeError(v1::STALE_EPOCH, StrCat("chunk=", identity_.handle, " has epoch=", epoch(),
                                             ", not ", query_epoch));
  if (!sequencer_)
    return MakeError(
        v1::NOT_PRIMARY,
        StrCat("this server is not primary of chunk=", identity_.handle, " epoch=", query_epoch));
  sequencer_->QueryLength(token, readable_here, now);
  return absl::OkStatus();
}

void Chunk::Tick(Duration now) {
  if (sequencer_) sequencer_->Tick(now);
}

const Chunk::Member* Chunk::FindRemote(ServerId id) const {
  for (const Member& member : members_)
    if (member.id == id && member.link != nullptr) return &member;
  return nullptr;
}

absl::Status Chunk::CheckForwarding(const Ready& ready, ServerId sender) const {
  if (!ready.forward_to && !ready.forwarded_for) return absl::OkStatus();
  // The members are known only for the open epoch. OnReady rejects the batches of any other.
  if (ready.epoch != epoch() || !opened()) return absl::OkStatus();
  const Member* primary = FindRemote(ready.forward_to ? sender : ready.forwarded_for);
  const Member* secondary = FindRemote(ready.forward_to ? ready.forward_to : sender);
  if (primary != nullptr && primary->is_primary && secondary != nullptr && !secondary->is_primary &&
      !(ready.forward_to && ready.forwarded_for))
    return absl::OkStatus();
  return MakeError(
      v1::ACCESS_DENIED,
      StrCat("chunk=", ready.handle, " epoch=", ready.epoch, ": the batch from server ", sender,
             " is not on a route from the primary through the other members"));
}

// Forwarding does not wait for the local disk, so the three replicas still sync in parallel.
void Chunk::Forward(Ready ready) {
  const ServerId to = std::exchange(ready.forward_to, ServerId());
  for (const Member& member : members_)
    if (member.is_primary) ready.forwarded_for = member.id;
  host_.forwarding().forwarded_bytes += ready.payload.size();
  Send(to, ready, &DeferredActions::Flush);
}

void Chunk::OnReady(const Ready& ready, const std::shared_ptr<VoteSink>& primary) {
  const bool is_current_epoch = ready.epoch == epoch() || PLANTED(kAcceptOldEpoch);
  std::shared_ptr<VoteSink> previous = std::exchange(vote_to_, primary);
  // The command to open the chunk may have been lost while a copy ordered by recovery is still in
  // flight. That copy would undo the bytes voted for here, so reject them.
  if (ready.epoch == epoch() && !opened())
    return CastVote({ready.handle, ready.epoch, 0,
                     MakeError(v1::NOT_READY, StrCat("chunk=", ready.handle, " epoch=", ready.epoch,
                                                     " has not been opened here"))});
  host_.trace().Received(ready);
  if (ready.forward_to && ready.epoch == epoch() && ready.intact) Forward(ready);
  replica_.OnReady(ready);
  // The primary of another epoch receives only the rejection, not later votes.
  if (!is_current_epoch) vote_to_ = std::move(previous);
}

void Chunk::OnStored(uint64_t durable_length, const absl::Status& status, Duration now) {
  if (status.ok() && !sequencer_) host_.trace().Durable(identity_.handle, epoch(), durable_length);
  replica_.OnDurable(durable_length);
  if (!status.ok()) replica_.OnFailed(status);
  CountLocalVotes(now);
}

void Chunk::OnDiskLost(const absl::Status& why) {
  ResignPrimary(MakeError(v1::REPLICA_DAMAGED, FromAbsl(why.message())));
  replica_.OnFailed(why);
}

absl::Status Chunk::Promise(Epoch epoch) {
  APPENDFS_RETURN_IF_ERROR(replica_.Promise(epoch));
  if (sequencer_ && sequencer_->epoch() < epoch)
    ResignPrimary(MakeError(PLANTED(kDefiniteWhenFenced) ? v1::NO_SPACE : v1::STALE_EPOCH,
                            StrCat("chunk=", identity_.handle, " was fenced by epoch=", epoch)));
  return absl::OkStatus();
}

void Chunk::Store(const Ready& batch) {
  host_.deferred().Store(
      host_.store(),
      AppendBatch{batch.handle, batch.epoch, batch.offset, batch.payload, batch.crc32c,
                  batch.client, batch.sequence, batch.mtime_ns, batch.stamps},
      0);
}

void Chunk::PublishCommitted(uint64_t length) {
  host_.store().SetCommitted(identity_.handle, length);
}

void Chunk::CastVote(const Vote& vote) {
  if (sequencer_) {
    local_votes_.push_back(vote);
  } else if (vote_to_) {
    vote_to_->Queue(vote);
    host_.deferred().Flush(vote_to_);
  }
}

// Passes the local replica's votes to the sequencer. They are queued because the sequencer must not
// be re-entered while it sends to the local replica.
void Chunk::CountLocalVotes(Duration now) {
  while (!local_votes_.empty() && sequencer_) {
    std::vector<Vote> votes = std::exchange(local_votes_, {});
    for (const Vote& vote : votes) {
      host_.trace().Voted(members_.front().id, vote);
      sequencer_->OnVote(members_.front().id, vote, now);
    }
  }
  local_votes_.clear();
}

template <class Message>
void Chunk::Send(ServerId to, const Message& message, FlushMethod flush) {
  for (const Member& member : members_) {
    if (member.id != to) continue;
    if (member.link == nullptr) return Deliver(message);
    member.link->Queue(message);
    (host_.deferred().*flush)(member.link);
    return;
  }
}

void Chunk::SendReady(ServerId to, const Ready& ready, When when) {
  if (when == When::kAgain)
    host_.forwarding().resent_bytes += ready.payload.size();
  else
    host_.trace().Sent(ready, to);
  if (ready.forward_to) host_.trace().Sent(ready, ready.forward_to);
  Send(to, ready, when == When::kSoon ? &DeferredActions::FlushSoon : &DeferredActions::Flush);
}

bool Chunk::IsLinkEstablished(ServerId member) const {
  const Member* remote = FindRemote(member);
  return remote != nullptr && remote->link->is_established();
}

void Chunk::AnswerClient(StreamId to, const ClientOutcome& outcome) {
  std::shared_ptr<ClientSink> sink = host_.client(to);
  if (sink == nullptr) return;
  sink->Queue(outcome);
  host_.deferred().Flush(sink);
}

void Chunk::Release(StreamId stream, uint64_t bytes) {
  std::shared_ptr<ClientSink> sink = host_.client(stream);
  if (sink == nullptr) return;
  sink->Release(bytes);
  host_.deferred().Flush(sink);
}

void Chunk::AnswerLengthQuery(uint64_t token, const absl::StatusOr<ConfirmedLength>& answer) {
  host_.AnswerLengthQuery(token, answer);
}

}  // namespace appendfs
