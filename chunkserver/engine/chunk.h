#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "chunkserver/core/replica.h"
#include "chunkserver/core/sequencer.h"
#include "chunkserver/engine/append_trace.h"
#include "chunkserver/engine/deferred_actions.h"
#include "chunkserver/engine/links.h"
#include "chunkserver/store/chunk_store.h"
#include "common/util/append_tally.h"

namespace appendfs {

// The bytes that a server has moved for pipelined replication since its start.
struct ForwardingCounters {
  uint64_t forwarded_bytes = 0;  // forwarded as the middle replica
  uint64_t resent_bytes = 0;     // sent directly as the primary, after forwarding had stalled
};

// The services of the engine that a Chunk uses. May only be called under the engine's lock.
class ChunkHost {
 public:
  virtual ~ChunkHost() = default;
  virtual DeferredActions& deferred() = 0;
  virtual ChunkStore& store() = 0;
  virtual AppendTrace& trace() = 0;
  virtual ChainPolicy& chain_policy() = 0;
  virtual ForwardingCounters& forwarding() = 0;
  virtual AppendTally& tally() = 0;
  virtual std::shared_ptr<ClientSink> client(StreamId stream) = 0;  // null if the stream is closed
  virtual void AnswerLengthQuery(uint64_t token, const absl::StatusOr<ConfirmedLength>& answer) = 0;
};

// One open replica on this server, plus the sequencer if this server is the chunk's primary.
// Connects these two state machines to each other, to the store, to the links to other servers and
// to the client streams. Owned by the engine and used under its lock.
class Chunk final : private Replica::Output, private Sequencer::Output {
 public:
  struct Member {
    ServerId id;
    std::shared_ptr<PeerLink> link;  // link to the member; null for this server
    bool is_primary = false;
  };

  Chunk(ChunkHost& host, const ReplicaState& state);

  void BecomePrimary(Sequencer::Setup setup, const Sequencer::Options& options,
                     std::vector<Member> members);
  // Sets the members that the master has named for this epoch, if this server is not the primary.
  // The replica forwards batches only to them, and accepts forwarded batches only from them.
  void BecomeSecondary(std::vector<Member> members) { members_ = std::move(members); }
  // Stops acting as the primary and fails uncommitted batches with `why`. Does nothing if this
  // server is not the primary.
  void ResignPrimary(const absl::Status& why);

  // Calls for the primary. If this server is not the primary, Append responds with NOT_PRIMARY, or
  // with STALE_EPOCH for an old epoch.
  void Append(const ClientBatch& batch, uint64_t wall_ns, Duration now);
  void OnVote(ServerId from, const Vote& vote, Duration now);
  void OnConfirm(ServerId from, const ConfirmAnswer& answer);
  void OnPeerBroken(ServerId peer);
  absl::Status QueryLength(uint64_t token, Epoch epoch, bool readable_here, Duration now);
  void Tick(Duration now);
  // See Sequencer::ReportIfIdle. Requires primary().
  Duration ReportIfIdle(const ParkPolicy& policy, Duration now) {
    return sequencer_->ReportIfIdle(policy, now);
  }
  void EndSoon() {
    if (sequencer_) sequencer_->EndSoon();
  }

  // Handle the primary's messages when this server holds a secondary replica.
  // `primary` is the stream that gets the votes, also if another replica has forwarded the batch.
  void OnReady(const Ready& ready, const std::shared_ptr<VoteSink>& primary);
  // Returns ACCESS_DENIED if `sender` asks for or does forwarding that is not its role in the
  // chunk.
  absl::Status CheckForwarding(const Ready& ready, ServerId sender) const;
  void OnCommit(const Commit& commit) { replica_.OnCommit(commit); }
  // Drops the reference to a stream that has ended, because its socket stays open until the last
  // reference is gone.
  void OnPrimaryGone(const std::shared_ptr<VoteSink>& stream) {
    if (vote_to_ == stream) vote_to_ = nullptr;
  }
  ConfirmAnswer OnConfirm(const Confirm& confirm) const;
  void OnStored(uint64_t durable_length, const absl::Status& status, Duration now);
  // Called when the replica's disk is lost. Fails everything that waits for this replica.
  void OnDiskLost(const absl::Status& why);
  // Promises `epoch`, and resigns if this server was the primary of an older epoch.
  absl::Status Promise(Epoch epoch);
  // Records that the master has ordered this process to accept appends in the current epoch. From
  // then on, recovery changes that were decided earlier must not be applied to the replica.
  void SetOpened() { opened_epoch_ = epoch(); }
  bool opened() const { return opened_epoch_ == epoch(); }

  bool primary() const { return sequencer_ && !sequencer_->stopped(); }
  bool degraded() const { return sequencer_ && sequencer_->degraded(); }
  bool needs_tick() const { return sequencer_ && sequencer_->needs_tick(); }
  Epoch epoch() const { return replica_.epoch(); }
  const Sequencer* sequencer() const { return sequencer_.get(); }
  absl::Status CheckInvariants() const {
    APPENDFS_RETURN_IF_ERROR(replica_.CheckInvariants());
    return sequencer_ ? sequencer_->CheckInvariants() : absl::OkStatus();
  }

 private:
  // Implements Replica::Output.
  void Store(const Ready& batch) override;
  void PublishCommitted(uint64_t length) override;
  void CastVote(const Vote& vote) override;
  // Implements Sequencer::Output.
  void SendReady(ServerId to, const Ready& ready, When when) override;
  bool IsLinkEstablished(ServerId member) const override;
  // COMMIT can be delayed, because a reader that needs the current length queries the primary. A
  // separate message for each commit would cost as much as the READY.
  void SendCommit(ServerId to, const Commit& commit) override {
    if (to == members_.front().id) host_.trace().Committed(commit);
    Send(to, commit, &DeferredActions::FlushLater);
  }
  void SendConfirm(ServerId to, const Confirm& confirm) override {
    Send(to, confirm, &DeferredActions::Flush);
  }
  void AnswerClient(StreamId to, const ClientOutcome& outcome) override;
  void Release(StreamId stream, uint64_t bytes) override;
  void AnswerLengthQuery(uint64_t token, const absl::StatusOr<ConfirmedLength>& answer) override;
  void Report(const ChunkEvent& event) override { host_.deferred().Report(event); }

  using FlushMethod = void (DeferredActions::*)(const std::shared_ptr<MessageSink>&);
  template <class Message>
  void Send(ServerId to, const Message& message, FlushMethod flush);
  void Deliver(const Ready& ready) { replica_.OnReady(ready); }
  void Deliver(const Commit& commit) { replica_.OnCommit(commit); }
  void Deliver(const Confirm&) {}
  void CountLocalVotes(Duration now);
  void Forward(Ready ready);
  const Member* FindRemote(ServerId id) const;

  ChunkHost& host_;
  const ReplicaIdentity identity_;
  Replica replica_;
  std::unique_ptr<Sequencer> sequencer_;  // not inline, because most chunks are parked
  Epoch opened_epoch_;
  std::vector<Member> members_;        // the chunk's replicas, once the chunk is open
  std::shared_ptr<VoteSink> vote_to_;  // the stream from the remote primary
  std::vector<Vote> local_votes_;      // local replica's votes, queued for the sequencer
};

}  // namespace appendfs
