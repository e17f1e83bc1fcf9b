#pragma once

#include <algorithm>
#include <cstdint>

#include "absl/synchronization/mutex.h"

namespace appendfs {

// Limits the requests in flight to what a service accepts. Small services and proxies refuse the
// excess, and retries alone would meet the same crowd again. Thread-safe.
class RequestLimiter {
 public:
  explicit RequestLimiter(int max_requests) : max_requests_(max_requests), limit_(max_requests) {}

  // Waits until another request may start.
  void Begin() {
    absl::MutexLock lock(&mutex_, absl::Condition(this, &RequestLimiter::HasRoom));
    ++in_flight_;
  }
  void End(bool is_throttled) {
    absl::MutexLock lock(&mutex_);
    --in_flight_;
    if (is_throttled) {
      limit_ = std::max(1, std::min(limit_ - 1, in_flight_));
    } else if (++accepted_ % kAcceptedPerIncrease == 0) {
      limit_ = std::min(limit_ + 1, max_requests_);
    }
  }
  // Returns the number of requests that the service has not refused.
  uint64_t accepted() {
    absl::MutexLock lock(&mutex_);
    return accepted_;
  }

 private:
  static constexpr uint64_t kAcceptedPerIncrease = 256;

  bool HasRoom() const ABSL_SHARED_LOCKS_REQUIRED(mutex_) { return in_flight_ < limit_; }

  const int max_requests_;
  absl::Mutex mutex_;
  int limit_ ABSL_GUARDED_BY(mutex_);
  int in_flight_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t accepted_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace appendfs
