#include "client/append/sync_latencies.h"
#include "client/append/cluster_health.h"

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

TEST(ChooseSyncWaitTest, Table) {
  using enum ClusterHealth::State;
  const struct {
    ClusterHealth::State cluster;
    SyncedLog log;
    int wait_ms;
  } rows[] = {
      {kPrompt, {.has_fresh_records = true}, 0},
      {kPrompt, {.has_fresh_records = true, .has_changed = true}, 0},
      {kPrompt, {.has_fresh_records = true, .is_unlinked = true}, 1000},
      {kDistant, {.has_fresh_records = true}, 0},
      {kDistant, {.has_fresh_records = true, .has_changed = true}, 250},
      {kDistant, {.has_fresh_records = true, .is_unlinked = true}, 1000},
      {kDistant, {.is_unlinked = true, .has_changed = true}, 0},
      {kSilent, {.has_fresh_records = true, .is_unlinked = true, .has_changed = true}, 0},
  };
  for (const auto& row : rows)
    EXPECT_EQ(ChooseSyncWait(row.cluster, row.log, std::chrono::seconds(1)),
              std::chrono::milliseconds(row.wait_ms))
        << "row " << &row - rows;
}

}  // namespace
}  // namespace appendfs
