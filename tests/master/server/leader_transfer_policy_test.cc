#include "master/server/leader_transfer_policy.h"

#include <gtest/gtest.h>

namespace appendfs {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;

// Three masters, of which the first is the leader.
class LeaderTransferPolicyTest : public ::testing::Test {
 protected:
  LeaderTransferPolicyTest() {
    for (uint64_t id = 1; id <= 3; ++id) {
      v1::MasterState& master = *masters_.add_masters();
      master.mutable_member()->set_member_id(id);
      master.mutable_member()->set_votes(true);
      master.set_reachable(true);
      master.set_usual_sync_us(5'000 + id);
    }
    masters_.set_self(1);
  }
  // Evaluates the unchanged state once per second, up to `times` times. Returns the first
  // recommendation.
  std::optional<LeaderTransferPolicy::Recommendation> After(int times,
                                                            const absl::Status& room = {}) {
    std::optional<LeaderTransferPolicy::Recommendation> advice;
    for (int i = 0; i < times && !advice; ++i)
      advice = policy_.Evaluate(masters_, room, reach_, now_ += seconds(1));
    return advice;
  }

  v1::ListMastersResponse masters_;
  LeaderTransferPolicy::ServerReachability reach_ = {.here = 3};
  LeaderTransferPolicy policy_;
  Duration now_ = minutes(60);
};

TEST_F(LeaderTransferPolicyTest, Evaluate_AllHealthy_NoTransfer) { EXPECT_FALSE(After(100)); }

TEST_F(LeaderTransferPolicyTest, Evaluate_DiskStaysSlow_TransfersToFastest) {
  masters_.mutable_masters(0)->set_usual_sync_us(400'000);
  masters_.mutable_masters(1)->set_usual_sync_us(20'000);
  EXPECT_FALSE(After(9));
  const auto advice = After(1);
  ASSERT_TRUE(advice);
  EXPECT_EQ(MemberId(3), advice->to);
  EXPECT_FALSE(After(300));  // no second transfer if this master leads again
}

TEST_F(LeaderTransferPolicyTest, Evaluate_MoreChunkserversReachAnotherMaster_TransfersToIt) {
  reach_ = {.here = 1, .elsewhere = {{MemberId(2), 1}, {MemberId(3), 2}}};
  EXPECT_FALSE(After(2));
  const auto advice = After(1);
  ASSERT_TRUE(advice);
  EXPECT_EQ(MemberId(3), advice->to);
  EXPECT_FALSE(After(300));
}

TEST_F(LeaderTransferPolicyTest, Evaluate_ChunkserversAreDownOrEvenlySplit_NoTransfer) {
  reach_ = {};
  EXPECT_FALSE(After(100));
  reach_ = {.here = 2, .elsewhere = {{MemberId(2), 2}}};
  EXPECT_FALSE(After(100));
}

TEST_F(LeaderTransferPolicyTest, Evaluate_ChunkserversReachOnlyIneligibleMasters_NoTransfer) {
  reach_ = {.elsewhere = {{MemberId(2), 3}, {MemberId(3), 3}}};
  masters_.mutable_masters(1)->set_disk_full(true);
  masters_.mutable_masters(2)->mutable_member()->set_votes(false);
  EXPECT_FALSE(After(100));
}

TEST_F(LeaderTransferPolicyTest, Evaluate_ChunkserversAreRefusedAfterRollback_NoTransfer) {
  reach_ = {.elsewhere = {{MemberId(2), 3}}, .rolled_back = true};
  EXPECT_FALSE(After(100));
}

TEST_F(LeaderTransferPolicyTest, Evaluate_AllDisksAreSlow_NoTransfer) {
  for (v1::MasterState& master : *masters_.mutable_masters()) master.set_usual_sync_us(400'000);
  EXPECT_FALSE(After(100));
}

TEST_F(LeaderTransferPolicyTest, Evaluate_TablesDiffer_Transfers) {
  masters_.mutable_masters(0)->set_differs(true);
  EXPECT_TRUE(After(1));
  EXPECT_FALSE(After(1));
}

TEST_F(LeaderTransferPolicyTest, Evaluate_DiskIsFull_TransfersWhileAnotherHasSpace) {
  const absl::Status full = MakeError(v1::NO_SPACE, "full");
  EXPECT_TRUE(policy_.other_has_space());
  masters_.mutable_masters(1)->set_disk_full(true);
  for (int again = 0; again < 3; ++again) {
    const auto advice = After(1, full);
    ASSERT_TRUE(advice);
    EXPECT_EQ(MemberId(3), advice->to);
  }
  masters_.mutable_masters(2)->set_disk_full(true);
  EXPECT_FALSE(After(100, full));
  EXPECT_FALSE(policy_.other_has_space());
}

// The two full masters would exit, and the third could not even remove a file without a quorum.
TEST_F(LeaderTransferPolicyTest, Evaluate_TwoOfThreeAreFull_MajorityHasNoSpace) {
  masters_.mutable_masters(1)->set_disk_full(true);
  After(1);
  EXPECT_TRUE(policy_.majority_has_space());
  masters_.mutable_masters(2)->set_disk_full(true);
  After(1);
  EXPECT_FALSE(policy_.majority_has_space());
  policy_.Reset();
  EXPECT_TRUE(policy_.majority_has_space());
}

// Repeated transfers to a master that cannot win the election would stall the cluster.
TEST_F(LeaderTransferPolicyTest, Evaluate_DiskIsFullAndOthersAreFarBehind_NoTransfer) {
  masters_.mutable_masters(1)->set_behind(100'000);
  masters_.mutable_masters(2)->set_differs(true);
  EXPECT_FALSE(After(100, MakeError(v1::NO_SPACE, "full")));
  EXPECT_FALSE(policy_.other_has_space());
}

TEST_F(LeaderTransferPolicyTest, Evaluate_DiskIsSlowAndFastestIsFarBehind_TransfersToNextFastest) {
  masters_.mutable_masters(0)->set_usual_sync_us(400'000);
  masters_.mutable_masters(1)->set_behind(100'000);
  const auto advice = After(10);
  ASSERT_TRUE(advice);
  EXPECT_EQ(MemberId(3), advice->to);
}

}  // namespace
}  // namespace appendfs
