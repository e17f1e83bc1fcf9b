#pragma once

#include <cstdint>

#include "common/clock.h"

namespace appendfs {

// Computes the CPU budget of compression, and from it the number of threads and their pauses. The
// budget is just enough to compress the recently written data within a catch-up time, so it follows
// the ingest rate. The catch-up time grows with the server's other I/O, which spreads a burst of
// data over minutes while clients are waiting for syncs. A low thread priority is not enough for
// that: with three servers compressing on two cores without pauses, the rate of appends with fsync
// drops to a third, even under SCHED_IDLE.
//
// Owned by the Compressor. Has no threads or clock, and is not thread-safe.
class CompressionThrottle {
 public:
  // The budget that is always available, in parts of all cores. It is the only one for old data.
  static constexpr double kBaseShare = 0.02;
  static constexpr unsigned kMaxThreads = 8;
  static constexpr Duration kMaxDelay = std::chrono::seconds(1);

  explicit CompressionThrottle(unsigned processors);

  struct Load {
    uint64_t recent_backlog_bytes = 0;  // recently written data that waits for compression
    uint64_t other_operations = 0;      // counts the store's reads and commits for anything else
    uint64_t available_bytes = 0, total_bytes = 0;  // space summed over all disks
  };
  void Update(const Load& load, Duration now);
  // Records that the steps for a replica of `bytes` took this long in total, without the pauses.
  void OnCompressed(uint64_t bytes, Duration took);

  // Returns how many replicas may be compressed at the same time.
  unsigned threads() const;
  // Returns how long a thread pauses after a step that took this long.
  Duration DelayAfter(Duration took) const;

 private:
  double Cores() const;

  const double base_cores_, max_cores_;
  // Sums over the last few replicas; their quotient is the speed of one thread. The initial values
  // are the speed of the default level on log lines, with little weight.
  double compressed_bytes_ = 3.7e6, compressed_seconds_ = 0.1;
  // The largest recent backlog since it was last empty. A budget in proportion to the current
  // backlog would shrink with it, and never finish.
  uint64_t peak_backlog_bytes_ = 0;
  bool disks_busy_ = false;  // the disks had other I/O between the last two updates
  bool low_on_space_ = false;
  uint64_t operations_ = 0;
  double operation_rate_ = 0;  // per second, between the last two samples
  uint64_t sampled_operations_ = 0;
  Duration sampled_at_{};
};

}  // namespace appendfs
