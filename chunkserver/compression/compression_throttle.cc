#include "chunkserver/compression/compression_throttle.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace appendfs {
namespace {

// The catch-up time is the minimum on an idle server, and grows by as much again for each
// kOperationsPerStep reads and commits per second.
constexpr double kMinCatchUpSeconds = 10, kMaxCatchUpSeconds = 300;
constexpr double kOperationsPerStep = 100;
constexpr Duration kSampleInterval = std::chrono::seconds(1);
// The weight that earlier replicas keep in the speed estimate each time another one is finished.
constexpr double kSpeedDecay = 0.75;

}  // namespace

CompressionThrottle::CompressionThrottle(unsigned processors)
    : base_cores_(std::min(kBaseShare * std::max(processors, 1u), 1.0)),
      max_cores_(std::clamp(processors / 2, 1u, kMaxThreads)) {}

void CompressionThrottle::Update(const Load& load, Duration now) {
  peak_backlog_bytes_ =
      load.recent_backlog_bytes == 0 ? 0 : std::max(peak_backlog_bytes_, load.recent_backlog_bytes);
  disks_busy_ = std::exchange(operations_, load.other_operations) != load.other_operations;
  low_on_space_ = load.available_bytes < load.total_bytes / 10;
  if (now - sampled_at_ < kSampleInterval) return;
  // The counter goes back when a disk is removed.
  const uint64_t operations = operations_ - std::min(operations_, sampled_operations_);
  operation_rate_ = static_cast<double>(operations) / ToSeconds(now - sampled_at_);
  sampled_operations_ = operations_;
  sampled_at_ = now;
}

void CompressionThrottle::OnCompressed(uint64_t bytes, Duration took) {
  compressed_bytes_ = kSpeedDecay * compressed_bytes_ + static_cast<double>(bytes);
  compressed_seconds_ = kSpeedDecay * compressed_seconds_ + ToSeconds(took);
}

double CompressionThrottle::Cores() const {
  if (low_on_space_) return max_cores_;
  const double catch_up_seconds =
      std::min(kMinCatchUpSeconds * (1 + operation_rate_ / kOperationsPerStep), kMaxCatchUpSeconds);
  const double work_seconds =
      static_cast<double>(peak_backlog_bytes_) * compressed_seconds_ / compressed_bytes_;
  return std::min(base_cores_ + work_seconds / catch_up_seconds, max_cores_);
}

unsigned CompressionThrottle::threads() const { return static_cast<unsigned>(std::ceil(Cores())); }

Duration CompressionThrottle::DelayAfter(Duration took) const {
  if (!disks_busy_) return Duration::zero();
  const double cores = Cores();
  const auto delay = std::chrono::round<Duration>(took * (std::ceil(cores) / cores - 1));
  return std::min(delay, kMaxDelay);
}

}  // namespace appendfs
