#pragma once

#include <cstdint>

#include "common/clock.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// The clock by which one expiry rule judges the age of files. It follows the wall clock, but never
// runs more than 10 % faster than the monotonic clock. A wall clock that jumps forward, or a
// failover to a master with a wrong clock, therefore cannot empty a directory. The price is that
// the clock lags after an outage, and files are removed that much later. Not thread-safe.
class ExpiryClock {
 public:
  // Continues from the time that is saved in `rule`.
  ExpiryClock(const Clock& clock, const v1::ExpiryRule& rule);

  // Returns the time in nanoseconds since the Unix epoch. It is never later than the wall clock.
  uint64_t Now();
  // Returns how far the wall clock was ahead at the last call of `Now`. May be negative.
  Duration lag() const { return lag_; }
  // Returns how far the time may advance before it must be saved for the next leader.
  static uint64_t SaveIntervalNs(const v1::ExpiryRule& rule);

 private:
  const Clock& clock_;
  uint64_t time_ns_;  // stands still while the wall clock is behind it
  Duration read_at_;
  Duration lag_{};
};

}  // namespace appendfs
