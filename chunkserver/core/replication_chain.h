#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "chunkserver/core/messages.h"
#include "common/clock.h"
#include "common/ids.h"

namespace appendfs {

// The path of a pipelined batch: from the primary to `middle`, which forwards it to `last`.
struct ChainRoute {
  ServerId middle, last;
};

// Decides which batches a primary pipelines, and how long it waits for the middle server. It
// remembers the routes that have failed, because a fast stream starts a new chunk every second, and
// would otherwise pause in each. Owned by the engine and shared by its chunks. Not thread-safe.
class ChainPolicy {
 public:
  struct Options {
    // Smaller batches go to both replicas directly, so that the faster one completes the quorum.
    uint64_t min_batch_bytes = 128ull << 10;
    // How long a batch may wait for a vote before the primary bypasses the middle server. A healthy
    // TCP connection can stall for 200 ms: for a retransmission, or while BBR measures the round
    // trip.
    Duration min_timeout = std::chrono::milliseconds(300);
    Duration max_timeout = std::chrono::seconds(8);
    Duration timeout_reset_after = std::chrono::seconds(60);  // since it was last raised
    // How long a route is avoided after a failure. Doubles if the route fails again soon
    // afterwards.
    Duration min_backoff = std::chrono::seconds(1);
    Duration max_backoff = std::chrono::seconds(64);
    Duration backoff_reset_after = std::chrono::seconds(5);  // since the last backoff ended
  };

  explicit ChainPolicy(const Options& options) : options_(options) {}

  // Returns the route from `primary` through two other members. It follows the order of the server
  // ids as a ring, so that the servers share the work of forwarding evenly.
  static ChainRoute RouteOf(ServerId primary, ServerId one, ServerId other);

  bool IsLarge(uint64_t batch_bytes) const { return batch_bytes >= options_.min_batch_bytes; }
  bool IsUsable(ChainRoute route, Duration now) const;
  Duration Timeout(ChainRoute route, Duration now) const;
  Duration min_timeout() const { return options_.min_timeout; }

  // Records that a server or link of the route was slow or has failed.
  void OnFailure(ChainRoute route, Duration now);
  // Records that `timeout` expired although the route was as fast as the direct link. The cause was
  // then the primary's own link, the distance or the disks, and bypassing only adds traffic.
  void OnSpuriousTimeout(ChainRoute route, Duration timeout, Duration now);

 private:
  struct History {
    Duration backoff{}, avoid_until{};
    Duration timeout{}, timeout_until{};
  };
  const History* Find(ChainRoute route) const;

  const Options options_;
  std::map<std::pair<ServerId, ServerId>, History> routes_;  // only those that had a problem
};

// The primary's record of the batches of one chunk that reach the last replica only through the
// middle one (docs/design/appending.md#pipelined-replication). It keeps each batch until the last
// replica has voted for it, and detects when the primary must bypass the middle server and send
// them directly. It has no influence on which bytes are committed.
//
// A pure state machine, owned by the Sequencer. Not thread-safe.
class ReplicationChain {
 public:
  // The lengths for which the two replicas have voted.
  struct Votes {
    uint64_t middle = 0, last = 0;
  };

  // `policy` must outlive the chain. The chain is used only while the last replica is at most
  // `max_gap_bytes` behind the middle one.
  ReplicationChain(ChainRoute route, ChainPolicy& policy, uint64_t max_gap_bytes)
      : route_(route), policy_(policy), max_gap_bytes_(max_gap_bytes) {}

  // Returns true, and keeps the batch, if it should be sent through the middle replica.
  bool TryAdd(const Ready& ready, Duration now);
  void OnVotes(Votes votes, Duration now);
  // Returns true if the last replica should get the kept batches directly.
  bool IsStalled(Duration now) const;
  // Returns true if a full chunk should not end yet, because the last replica is several batches
  // behind and may catch up soon. Its link has no spare capacity while the stream continues, and
  // after the seal a repair would copy the missing bytes a second time.
  bool IsCatchingUp() const;

  // Both methods return the batches that the last replica may lack, in order. After Bypass, the
  // chain resumes if the middle server turns out to be as fast as the direct link. After Abandon,
  // which is for a replica that has failed, it never does.
  std::vector<Ready> Bypass(Duration now);
  std::vector<Ready> Abandon();

  ChainRoute route() const { return route_; }
  bool empty() const { return batches_.empty(); }

 private:
  struct Batch {
    Ready ready;
    Duration sent_at{};
    uint64_t end() const { return ready.offset + ready.payload.size(); }
  };
  // After a timeout, the bytes from `begin` to `end` travel to both replicas directly. Their votes
  // show whether the middle server was the cause.
  struct Comparison {
    uint64_t begin = 0, end = 0;
    Duration timeout{};  // the timeout that expired
  };

  void FinishComparison(Duration now);
  std::vector<Ready> TakeBatches();

  const ChainRoute route_;
  ChainPolicy& policy_;
  const uint64_t max_gap_bytes_;

  std::deque<Batch> batches_;  // in offset order
  Votes votes_;
  std::optional<Comparison> comparison_;
  bool abandoned_ = false;
  Duration last_input_at_{};  // the time for the methods whose callers have no clock
};

}  // namespace appendfs
