#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include "common/agreed_clock.h"
#include "proto/registry.pb.h"

namespace appendfs {

// The time that this server stores with appends: an AgreedClock that follows the heartbeats.
//
// OnResponse and offset are for the heartbeat thread. WallNanos is thread-safe and takes no lock.
class ClusterClock {
 public:
  // A response that took longer says too little about the time.
  static constexpr Duration kMaxRoundTrip = std::chrono::milliseconds(500);

  explicit ClusterClock(const Clock& clock) : clock_(clock) {}

  // Returns the time to store. `now` is the current monotonic time.
  uint64_t WallNanos(Duration now) const { return agreed_.WallNanosAt(now); }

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
      agreed_.Agree(reference + static_cast<uint64_t>(time.correction_ns()) -
                    static_cast<uint64_t>(now.count()));
  }
  bool has_agreed() const { return agreed_.has_agreed(); }
  // Returns how far the machine's clock was ahead of the reference in the last response, if known.
  std::optional<Duration> offset() const { return offset_; }

 private:
  const Clock& clock_;
  AgreedClock agreed_{clock_};
  std::optional<Duration> offset_;
};

}  // namespace appendfs
