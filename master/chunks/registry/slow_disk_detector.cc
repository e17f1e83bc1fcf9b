#include "master/chunks/registry/slow_disk_detector.h"

#include <algorithm>
#include <utility>

namespace appendfs {
namespace {

// A busy hard disk syncs in less than this.
constexpr Duration kSlowSync = std::chrono::milliseconds(200);
constexpr int kSlowSyncFactor = 5;
// A checkpoint can slow down the syncs of a healthy disk for a few periods.
constexpr size_t kMinSlowSyncPeriods = 7;
// Other servers are compared by their last syncs within this time.
constexpr Duration kSyncTimeTtl = std::chrono::minutes(1);
// A slow server without syncs for this long gets another chance.
constexpr Duration kSlowDiskTtl = std::chrono::minutes(10);

}  // namespace

void SlowDiskDetector::OnSyncs(ServerId server, Duration sync_time, Duration now) {
  Server& state = servers_[server];
  state.sync_time = sync_time;
  state.measured_at = now;
  state.is_new = true;
}

std::vector<SlowDiskDetector::Change> SlowDiskDetector::Evaluate(Duration now) {
  std::vector<Duration> times;
  for (const auto& [id, server] : servers_)
    if (now - server.measured_at < kSyncTimeTtl) times.push_back(server.sync_time);
  std::ranges::sort(times);
  // Of two servers, neither can be spared: every append needs both.
  const bool can_compare = times.size() >= kReplicationFactor;
  const Duration median = can_compare ? times[(times.size() - 1) / 2] : Duration::zero();
  std::vector<Change> changes;
  for (auto& [id, server] : servers_) {
    if (now - server.measured_at >= kSlowDiskTtl) server.outliers.reset();
    if (std::exchange(server.is_new, false)) {
      server.outliers <<= 1;
      server.outliers[0] = (can_compare || server.slow) && server.sync_time >= kSlowSync &&
                           server.sync_time >= kSlowSyncFactor * median;
    }
    const bool slow = server.outliers.count() >= (server.slow ? 1 : kMinSlowSyncPeriods) &&
                      (server.slow || server.outliers[0]);
    if (slow != std::exchange(server.slow, slow))
      changes.push_back({id, slow, server.sync_time, median});
  }
  return changes;
}

}  // namespace appendfs
