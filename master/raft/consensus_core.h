#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "common/clock.h"
#include "master/raft/log_retention.h"
#include "master/raft/raw_raft_node.h"
#include "master/raft/rollback_detector.h"
#include "proto/consensus.pb.h"
#include "proto/masters.pb.h"

namespace appendfs {

// The consensus logic of one replicated master, as a state machine around RawRaftNode, which
// implements Raft itself. It decides which messages to send and what to persist when, and manages
// the leader lease, membership changes and log retention.
//
// Messages, ticks and proposals are accepted at any time. Work is handed out one batch at a time
// and may block on the disk; heartbeats continue meanwhile. Has no threads and does no I/O. All
// times come from one clock that keeps running while the machine is suspended.
class ConsensusCore {
 public:
  static constexpr Duration kTick = std::chrono::milliseconds(30);
  // After a message from the leader, a master neither votes for another master nor campaigns for
  // this long. It campaigns after 10 to 19 ticks without a message.
  static constexpr Duration kVoteHoldoff = 10 * kTick;
  // The leader lease, counted from when the leader sent the acknowledged message. It is shorter
  // than kVoteHoldoff because the follower's current tick may have been almost over, and because
  // clocks drift.
  static constexpr Duration kLease = (kVoteHoldoff - kTick) * 9 / 10;

  // A master may lag by this many entries and still become a voter or the leader, because it
  // catches up almost immediately.
  static constexpr uint64_t kMaxCaughtUpLag = 1000;

  // How long the log is pinned for a snapshot transfer. The sender renews the pin if the transfer
  // takes longer.
  static constexpr Duration kSnapshotLogPin = std::chrono::minutes(10);

  // How long a proposal that the leader has synced waits for its quorum before the caller should
  // call ReleaseHeldEntries().
  static constexpr Duration kQuorumWait = std::chrono::milliseconds(2);

  // A message between masters: either a Raft message or one of our own heartbeats, plus the
  // timestamps for the leader lease (proto/consensus.proto).
  struct Message {
    MemberId peer;        // the recipient, or the sender of a received message
    bool urgent = false;  // the message must not be queued behind log entries
    std::string raft;     // the Raft message; empty for a heartbeat or its reply
    uint64_t term = 0;    // the sender's term if it is the leader, else 0
    Duration sent{};
    // The latest `term` and `sent` that the sender has received from the recipient.
    uint64_t acked_term = 0;
    Duration acked_time{};
    v1::RollbackStatus rollback;  // of the sender
  };

  // A committed entry, to be applied to the tables.
  struct Entry {
    LogPosition position;
    std::string data;                       // the proposed data; empty for a no-op entry
    std::optional<v1::MasterList> masters;  // the new membership, if the entry changes it
  };
  // One batch of work for the caller, to be done in the order of the fields.
  struct Work {
    std::vector<Message> first;
    // If `install` or `resync` is set, the received snapshot replaces the local tables. With
    // `install` the whole log is discarded. With `resync` the log stays, and `apply` holds the
    // entries that follow the snapshot.
    std::optional<LogPosition> install, resync;
    bool drop_snapshot = false;  // discard the received snapshot, do not install it
    // Raft's hard state, to persist with `entries` after any snapshot is installed.
    std::string hard_state;
    std::vector<RawRaftNode::Entry> entries;  // log entries to persist (ConsensusLog::Write)
    std::vector<Message> then;
    std::vector<Entry> apply;
    std::optional<LogPosition> trim;  // discard the log up to here (ConsensusLog::Trim)
  };

  // This master's view of the leadership.
  struct LeaderStatus {
    uint64_t term = 0;
    MemberId leader;  // the current leader; null if unknown
    // True if this master is the leader and has applied all entries of earlier terms.
    bool leads = false;
    // No other master can become leader before this time. The leader must not answer requests or
    // grant leases beyond it.
    Duration lease_until{};
  };

  // Converts a MasterList to the Raft node's lists of voters and learners.
  static RawRaftNode::Members MembersOf(const v1::MasterList& masters);

  // `masters` is the membership as of the last applied entry; it is empty on a master that is
  // joining.
  ConsensusCore(MemberId self, std::unique_ptr<RawRaftNode> engine,
                const RawRaftNode::PersistedState& persisted, v1::MasterList masters, Duration now,
                const LogRetentionOptions& retention_options = {});

  // Call every kTick; a late call is harmless. At most one tick passes per call, so that a process
  // that was paused does not conclude that the other masters have timed out.
  void Tick(Duration now);
  void Receive(Message message, Duration now);
  // Proposes an entry. Returns false if this master is not the leader in `term`. If the entry is
  // committed, it is returned in Work::apply; it may also be lost.
  bool Propose(uint64_t term, std::string_view data);

  // Proposes a membership change. Returns false if this master is not the leader, if another change
  // is in progress, or if the change would remove this leader, which then transfers the leadership
  // instead.
  bool Change(const v1::MasterChange& change, Duration now);
  // Transfers the leadership to `to`, or to the most up-to-date voter if `to` is null. This master
  // stops extending its lease, remains leader until the lease expires, and then makes the target
  // campaign. Returns false if this master is not the leader or no suitable voter is caught up.
  bool TransferLeadership(MemberId to, Duration now);

  // The leader holds back the entries for a follower that the quorum does not need, and sends them
  // in one message at the next tick. That follower then syncs once for many entries. If a commit is
  // late, its acknowledgement may be needed after all, and the caller releases the entries early.
  bool holds_entries() const { return held_.has_value(); }
  void ReleaseHeldEntries();

  // Returns the messages that can be sent immediately. Call it after each of the methods above.
  std::vector<Message> TakeUrgent() { return std::exchange(urgent_, {}); }
  // Returns true if Take() would return work.
  bool HasWork() const {
    return !pending_ &&
           (fetched_ || IsResyncReady() || engine_->HasReady() || rollback_.NeedsWrite());
  }
  // Returns the next batch of work, or nullopt if there is none or Done() has not been called for
  // the previous batch.
  std::optional<Work> Take(Duration now);
  void Done(Duration now);

  // Records that the tables are durable up to entry `index`.
  void Flushed(uint64_t index) { retention_.Flushed(index); }
  // Keeps the log from `index` on until time `until`, for a master that is fetching a snapshot
  // taken at `index`.
  void PinLogFrom(uint64_t index, Duration until) {
    retention_.PinLogFrom(index, until, last_tick_);
  }

  // Replaces the local tables, which the leader's checksum shows to be wrong, with a snapshot from
  // `from`. This master keeps following meanwhile. The snapshot is discarded if this master has
  // become the leader by then.
  void Resync(MemberId from, Duration now);
  // A request to fetch a snapshot. TakeSnapshotRequest() returns each request once. The caller then
  // calls OnSnapshotFetched() with the snapshot's position and membership, or OnSnapshotFailed().
  struct SnapshotRequest {
    MemberId from;
    uint64_t min_index = 0;
  };
  std::optional<SnapshotRequest> TakeSnapshotRequest();
  void OnSnapshotFetched(LogPosition position, v1::MasterList masters);
  void OnSnapshotFailed() { fetch_.reset(); }
  // Returns true if a snapshot is being fetched from a master that another leader has replaced.
  // That master may hang, and the new leader may need this one for its quorum.
  bool FetchesFromFormerLeader() const;
  // Returns the commit index that the leader last reported. Returns nullopt if there is no recent
  // report from a leader, or if the local tables are about to be replaced by a snapshot.
  std::optional<uint64_t> KnownCommitIndex(Duration now) const;

  // On the leader, returns the send time of the latest message that `member` has acknowledged, or
  // the time this master became leader if there is none yet. Returns Duration::max() on a follower.
  Duration LastAckTime(MemberId member) const;
  // Returns true if `member` has acknowledged a message that this leader sent at or after `since`,
  // and needs no snapshot.
  bool IsFollowedBy(MemberId member, Duration since) const;

  // Marks this master's disk as much slower than another master's. A slow master lets the others
  // campaign first.
  void SetSlow(bool slow) { slow_ = slow; }

  LeaderStatus leader_status(Duration now) const;
  const v1::MasterList& masters() const { return masters_; }
  // Returns the member of the latest membership change, as long as the next leader might not know
  // that the change is committed; otherwise null. Until then, losing this leader could leave the
  // others without a quorum.
  MemberId unsettled() const { return unsettled_; }
  bool removed() const { return removed_; }
  // While the detector reports this master as rolled back, the master takes no part in Raft.
  const RollbackDetector& rollback() const { return rollback_; }
  std::vector<RawRaftNode::Progress> progress() const { return engine_->progress(); }
  RawRaftNode::State state() const { return engine_->state(); }

 private:
  struct LastLeaderContact {
    uint64_t term = 0;
    Duration sent{};
  };
  struct LeaderTransfer {
    uint64_t term = 0;
    MemberId to;
    Duration granted_until{};
    Duration deadline{};
    bool triggered = false;
  };
  struct SnapshotFetch {
    MemberId from;
    LogPosition position;
    bool requested = false;
    bool is_resync = false;
  };
  struct FetchedSnapshot {
    LogPosition position;
    v1::MasterList masters;
  };

  Message MakeMessage(MemberId peer, bool urgent, std::string raft, Duration now);
  // Returns true if the message may be passed to the Raft node. `acknowledged` is an entry that,
  // according to the message, this master has stored.
  bool CheckForRollback(const Message& message, uint64_t acknowledged, Duration now);
  void RecordAcknowledged(const RawRaftNode::State& state);
  void SendHeartbeats(Duration now);
  void OnLeaderMessage(const Message& message, const RawRaftNode::State& state, Duration now);
  void OnFollowerAck(const Message& message, const RawRaftNode::State& state);
  void OnSnapshotMessage(const Message& message, const RawRaftNode::Envelope& envelope);
  void AdvanceTransfer(const RawRaftNode::State& state, Duration now);
  void TickLeader(const RawRaftNode::State& state, Duration now);
  // Promotes a learner that has caught up, unless that would leave an even number of voters: two
  // voters tolerate no failure, and four need a quorum of three. A remaining learner waits until a
  // voter is removed.
  void MaybePromoteLearner(const RawRaftNode::State& state, Duration now);
  // Returns the voter that is furthest behind, if the others form a quorum without it and all
  // voters are keeping up; otherwise null.
  MemberId FindNonQuorumVoter(const RawRaftNode::State& state, Duration now) const;
  // Returns the send time of the latest message that `member` has acknowledged in `term`, or
  // Duration::min() if there is none.
  Duration AckTimeInTerm(MemberId member, uint64_t term) const;
  void Install(LogPosition position);
  bool IsResyncReady() const {
    return resync_ && engine_->state().applied >= resync_->position.index;
  }
  Work TakeResync();
  // Returns true if `message` is a vote request that must not be sent, because this master should
  // not become leader now.
  bool SuppressesCampaign(const RawRaftNode::Message& message, Duration now) const;
  void AddMessages(std::vector<RawRaftNode::Message> messages, Work& work, Duration now);
  void Hold(Message message, Work& work);
  Entry ToEntry(RawRaftNode::Committed& committed);

  const MemberId self_;
  const std::unique_ptr<RawRaftNode> engine_;
  LogRetention retention_;
  RollbackDetector rollback_;
  v1::MasterList masters_;
  MemberId unsettled_;
  MemberId non_quorum_voter_;    // the voter that commits do not wait for
  std::optional<Message> held_;  // the entries for that voter since the last tick
  bool removed_ = false;
  bool slow_ = false;
  uint64_t ticks_ = 0;

  Duration last_tick_;
  Duration no_vote_until_;
  Duration last_leader_message_{};  // time of the last message from a leader
  // The latest message from each current or former leader, which this follower acknowledges.
  absl::flat_hash_map<MemberId, LastLeaderContact> leader_contacts_;
  // On the leader: the send time of the latest message that each follower has acknowledged in
  // `acks_term_`.
  absl::flat_hash_map<MemberId, Duration> acks_;
  uint64_t acks_term_ = 0;
  uint64_t began_term_ = 0;  // latest term in which this leader has applied its first entry
  uint64_t led_term_ = 0;    // latest term in which this master was leader
  Duration led_since_{};     // when this master became leader in `led_term_`
  std::optional<LeaderTransfer> transfer_;
  // The expiry of the lease that was obtained from the quorum before the last membership change.
  Duration leased_before_change_{};
  uint64_t leader_committed_ = 0;  // highest commit index received from any leader
  std::optional<SnapshotFetch> fetch_;
  std::optional<FetchedSnapshot> fetched_;  // a snapshot to install after the current work
  // A snapshot for a resync, which waits until the local tables have reached its index.
  std::optional<FetchedSnapshot> resync_;

  std::vector<Message> urgent_;
  // The batch that Take() returned and that is not done yet.
  struct PendingReady {
    std::optional<RawRaftNode::Ready> ready;
    std::optional<LogPosition> trim;
  };
  std::optional<PendingReady> pending_;
};

}  // namespace appendfs
