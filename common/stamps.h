#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"

namespace appendfs {

// A stamp says in which millisecond, counted from the Unix epoch, a program wrote a run of bytes
// (docs/design/time-index.md). Messages, journals and files all encode consecutive stamps as:
//
//   varint bytes | zigzag varint (ms − ms of the previous stamp, or 0)

inline constexpr uint64_t kNoStamp = 0;    // in place of a time: the client has sent none
inline constexpr uint64_t kLostStamp = 1;  // likewise: the stored one was damaged
// A stamp is at most this much later than its arrival, because a primary's clock may lag.
inline constexpr uint64_t kMaxStampLeadSeconds = 2;
// A record with a longer delay is late. Ordinary batching and failovers take less.
inline constexpr uint32_t kLateSeconds = 5;
// A delay is the most seconds by which stamps precede their arrival. This one has no bound.
inline constexpr uint32_t kUnknownDelay = std::numeric_limits<uint32_t>::max();

// Encodes consecutive stamps.
class StampWriter {
 public:
  void Add(uint64_t bytes, uint64_t ms);
  const std::string& encoded() const { return encoded_; }
  std::string Take() && { return std::move(encoded_); }

 private:
  std::string encoded_;
  uint64_t last_ms_ = 0;
};

// Passes each stamp to `visit`. Returns false at the first one that is malformed.
bool ForEachStamp(std::string_view encoded,
                  absl::FunctionRef<void(uint64_t bytes, uint64_t ms)> visit);

// Returns the stamps with `change` applied to each time. They are empty unless they are well-formed
// and cover exactly `bytes`, because bad times must not cost a line.
std::string ChangeStamps(std::string_view encoded, uint64_t bytes,
                         absl::FunctionRef<uint64_t(uint64_t ms)> change);

// Sums up a sequence of times in milliseconds.
struct TimeSpread {
  static TimeSpread Of(uint64_t ms) { return {ms, ms, 0}; }
  // Continues the sequence.
  void Add(const TimeSpread& next) {
    disorder = std::max({disorder, next.disorder, latest - std::min(latest, next.earliest)});
    earliest = std::min(earliest, next.earliest);
    latest = std::max(latest, next.latest);
  }

  uint64_t earliest = std::numeric_limits<uint64_t>::max(), latest = 0;
  uint64_t disorder = 0;  // the most by which a time is earlier than one before it
};

}  // namespace appendfs
