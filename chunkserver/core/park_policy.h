#pragma once

#include <chrono>

#include "common/clock.h"

namespace appendfs {

// Decides how long a chunk stays open without an append. Parking and reopening a chunk costs
// several times as much as an append, while an idle open chunk only costs memory. So a slow log,
// which gets a line every few minutes, stays open between its lines.
struct ParkPolicy {
  Duration park_after = std::chrono::seconds(60);
  // The time for a slow log. A value up to `park_after` treats slow logs like any other. It should
  // stay below the hour after which idle chunks are compressed and hashed, which requires that they
  // are parked.
  Duration park_slow_after = std::chrono::minutes(30);

  // Returns the idle time after which to park a chunk. `first_pause` is the time between the first
  // append of the chunk's epoch and the file's append before that.
  Duration IdleLimit(Duration first_pause) const {
    const bool is_slow = first_pause >= park_after && first_pause < park_slow_after;
    return is_slow ? park_slow_after : park_after;
  }
};

}  // namespace appendfs
