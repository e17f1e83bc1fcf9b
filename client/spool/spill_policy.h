#pragma once

#include <algorithm>
#include <vector>

#include "common/clock.h"
#include "common/ids.h"

namespace appendfs {

// Decides when one file's queued records go to the spool instead of the cluster. Owned by an
// AppenderCore.
//
// While the spool has batches of the file that have not been loaded back, new records must go to
// the spool too, to keep their order. Once the last batch is loaded and the cluster has answered
// one, the queue is sent directly again.
class SpillPolicy {
 public:
  // `timeout` is how long an append may stay unacknowledged; zero if there is no spool.
  explicit SpillPolicy(Duration timeout) : timeout_(timeout) {}

  bool possible() const { return timeout_ > Duration::zero(); }
  bool spooling() const { return loaded_ < spooled_ || !answered_; }
  Sequence spooled() const { return spooled_; }

  // Records spooled batches of unknown age, such as those of an earlier client.
  void OnSpooled(Sequence newest) {
    Advance(newest);
    untracked_ = spooled_;
    recent_.clear();
  }
  // Records one batch from the queue, whose first record was queued at `since`.
  void OnSpilled(Sequence sequence, Duration since) {
    Advance(sequence);
    if (recent_.size() == kMaxRecent) {
      untracked_ = recent_.front().sequence;
      recent_.erase(recent_.begin());
    }
    recent_.push_back({sequence, since});
  }
  // Records that the batches up to this one need not be sent any more.
  void OnShipped(Sequence sequence) {
    if (sequence >= untracked_) untracked_ = Sequence();
    std::erase_if(recent_, [sequence](const Recent& one) { return one.sequence <= sequence; });
  }
  // Returns true if the spooled batches have not waited longer than queued ones may. They are then
  // only passing through the spool of a healthy cluster.
  bool IsPunctual(Duration now) const {
    return !untracked_ && (recent_.empty() || now < recent_.front().since + timeout_);
  }
  void OnLoaded(Sequence newest) { loaded_ = std::max(loaded_, newest); }
  // Records that a batch loaded from the spool was appended or permanently refused.
  void OnAnswered() { answered_ = true; }
  // Requests that the queue be spilled now.
  void SpillNow(Duration now) { due_ = std::min(due_, now); }

  struct Queued {
    Duration since{};               // when the oldest pending record was queued
    bool whole = false;             // the batch of that record is closed
    bool awaited = false;           // a caller is flushing
    Duration by = Duration::max();  // earliest deadline of a FlushToSpool
  };
  // Returns when the queue should be spilled.
  Duration Due(const Queued& queued) const {
    if (!spooling()) return std::min({due_, queued.since + timeout_, queued.by});
    // Each sync makes a batch, and a distant cluster takes a limited number per second. A writer
    // that syncs faster would build up a backlog although nothing has failed.
    const bool is_ahead = recent_.size() >= kMaxAhead && IsPunctual(queued.since);
    return queued.whole || (queued.awaited && !is_ahead) ? queued.since : queued.since + kLinger;
  }

 private:
  static constexpr Duration kLinger = std::chrono::milliseconds(20);
  static constexpr size_t kMaxAhead = 64, kMaxRecent = 256;

  struct Recent {
    Sequence sequence;
    Duration since{};
  };

  void Advance(Sequence newest) {
    if (!spooling()) answered_ = false;
    spooled_ = std::max(spooled_, newest);
    due_ = Duration::max();
  }

  const Duration timeout_;
  Sequence spooled_, loaded_;  // the newest batch spilled, and the newest loaded back
  bool answered_ = true;       // the cluster has responded since spilling began
  Duration due_ = Duration::max();
  std::vector<Recent> recent_;  // the newest undelivered batches
  Sequence untracked_;          // the newest undelivered batch before those, if any
};

}  // namespace appendfs
