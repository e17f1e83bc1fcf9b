#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "chunkserver/core/chain_policy.h"
#include "chunkserver/core/messages.h"
#include "common/clock.h"

namespace appendfs {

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
