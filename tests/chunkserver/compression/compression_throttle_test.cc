#include "chunkserver/compression/compression_throttle.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace appendfs {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// Drives a throttle second by second, on a server whose threads compress 40 MB/s each.
class ThrottledServer {
 public:
  static constexpr double kThreadSpeed = 40e6;

  ThrottledServer(unsigned processors, uint64_t operations_per_second)
      : throttle(processors), operation_rate_(operations_per_second) {
    throttle.OnCompressed(4'000'000'000, seconds(100));
  }
  // Returns the cores that compression was allowed in the last second.
  double Run(int duration_seconds, double ingest_rate) {
    double cores = 0;
    for (int i = 0; i < duration_seconds; ++i) {
      backlog += ingest_rate;
      load.recent_backlog_bytes = static_cast<uint64_t>(backlog);
      load.other_operations += operation_rate_;
      throttle.Update(load, now_ += seconds(1));
      const Duration step = milliseconds(1);
      cores = throttle.threads() * ToSeconds(step) / ToSeconds(step + throttle.DelayAfter(step));
      backlog = std::max(0.0, backlog - cores * kThreadSpeed);
    }
    return cores;
  }

  CompressionThrottle throttle;
  CompressionThrottle::Load load{.available_bytes = 50, .total_bytes = 100};
  double backlog = 0;

 private:
  const uint64_t operation_rate_;
  Duration now_{};
};

TEST(CompressionThrottle, OnlyOldData_StaysWithinTheBaseShare) {
  EXPECT_NEAR(ThrottledServer(0, 10).Run(1, 0), 0.02, 0.001);  // unknown CPU count
  EXPECT_NEAR(ThrottledServer(2, 10).Run(1, 0), 0.04, 0.001);
  EXPECT_NEAR(ThrottledServer(128, 10).Run(1, 0), 1, 0.001);
}

TEST(CompressionThrottle, SteadyIngest_IsFollowedWithNoMoreCoresThanItNeeds) {
  for (const double rate : {5e6, 30e6, 110e6}) {
    ThrottledServer server(8, 100);
    EXPECT_NEAR(server.Run(600, rate), std::max(0.16, rate / ThrottledServer::kThreadSpeed), 0.05);
    EXPECT_LT(server.backlog, 20 * rate);
  }
}

TEST(CompressionThrottle, IngestAboveCapacity_UsesHalfOfTheCores) {
  EXPECT_EQ(ThrottledServer(2, 100).Run(600, 1e9), 1);
  EXPECT_EQ(ThrottledServer(8, 100).Run(600, 1e9), 4);
  EXPECT_EQ(ThrottledServer(128, 100).Run(600, 1e9), CompressionThrottle::kMaxThreads);
}

TEST(CompressionThrottle, BurstBesideALightWriter_IsFinishedSoon) {
  ThrottledServer server(2, 20);
  server.Run(1, 100e6);
  server.Run(12, 0);
  EXPECT_EQ(server.backlog, 0);
  EXPECT_NEAR(server.Run(1, 0), 0.04, 0.001);
}

TEST(CompressionThrottle, BurstBesideManySyncs_IsSpreadOverMinutes) {
  ThrottledServer server(2, 5000);
  EXPECT_LT(server.Run(1, 1e9), 0.13);
  server.Run(300, 0);
  EXPECT_EQ(server.backlog, 0);
}

TEST(CompressionThrottle, DisksIdle_DoesNotPause) { EXPECT_EQ(ThrottledServer(2, 0).Run(1, 0), 1); }

TEST(CompressionThrottle, StepThatWaitedForCpu_DelayIsCapped) {
  ThrottledServer server(2, 10);
  server.Run(1, 0);
  EXPECT_EQ(server.throttle.DelayAfter(std::chrono::minutes(1)), CompressionThrottle::kMaxDelay);
}

TEST(CompressionThrottle, DisksNearlyFull_UsesTheWholeBudget) {
  ThrottledServer server(8, 5000);
  server.load.available_bytes = 9;
  EXPECT_EQ(server.Run(1, 0), 4);
}

}  // namespace
}  // namespace appendfs
