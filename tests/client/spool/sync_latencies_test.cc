#include "client/append/sync_latencies.h"

#include <gtest/gtest.h>

namespace appendfs {
namespace {

class SyncLatenciesTest : public testing::Test {
 protected:
  // Returns true if the disk counts as faster after these commits.
  bool After(int commits, int milliseconds) {
    while (commits-- > 0) latencies_.OnCommit(std::chrono::milliseconds(milliseconds), now_);
    return latencies_.IsDiskFaster(now_);
  }

  Duration now_{};
  SyncLatencies latencies_{std::chrono::milliseconds(8)};
};

TEST_F(SyncLatenciesTest, DistantCluster_LosesAfterSeveralCommits) {
  EXPECT_FALSE(After(7, 40));
  EXPECT_TRUE(After(1, 40));
  EXPECT_FALSE(After(1, 2));
}

TEST_F(SyncLatenciesTest, HiccupOfANearbyCluster_ChangesNothing) {
  EXPECT_FALSE(After(1, 2));
  EXPECT_FALSE(After(100, 40));
  now_ += SyncLatencies::kMemory;
  EXPECT_TRUE(After(1, 40));
}

TEST_F(SyncLatenciesTest, SlowDisk_LosesAndIsTriedAgainLater) {
  for (int i = 0; i < 20; ++i) latencies_.OnDiskSync(std::chrono::milliseconds(60), now_);
  EXPECT_FALSE(After(100, 40));
  now_ += SyncLatencies::kMemory;
  EXPECT_TRUE(After(8, 40));
}

}  // namespace
}  // namespace appendfs
