#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <utility>

#include "client/append/append_completion.h"
#include "client/append_types.h"

namespace appendfs {

// Turns the monotonic times of one log's records into stamps (docs/design/time-index.md). That
// happens as late as possible, because a host may learn the cluster's time only after an outage.
// Owned by AppendBatches; not thread-safe.
class Stamper {
 public:
  struct Origin {
    uint64_t wall_ns = 0;    // at the monotonic time 0
    bool is_agreed = false;  // otherwise it is by the host's own clock
  };
  // Without a clock, all stamps are empty.
  void UseClock(std::function<Origin()> origin) { origin_ = std::move(origin); }

  // Returns the stamps of a batch that is being sent, or none while the cluster takes none.
  std::string ForSending(std::span<const AppendCompletion::Record> records, uint64_t bytes);
  // Returns the stamps of a batch that moves to the spool, and notes their clock in `written`.
  std::string ForSpool(std::span<const AppendCompletion::Record> records, uint64_t bytes,
                       WriteTime& written);
  // Like ForSending, for a batch from the spool.
  std::string FromSpool(const std::string& stamps, uint64_t bytes, const WriteTime& written) const;

 private:
  std::string Encode(std::span<const AppendCompletion::Record> records, uint64_t bytes,
                     uint64_t origin_ns);

  std::function<Origin()> origin_;
  uint64_t last_ms_ = 0;
};

}  // namespace appendfs
