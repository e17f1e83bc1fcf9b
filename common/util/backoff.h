#pragma once

#include <algorithm>
#include <chrono>

#include "common/clock.h"
#include "common/interruption.h"

namespace appendfs {

// Returns the delay that follows `previous`, which is zero before the first failure.
inline Duration DoubledBackoff(Duration previous, Duration first, Duration max) {
  return std::min(std::max(2 * previous, first), max);
}

// Returns `first`, doubled `doublings` times, but at most `max`.
inline Duration ExponentialBackoff(Duration first, int doublings,
                                   Duration max = std::chrono::hours(24)) {
  Duration delay = first;
  for (int i = 0; i < doublings && delay < max; ++i) delay *= 2;
  return std::min(delay, max);
}

// The delays of one retry loop: each is twice the previous one, up to a maximum.
class Backoff {
 public:
  Backoff(Duration first, Duration max) : next_(first), max_(max) {}
  // The backoff for retrying a request that no replica could serve.
  static Backoff ForReplicas() {
    return {std::chrono::milliseconds(2), std::chrono::milliseconds(100)};
  }

  Duration next() const { return next_; }
  // Returns the next delay, capped at `left`, for a caller that does its own waiting.
  Duration Take(Duration left) {
    const Duration time = std::clamp(left, Duration::zero(), next_);
    next_ = std::min(next_ * 2, max_);
    return time;
  }
  // Sleeps for the next delay, capped at `left`. Returns false if interrupted.
  bool Pause(Duration left) { return SleepUnlessInterrupted(Take(left)); }

 private:
  Duration next_;
  Duration max_;
};

}  // namespace appendfs
