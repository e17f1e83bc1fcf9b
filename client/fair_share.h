#pragma once

#include <algorithm>
#include <cstdint>

namespace appendfs {

// The rule by which logs share a buffer (the append queue or the spool). Any log may fill the
// common part, so a single log can use most of the buffer. The last eighth is a reserve, in which a
// log may hold only a fraction of what is still free. The largest log therefore stops first, and no
// number of logs takes all of the reserve.

inline uint64_t CommonPartOf(uint64_t capacity) { return capacity - capacity / 8; }

// Returns true if a log that has `held` bytes in the buffer may take `bytes` of the reserve.
inline bool FitsReserve(uint64_t reserve, uint64_t free, uint64_t held, uint64_t bytes) {
  // One large record does not make a quiet log a storm.
  const uint64_t share = free / (held == 0 ? 2 : 4);
  // With a constant fraction, a few dozen storms in a row would leave almost nothing.
  const double scale =
      free >= reserve ? 1 : static_cast<double>(free) / static_cast<double>(reserve);
  return static_cast<double>(held + bytes) <= static_cast<double>(share) * scale;
}

inline bool FitsShare(uint64_t capacity, uint64_t used, uint64_t held, uint64_t bytes) {
  return used + bytes <= CommonPartOf(capacity) ||
         FitsReserve(capacity / 8, capacity - std::min(capacity, used), held, bytes);
}

}  // namespace appendfs
