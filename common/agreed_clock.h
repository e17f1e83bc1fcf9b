#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>

#include "common/clock.h"

namespace appendfs {

// The cluster's time (docs/design/faults.md#clocks). It is the machine's wall clock while that is
// close to the time on which most servers agree. Otherwise it is the agreed time, carried forward
// by the monotonic clock, so even a sudden jump does not reach a file. Thread-safe, without a lock.
class AgreedClock final : public Clock {
 public:
  static constexpr Duration kMaxSkew = std::chrono::seconds(1);

  explicit AgreedClock(const Clock& machine) : machine_(machine) {}

  Duration Monotonic() const override { return machine_.Monotonic(); }
  uint64_t WallNanos() const override { return WallNanosAt(Monotonic()); }
  // The same for a caller that has just read the monotonic time.
  uint64_t WallNanosAt(Duration now) const {
    const uint64_t own = machine_.WallNanos(), origin = origin_ns_.load(std::memory_order_relaxed);
    if (origin == 0) return own;
    const uint64_t agreed = origin + static_cast<uint64_t>(now.count());
    return AreClose(own, agreed) ? own : agreed;
  }
  // Returns true if the machine's clock has jumped away from the agreed time. Until that time is
  // confirmed, the other clocks may have jumped too.
  bool IsInDoubt() const {
    const uint64_t own = OwnOrigin();
    return has_agreed() && !AreClose(own, origin_ns_) && !AreClose(own, confirmed_own_origin_ns_);
  }

  // Takes the agreed time at the monotonic time 0.
  void Agree(uint64_t origin_ns, bool is_confirmed = true) {
    origin_ns_.store(origin_ns, std::memory_order_relaxed);
    if (is_confirmed) confirmed_own_origin_ns_ = OwnOrigin();
  }
  bool has_agreed() const { return origin_ns_.load(std::memory_order_relaxed) != 0; }
  const Clock& machine() const { return machine_; }

 private:
  static bool AreClose(uint64_t a, uint64_t b) {
    return std::chrono::abs(Duration(static_cast<int64_t>(a - b))) <= kMaxSkew;
  }
  uint64_t OwnOrigin() const { return machine_.WallNanos() - Monotonic().count(); }

  const Clock& machine_;
  std::atomic<uint64_t> confirmed_own_origin_ns_{0};
  std::atomic<uint64_t> origin_ns_{0};  // 0 if unknown
};

}  // namespace appendfs
