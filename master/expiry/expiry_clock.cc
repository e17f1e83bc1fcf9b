#include "master/expiry/expiry_clock.h"

#include <algorithm>
#include <utility>

namespace appendfs {

// The previous leader may have led for one interval after it last saved the time. Without that
// credit, the clock would stand still in a cluster whose leaders change more often.
ExpiryClock::ExpiryClock(const Clock& clock, const v1::ExpiryRule& rule)
    : clock_(clock),
      time_ns_(
          std::clamp(clock.WallNanos(), rule.time_ns(), rule.time_ns() + SaveIntervalNs(rule))),
      read_at_(clock.Monotonic()) {}

uint64_t ExpiryClock::Now() {
  const Duration now = clock_.Monotonic();
  const auto passed = static_cast<uint64_t>((now - std::exchange(read_at_, now)).count());
  const uint64_t wall = clock_.WallNanos();
  time_ns_ = std::clamp(wall, time_ns_, time_ns_ + passed + passed / 10);
  lag_ = Duration(static_cast<int64_t>(wall - time_ns_));
  return std::min(wall, time_ns_);
}

uint64_t ExpiryClock::SaveIntervalNs(const v1::ExpiryRule& rule) {
  const uint64_t seconds = rule.after_seconds() == 0 ? 3600 : rule.after_seconds() / 100;
  return std::clamp<uint64_t>(seconds, 1, 3600) * 1'000'000'000;
}

}  // namespace appendfs
