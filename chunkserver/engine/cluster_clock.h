#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>

#include "common/clock.h"
#include "proto/registry.pb.h"

namespace appendfs {

// The time that this server stores with appends (docs/design/faults.md#clocks). It is the machine's
// wall clock while that is close to the time on which most servers agree. Otherwise it is the
// agreed time, carried forward by the monotonic clock, so even a sudden jump does not reach a file.
//
// OnResponse and offset are for the heartbeat thread. WallNanos is thread-safe and takes no lock.
class ClusterClock {
 public:
  static constexpr Duration kMaxSkew = std::chrono::seconds(1);
  // A response that took longer says too little about the time.
  static constexpr Duration kMaxRoundTrip = std::chrono::milliseconds(500);

  explicit ClusterClock(const Clock& clock) : clock_(clock) {}

  // Returns the time to store. `now` is the current monotonic time.
  uint64_t WallNanos(Duration now) const {
    const uint64_t own = clock_.WallNanos(), origin = origin_ns_.load(std::memory_order_relaxed);
    if (origin == 0) return own;
    const uint64_t agreed = origin + static_cast<uint64_t>(now.count());
    return Duration(own > agreed ? own - agreed : agreed - own) <= kMaxSkew ? own : agreed;
  }

  // Takes the time in the master's response to a request that was sent at the monotonic time
  // `sent`.
  void OnResponse(const v1::ClusterTime& time, Duration sent) {
    offset_.reset();
    const uint64_t own = clock_.WallNanos();
    const Duration now = clock_.Monotonic();
    if (time.reference_ns() == 0 || now - sent > kMaxRoundTrip) return;
    const uint64_t reference =
        time.reference_ns() + static_cast<uint64_t>((now - sent).count() / 2);
    offset_ = Duration(static_cast<int64_t>(own - reference));
    if (time.has_correction_ns())
      origin_ns_ = reference + static_cast<uint64_t>(time.correction_ns()) -
                   static_cast<uint64_t>(now.count());
  }
  // Returns how far the machine's clock was ahead of the reference in the last response, if known.
  std::optional<Duration> offset() const { return offset_; }

 private:
  const Clock& clock_;
  std::atomic<uint64_t> origin_ns_{0};  // the agreed time at monotonic time 0; 0 if unknown
  std::optional<Duration> offset_;
};

}  // namespace appendfs
