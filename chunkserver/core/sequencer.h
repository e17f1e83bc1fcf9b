#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "chunkserver/core/dedup_table.h"
#include "chunkserver/core/messages.h"
#include "chunkserver/core/read_index_tracker.h"
#include "chunkserver/core/replication_chain.h"
#include "common/clock.h"

namespace appendfs {

// Decides how long a chunk stays open without an append. Parking and reopening a chunk costs
// several times as much as an append, while an idle open chunk only costs memory. So a slow log,
// which gets a line every few minutes, stays open between its lines.
struct ParkPolicy {
  Duration park_after = std::chrono::seconds(60);
  // The time for a slow log. A value up to `park_after` treats slow logs like any other. It should
  // stay below the hour after which idle chunks are compressed and hashed, which requires that they
  // are parked.
  Duration park_slow_after = std::chrono::minutes(30);

  // Returns the idle time after which to park a chunk. `first_pause` is the time between the first
  // append of the chunk's epoch and the file's append before that.
  Duration IdleLimit(Duration first_pause) const {
    const bool is_slow = first_pause >= park_after && first_pause < park_slow_after;
    return is_slow ? park_slow_after : park_after;
  }
};

// The primary of one chunk in one epoch. It orders the clients' batches, sends them to all members
// including the local replica, and acknowledges each batch when it is durable on a quorum
// (docs/design/appending.md). It stops permanently when this server is fenced, or when a member has
// promised a newer epoch. Large batches reach one member through another (ReplicationChain).
//
// A chunk that is full, or that a writer has closed, accepts no more batches. Once all accepted
// batches are committed, the primary reports this to the master and stops answering length queries.
// The file can then continue in a new chunk without a fence.
//
// A pure state machine: all input, including the time, arrives through method calls, and all output
// goes through Output. Not thread-safe; Output must not call back into it.
class Sequencer {
 public:
  class Output {
   public:
    virtual ~Output() = default;
    // With kSoon, the batch may linger briefly to share a message and a sync with later batches.
    // kAgain is like kNow, for a batch that another member was supposed to forward.
    enum class When { kNow, kSoon, kAgain };
    virtual void SendReady(ServerId to, const Ready& ready, When when) = 0;
    virtual void SendCommit(ServerId to, const Commit& commit) = 0;
    virtual void SendConfirm(ServerId to, const Confirm& confirm) = 0;
    // Sends the result of a batch. Each batch, accepted or rejected, gets exactly one call of
    // either this method or Release.
    virtual void AnswerClient(StreamId to, const ClientOutcome& outcome) = 0;
    // Releases a batch's bytes without a response, because the client has retried the batch on
    // another stream, which gets the response.
    virtual void Release(StreamId stream, uint64_t bytes) = 0;
    virtual void AnswerLengthQuery(uint64_t token,
                                   const absl::StatusOr<ConfirmedLength>& answer) = 0;
    virtual void Report(const ChunkEvent& event) = 0;
    // Returns true if the member is connected, and can send and receive forwarded batches.
    virtual bool IsLinkEstablished(ServerId /*member*/) const { return false; }
  };

  // The maximum number of clients that a chunk may add to the dedup table. Clients inherited from
  // the file's earlier chunks do not count: every later chunk starts with them, so it would be full
  // from its first byte.
  static constexpr size_t kMaxNewClients = 1024;

  struct Options {
    // A member is lagging if it is behind another member and has not voted for this long.
    Duration lag_timeout = std::chrono::seconds(1);
    Duration confirm_timeout = std::chrono::seconds(1);
    // How often the report of a degraded or full chunk is repeated.
    Duration report_interval = std::chrono::seconds(1);
    // A member that is this many bytes behind the committed length is lagging.
    uint64_t max_lag_bytes = 32ull << 20;
    // Batches of at least this size never linger, because they are worth a sync of their own.
    uint64_t max_linger_bytes = 64ull << 10;
    // After EndSoon(), the chunk closes itself once it has had no append for this long.
    Duration close_after_idle = std::chrono::seconds(3);
    // The chunk closes once its time index has this many spans. Each checkpoint rewrites the index
    // of an open chunk, and a log with one short line per second would otherwise build up
    // megabytes.
    size_t max_time_spans = 16'384;
    // Likewise for stamps, of which a client could send one for each byte.
    size_t max_stamps = 2 << 20;
  };

  struct Setup {
    ChunkHandle handle;
    Epoch epoch;
    FileOffset base_offset;
    uint64_t capacity = 0;
    ServerId self;
    std::vector<ServerId> members;  // all replicas, including self; each has `length` bytes
    uint64_t length = 0;            // bytes committed so far
    uint64_t mtime_ns = 0;          // time of the chunk's last append, or else the file's
    DedupTable dedup_table;
    size_t time_spans = 0;                // spans in the chunk's time index
    ChainPolicy* chain_policy = nullptr;  // null disables pipelining; must outlive the sequencer
    size_t stamps = 0;                    // in the chunk's time index
  };

  Sequencer(Setup setup, const Options& options, Output& output);
  Sequencer(const Sequencer&) = delete;

  void Append(const ClientBatch& batch, uint64_t wall_ns, Duration now);
  void OnVote(ServerId from, const Vote& vote, Duration now);
  void OnConfirm(ServerId from, const ConfirmAnswer& answer);
  // Called when the connection to this member broke, so messages sent to it may be lost.
  void OnPeerBroken(ServerId member);

  // Queries the committed length. The result is confirmed to be current at some time after this
  // call. With `readable_here`, the result is also durable in the local replica, so that it can be
  // read from this server.
  void QueryLength(uint64_t token, bool readable_here, Duration now);

  void Tick(Duration now);
  // Reports the chunk to the master for parking if it has had no append for as long as `policy`
  // allows. Returns the time at which to call this again, regardless of needs_tick(). It must also
  // be called after EndSoon() and when the policy changes.
  Duration ReportIfIdle(const ParkPolicy& policy, Duration now);
  // Requests that the file continue in a new chunk. Append responses pass the request on to the
  // writers, which close the chunk when they can do so without delay. If no writer does, the chunk
  // closes itself once it is idle.
  void EndSoon() { ending_ = true; }

  // Stops accepting and committing batches. Uncommitted batches fail with `why`, which must be an
  // error that leaves their outcome in doubt.
  void Stop(const absl::Status& why);

  bool stopped() const { return !stop_reason_.ok(); }
  uint64_t accepted_bytes() const { return accepted_; }
  bool degraded() const;  // true if a member is lagging
  uint64_t committed_length() const { return committed_; }
  Epoch epoch() const { return epoch_; }
  // Returns true if Tick() has timeouts to check or reports to repeat.
  bool needs_tick() const {
    return !pending_.empty() || !read_index_.empty() || full_ || degraded() ||
           (chain_ != nullptr && !chain_->empty());
  }
  absl::Status CheckInvariants() const;

 private:
  struct Member {
    ServerId id;
    uint64_t durable = 0;
    bool lagging = false;
    bool behind = false;  // another member has voted for more bytes than this one
    Duration behind_since{};
  };
  struct Pending {
    ClientId client;
    Sequence sequence;
    uint64_t offset = 0;
    uint32_t length = 0;
    uint64_t mtime_ns = 0;
    StreamId stream;
    uint64_t charge = 0;  // bytes charged to the stream's memory budget
  };
  absl::Status Accept(const ClientBatch& batch);
  void Refuse(const ClientBatch& batch, absl::Status why);
  void AnswerDuplicate(const ClientBatch& batch, const DedupTable::Outcome& outcome);
  void Order(const ClientBatch& batch, uint64_t wall_ns, Duration now);
  absl::Status CloseAsFull(const ClientBatch& batch);
  void Close();
  bool EndIfDone();
  ChunkEvent FullEvent(std::vector<ServerId> holders) const;
  absl::Status ChunkEndedError() const;

  Member* Find(ServerId id);
  void MarkLagging(Member& member);
  void AdvanceCommit();
  void UpdateLag(Duration now);
  void ChooseNonQuorumMember();
  uint64_t LocalDurable() const { return members_.front().durable; }

  bool TryPipeline(const Ready& ready, Duration now);
  void UpdateChain(Duration now);
  void SendDirectly(const std::vector<Ready>& batches);

  void SendRound(uint64_t round);
  void AnswerQueries();
  void FailQueries(const std::vector<ReadIndexTracker::Query>& queries, const absl::Status& why);
  FileOffset ToFileOffset(uint64_t offset) const { return base_offset_ + offset; }

  const ChunkHandle handle_;
  const Epoch epoch_;
  const FileOffset base_offset_;
  const uint64_t capacity_;
  const ServerId self_;
  const Options options_;
  ChainPolicy* const chain_policy_;
  Output& output_;

  std::vector<Member> members_;  // the local replica is first
  // The slower of the two remote members, if all three members keep up. The quorum does not need
  // its vote, so batches sent to it may linger. Null if every vote is needed.
  ServerId non_quorum_member_;
  DedupTable dedup_table_;  // includes accepted batches that are not yet committed
  size_t new_clients_;      // clients that this chunk added to the dedup table
  size_t time_spans_;       // seconds in which the chunk has had an append
  size_t stamps_;
  uint64_t accepted_;  // bytes ordered so far
  uint64_t committed_;
  uint64_t accepted_mtime_ns_;
  uint64_t committed_mtime_ns_;          // time of the last committed append, or 0
  std::deque<Pending> pending_;          // uncommitted batches, in offset order
  bool full_ = false;                    // the chunk is full or closed to new batches
  std::shared_ptr<const ChunkEnd> end_;  // final state, once a full chunk is fully committed
  bool ending_ = false;
  absl::Status stop_reason_;
  Duration last_report_{};
  Duration last_append_{};               // time of the last append or idle report
  std::optional<Duration> first_pause_;  // see ParkPolicy; unset before this epoch's first append

  ReadIndexTracker read_index_;
  std::unique_ptr<ReplicationChain> chain_;  // null until the first large batch
};

}  // namespace appendfs
