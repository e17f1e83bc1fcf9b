#pragma once

#include <algorithm>
#include <chrono>

#include "absl/synchronization/mutex.h"
#include "common/clock.h"

namespace appendfs {

// Finds out whether the spool's disk or the cluster makes a small batch durable sooner. A spooled
// batch also costs a request to the master, so the disk must win by a margin, and for a while: a
// hiccup of a nearby cluster must not add load to it. Thread-safe.
class SyncLatencies {
 public:
  static constexpr Duration kMemory = std::chrono::seconds(10);
  static constexpr int kSlowCommits = 8;

  explicit SyncLatencies(Duration margin) : margin_(margin) {}

  void OnCommit(Duration took, Duration now) {
    absl::MutexLock lock(&mutex_);
    // Without this, one slow sync would keep the disk from ever being tried again.
    if (now >= disk_valid_until_) disk_ = Duration::zero();
    const bool is_slow = took > disk_ + margin_;
    slow_commits_ = is_slow ? std::min(slow_commits_ + 1, kSlowCommits) : 0;
    if (took <= margin_) near_until_ = now + kMemory;
  }
  void OnDiskSync(Duration took, Duration now) {
    absl::MutexLock lock(&mutex_);
    disk_ += (took - disk_) / 8;
    disk_valid_until_ = now + kMemory;
  }
  bool IsDiskFaster(Duration now) const {
    absl::MutexLock lock(&mutex_);
    return slow_commits_ == kSlowCommits && now >= near_until_;
  }

 private:
  const Duration margin_;
  mutable absl::Mutex mutex_;
  Duration disk_ ABSL_GUARDED_BY(mutex_){};  // a moving average
  Duration disk_valid_until_ ABSL_GUARDED_BY(mutex_) = Duration::min();
  Duration near_until_ ABSL_GUARDED_BY(mutex_) = Duration::min();
  int slow_commits_ ABSL_GUARDED_BY(mutex_) = 0;  // in a row
};

}  // namespace appendfs
