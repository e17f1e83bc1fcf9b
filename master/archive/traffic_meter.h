#pragma once

#include <cstdint>
#include <deque>
#include <utility>

#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "proto/admin.pb.h"

namespace appendfs {

// Counts the requests to the bucket and their bytes, from which its cost follows. Thread-safe.
class TrafficMeter {
 public:
  explicit TrafficMeter(const Clock& clock) : clock_(clock), began_(clock.Monotonic()) {}

  void AddWrite(uint64_t sent_bytes, uint64_t received_bytes);
  void AddReads(uint64_t requests, uint64_t received_bytes);
  // Sets `traffic`, `daily_traffic` and `traffic_seconds`.
  void Fill(v1::ArchiveStatus& status) const;

 private:
  void RememberTotals() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const Clock& clock_;
  const Duration began_;
  mutable absl::Mutex mutex_;
  v1::ArchiveTraffic total_ ABSL_GUARDED_BY(mutex_);
  // The totals at about every hour, from the last one that is more than a day old.
  std::deque<std::pair<Duration, v1::ArchiveTraffic>> history_ ABSL_GUARDED_BY(mutex_){
      {began_, {}}};
};

}  // namespace appendfs
