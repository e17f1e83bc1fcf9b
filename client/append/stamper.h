#pragma once

#include <cstdint>
#include <functional>
#include <optional>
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
  // The wall time at the monotonic time 0.
  struct Origin {
    uint64_t own_ns = 0;                // by the host's clock
    std::optional<uint64_t> agreed_ns;  // by the cluster's, once the cluster takes stamps
    bool is_in_doubt = false;           // the cluster's clocks may have jumped since
  };
  // Without a clock, all stamps are empty.
  void UseClock(std::function<Origin()> origin) { origin_ = std::move(origin); }

  // Returns the stamps of a batch that is being sent. There are none while the cluster's time is
  // unknown or in doubt, because the batch's arrival is then the better time.
  std::string ForSending(std::span<const AppendCompletion::Record> records, uint64_t bytes);
  // Returns the stamps of a batch that moves to the spool, and notes their clock in `written`.
  std::string ForSpool(std::span<const AppendCompletion::Record> records, uint64_t bytes,
                       WriteTime& written);
  // Returns the stamps with which a batch from the spool is sent.
  std::string FromSpool(const std::string& stamps, uint64_t bytes, const WriteTime& written) const;

 private:
  std::string Encode(std::span<const AppendCompletion::Record> records, uint64_t bytes,
                     uint64_t origin_ns);

  std::function<Origin()> origin_;
  uint64_t last_ms_ = 0;
};

}  // namespace appendfs
