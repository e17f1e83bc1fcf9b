#pragma once

#include <atomic>

#include "common/clock.h"

namespace appendfs {

// What the responses for any file of a client say about the limits that its other files may run
// into (docs/design/appending.md#near-a-limit). Shared by the client's appenders. Thread-safe.
class LimitWarnings {
 public:
  void OnNearlyFull(Duration now) { nearly_full_until_ = now + kValidity; }
  void OnNearQuota(Duration now) { near_quota_until_ = now + kValidity; }

  // Returns true if an append may be refused. A file that has had no tail yet knows its quota only
  // from when it was opened, and may share it with the file that got a warning.
  bool AppliesTo(bool had_tail, Duration now) const {
    return now < nearly_full_until_.load() || (!had_tail && now < near_quota_until_.load());
  }

 private:
  // Longer than a mount relies on a response. Each response near a limit renews the warning.
  static constexpr Duration kValidity = std::chrono::seconds(2);

  std::atomic<Duration> nearly_full_until_{Duration::min()}, near_quota_until_{Duration::min()};
};

}  // namespace appendfs
