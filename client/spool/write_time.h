#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <vector>

#include "client/append_types.h"
#include "common/clock.h"

namespace appendfs {

// How long ago the first and the last record of a batch were written.
struct WriteAges {
  Duration oldest{}, newest{};
};

// Returns the ages by the monotonic clock, then by the wall clock if those are higher. Either can
// be right: the wall clock may have been set, and the monotonic one stops in a suspended machine.
inline std::vector<WriteAges> PossibleAges(const WriteTime& written, const Clock& clock) {
  constexpr Duration kSameAge = std::chrono::milliseconds(50);
  // Release 0.3.0 has stored the time of the handover to the spool, which is due after a second.
  const Duration span = std::chrono::milliseconds(written.span_ms == 0 ? 2000 : written.span_ms);
  const uint64_t now_ns = clock.WallNanos();
  const Duration by_wall(now_ns - std::min(now_ns, written.wall_ns));
  const bool was_set_back = written.wall_ns > now_ns;
  if (written.monotonic == WriteTime::kUnknown)
    return {{was_set_back ? Duration::max() : by_wall + span, by_wall}};
  const Duration age = clock.Monotonic() - written.monotonic;
  if (by_wall < age + kSameAge) return {{age + span, age}};
  return {{age + span, age}, {by_wall + span, by_wall}};
}

// Decides which spooled batches of one log the master must note as late. A healthy cluster gets
// batches through the spool too, as after a slow fsync, and those must not cost it a commit. Owned
// by an Appender.
class LateBatchDetector {
 public:
  // `spool_after` is the delay that a record can also have without passing through the spool.
  explicit LateBatchDetector(Duration spool_after) : spool_after_(spool_after) {}

  // Returns true if a batch that has just been acknowledged is late. That includes the batches
  // which waited behind a late one, so that the last second of an outage is complete.
  bool OnDelivered(const WriteTime& written, const Clock& clock) {
    const Duration waited = PossibleAges(written, clock).back().oldest;
    const Duration now = clock.Monotonic();
    if (waited >= spool_after_) last_delayed_ = now;
    return now - waited <= last_delayed_;
  }

 private:
  const Duration spool_after_;
  Duration last_delayed_ = Duration::min();
};

}  // namespace appendfs
