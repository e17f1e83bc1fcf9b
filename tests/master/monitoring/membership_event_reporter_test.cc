#include "master/monitoring/membership_event_reporter.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace appendfs {
namespace {

class MembershipEventReporterTest : public ::testing::Test, public ClusterEvents {
 protected:
  void Emit(ClusterEvent event) override { emitted_.push_back(event.kind); }

  // Returns the kinds of the events emitted for this list of masters. The master with ID `down` is
  // unreachable.
  std::vector<std::string> Update(const std::vector<uint64_t>& members, uint64_t down = 0) {
    v1::ListMastersResponse list;
    for (const uint64_t member : members) {
      v1::MasterState& state = *list.add_masters();
      state.mutable_member()->set_member_id(member);
      state.set_reachable(member != down);
      state.set_differs(member == differs_);
      state.set_silent_ms(member == down ? 60'000 : 0);
    }
    emitted_.clear();
    reporter_.Update(list);
    return emitted_;
  }

  std::vector<std::string> emitted_;
  uint64_t differs_ = 0;
  MembershipEventReporter reporter_{*this};
};

using Kinds = std::vector<std::string>;

TEST_F(MembershipEventReporterTest, Update_ReportsEachChangeOnce) {
  EXPECT_EQ(Update({1, 2}), Kinds());
  EXPECT_EQ(Update({1, 2, 3}), Kinds{"master-joined"});
  EXPECT_EQ(Update({1, 2, 3}, 3), Kinds{"master-away"});
  EXPECT_EQ(Update({1, 2, 3}, 3), Kinds());
  EXPECT_EQ(Update({1, 2, 3}), Kinds{"master-back"});
  differs_ = 2;
  EXPECT_EQ(Update({1, 2, 3}), Kinds{"master-tables-differ"});
  EXPECT_EQ(Update({1, 2, 3}), Kinds());
  differs_ = 0;
  EXPECT_EQ(Update({1, 2, 3}), Kinds{"master-tables-agree"});
  EXPECT_EQ(Update({1, 2}), Kinds{"master-removed"});
}

TEST_F(MembershipEventReporterTest, Update_NewLeader_ReportsUnreachableMaster) {
  EXPECT_EQ(Update({1, 2, 3}, 1), Kinds{"master-away"});
}

TEST_F(MembershipEventReporterTest, Update_BrokenLink_IsRestoredOnlyIfItsMasterRuns) {
  const auto update = [this](bool is_broken, bool is_running) {
    v1::ListMastersResponse list;
    v1::MasterState& master = *list.add_masters();
    master.mutable_member()->set_address("m1");
    master.set_reachable(true);
    master.set_running(is_running);
    if (is_broken) list.add_broken_links()->set_to("m1");
    emitted_.clear();
    reporter_.Update(list);
    return emitted_;
  };
  EXPECT_EQ(update(true, true), Kinds{"link-broken"});
  EXPECT_EQ(update(true, true), Kinds());
  EXPECT_EQ(update(false, true), Kinds{"link-restored"});
  EXPECT_EQ(update(true, true), Kinds{"link-broken"});
  EXPECT_EQ(update(false, false), Kinds());
}

}  // namespace
}  // namespace appendfs
