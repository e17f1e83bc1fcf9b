#pragma once

#include <algorithm>
#include <chrono>

#include "common/clock.h"

namespace appendfs {

// The longest that a timeout grows. A peer that needs longer to respond is of no use.
inline constexpr Duration kMaxAdaptiveTimeout = std::chrono::seconds(60);

// A timeout that starts short, so that a hung peer is noticed quickly, and doubles each time it
// expires, so that a slow peer is reached eventually. It shrinks again while attempts are fast. Not
// thread-safe.
class AdaptiveTimeout {
 public:
  explicit AdaptiveTimeout(Duration initial) : initial_(initial), current_(initial) {}

  Duration Get() const { return current_; }
  // Records that an attempt with the timeout `used` has expired. Concurrent attempts count once.
  void OnTimeout(Duration used) {
    current_ = std::max(current_, std::min(2 * used, kMaxAdaptiveTimeout));
  }
  void OnTimeout() { OnTimeout(current_); }
  // Shrinks only gradually, because latency varies widely on an overloaded host.
  void OnSuccess(Duration took) {
    current_ = std::min(current_, std::max({initial_, 2 * took, current_ * 3 / 4}));
  }

 private:
  Duration initial_, current_;
};

}  // namespace appendfs
