#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>

#include "client/append/sync_latencies.h"
#include "common/clock.h"

namespace appendfs {

// What the appenders of a client with a spool know about the chunkservers. Thread-safe.
class ClusterHealth {
 public:
  enum class State {
    kPrompt,
    kDistant,  // the spool's disk makes a record durable sooner
    kSilent,   // several logs have stalled, so a wait for another one would only time out
  };

  explicit ClusterHealth(Duration spool_margin) : latencies_(spool_margin) {}

  State Get(Duration now, bool has_spooled_records) const {
    if (timeouts_ >= kMaxTimeouts && has_spooled_records) return State::kSilent;
    return latencies_.IsDiskFaster(now) ? State::kDistant : State::kPrompt;
  }
  // Returns true if records have gone to the spool for lack of a response, and the cluster has not
  // accepted or refused any since. A tail is then no sign that a record would bypass the spool.
  bool is_stalled() const { return is_stalled_; }
  SyncLatencies& latencies() { return latencies_; }

  void OnAppended() {
    is_stalled_ = false;
    timeouts_ = 0;
  }
  void SetStalled(bool is_stalled) { is_stalled_ = is_stalled; }
  // An operator may have dropped the backlog that caused the timeouts.
  void OnSpoolEmpty() { timeouts_ = 0; }
  // Counts a wait for a delivery that has timed out. `before` is timeouts() from its start, because
  // concurrent waits may be for the same log, and count once.
  void OnTimeout(int before) { timeouts_.compare_exchange_strong(before, before + 1); }
  int timeouts() const { return timeouts_; }

 private:
  // One timeout can be due to one log's chunk. A log with a backlog causes no second one.
  static constexpr int kMaxTimeouts = 2;

  SyncLatencies latencies_;
  std::atomic<bool> is_stalled_ = false;
  std::atomic<int> timeouts_ = 0;  // in a row, since the cluster last took a record
};

// What the wait of a sync depends on, apart from the cluster.
struct SyncedLog {
  bool has_fresh_records = false;  // records are queued, and none of the log's are late
  bool is_unlinked = false;
  bool has_changed = false;  // the master has announced a change, which may be a seal or a removal
};

// Returns how long a sync that may settle for the spool first waits for the cluster. The spooled
// records of a removed or sealed file would go to refused/ after their sync has succeeded.
inline Duration ChooseSyncWait(ClusterHealth::State cluster, SyncedLog log, Duration spool_after) {
  constexpr Duration kWaitAfterChange = std::chrono::milliseconds(250);
  if (!log.has_fresh_records || cluster == ClusterHealth::State::kSilent) return Duration::zero();
  if (log.is_unlinked) return spool_after;
  // A prompt cluster refuses the record before it moves to the spool.
  if (cluster == ClusterHealth::State::kPrompt || !log.has_changed) return Duration::zero();
  return std::min(kWaitAfterChange, spool_after);
}

}  // namespace appendfs
