#include "master/chunks/cluster/copyset_planner.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <set>

#include "common/str_cat.h"

namespace appendfs {
namespace {

class CopysetPlannerTest : public testing::Test {
 protected:
  void Join(size_t count, int rack = 0, uint64_t terabytes = 4) {
    for (size_t i = 0; i < count; ++i) {
      last_id_ = last_id_.Next();
      const std::string domain = StrCat("rack=r", rack, ",host=h", last_id_);
      servers_.push_back({last_id_, domains_.Of(domain, last_id_), terabytes << 40});
    }
  }
  // Plans again. Returns the number of replicas that one chunk in each copyset would have to move.
  size_t Plan() {
    const CopysetTable before = std::exchange(
        table_, CopysetTable(PlanCopysets(table_.planned(), servers_, scatter_width_)));
    EXPECT_TRUE(PlanCopysets(table_.planned(), servers_, scatter_width_) == table_.planned())
        << "a new leader would change the copysets";
    size_t moved = 0;
    for (size_t i = 0; i < before.size(); ++i)
      moved += kReplicationFactor - table_.MaxOverlap(before.members(i));
    return moved;
  }
  size_t Seats(uint64_t id) const { return table_.CopysetsOf(ServerId(id)).size(); }
  size_t Partners(ServerId id) const {
    std::set<ServerId> all;
    for (uint32_t index : table_.CopysetsOf(id))
      all.insert(table_.members(index).begin(), table_.members(index).end());
    return all.size() - 1;
  }
  const CopysetServer& Server(ServerId id) const {
    return *std::ranges::find(servers_, id, &CopysetServer::id);
  }
  // Expects that each copyset has three available servers, in as many racks as possible.
  void ExpectBestSpread() const {
    constexpr size_t kRack = kDomainLevels - 2;
    std::set<uint32_t> racks;
    for (const CopysetServer& server : servers_)
      if (server.available) racks.insert(server.domain[kRack]);
    for (size_t i = 0; i < table_.size(); ++i) {
      std::vector<Domain> domains;
      for (ServerId id : table_.members(i)) {
        EXPECT_TRUE(Server(id).available);
        domains.push_back(Server(id).domain);
      }
      EXPECT_EQ(SpreadOf(domains)[kRack], std::min<size_t>(racks.size(), kReplicationFactor));
      EXPECT_EQ(SpreadOf(domains).back(), kReplicationFactor);
    }
  }

  uint32_t scatter_width_ = 16;
  ServerId last_id_;
  DomainNumbers domains_;
  std::vector<CopysetServer> servers_;
  CopysetTable table_;
};

TEST_F(CopysetPlannerTest, UpToSevenServers_AnySetMayBeUsed) {
  for (int count = 1; count <= 8; ++count) {
    Join(1);
    Plan();
    EXPECT_EQ(table_.empty(), count <= 7) << count << " servers";
  }
}

TEST_F(CopysetPlannerTest, ThirtyServersJoinOneByOne_TwoPercentOfAllSets_EvenAndScattered) {
  for (int count = 1; count <= 30; ++count) {
    Join(1);
    Plan();
  }
  EXPECT_EQ(table_.size(), 80u);
  EXPECT_LE(table_.size() * 50, PossibleCopysets(30));
  for (const CopysetServer& server : servers_) {
    EXPECT_EQ(Seats(server.id.value()), 8u);
    EXPECT_GE(Partners(server.id), 12u);
  }
}

TEST_F(CopysetPlannerTest, ServerJoins_NoMoreThanItsShareMoves) {
  for (int rack = 0; rack < 5; ++rack) Join(8, rack);
  Plan();
  Join(1, 2);
  EXPECT_LE(Plan(), 8u);
  EXPECT_GE(Seats(41), 7u);
  ExpectBestSpread();
}

TEST_F(CopysetPlannerTest, ServerIsDownAndReturns_EachSeatHasAnotherSubstitute_ThenAllIsAsBefore) {
  Join(30);
  Plan();
  const std::vector<PlannedCopyset> before = table_.planned();
  servers_[4].available = false;
  EXPECT_EQ(Plan(), 8u);
  ExpectBestSpread();
  for (const CopysetServer& server : servers_) EXPECT_LE(Seats(server.id.value()), 9u);
  servers_[4].available = true;
  Plan();
  EXPECT_TRUE(table_.planned() == before);
}

TEST_F(CopysetPlannerTest, RackIsDownAndReturns_AllIsAsBefore) {
  for (int rack = 0; rack < 3; ++rack) Join(4, rack);
  Plan();
  const std::vector<PlannedCopyset> before = table_.planned();
  for (const bool available : {false, true})
    for (size_t i = 0; i < 4; ++i) {
      servers_[i].available = available;
      Plan();
      ExpectBestSpread();
    }
  EXPECT_TRUE(table_.planned() == before);
}

TEST_F(CopysetPlannerTest, DrainedServerIsRemoved_SubstitutesKeepItsSeats) {
  Join(30);
  Plan();
  servers_[4].available = false;
  Plan();
  servers_.erase(servers_.begin() + 4);
  EXPECT_LE(Plan(), 8u) << "only the three copysets above the budget are dissolved";
  EXPECT_EQ(table_.size(), CopysetBudget(29, scatter_width_));
  ExpectBestSpread();
}

TEST_F(CopysetPlannerTest, UnequalDisks_SeatsFollowCapacity) {
  Join(10, 0, 4);
  Join(10, 0, 12);
  Join(1, 0, 0);
  Plan();
  for (uint64_t id = 1; id <= 10; ++id) {
    EXPECT_NEAR(Seats(id), 4, 1);
    EXPECT_NEAR(Seats(id + 10), 12.5, 1.5);
  }
  EXPECT_EQ(Seats(21), 1u);
  servers_[0].capacity_bytes += servers_[0].capacity_bytes / 30;
  EXPECT_EQ(Plan(), 0u) << "a small change of capacity moves nothing";
}

TEST_F(CopysetPlannerTest, UnequalRacks_EachCopysetSpansAll_EvenWithinEachRack) {
  Join(20, 0);
  Join(6, 1);
  Join(4, 2);
  Plan();
  ExpectBestSpread();
  for (uint64_t id = 1; id <= 30; ++id)
    EXPECT_NEAR(Seats(id), 80.0 / (id <= 20 ? 20 : id <= 26 ? 6 : 4), 1) << "server " << id;
}

TEST_F(CopysetPlannerTest, ThirdRackIsAdded_EachCopysetChangesOneSeat) {
  Join(6, 0);
  Join(6, 1);
  Plan();
  const size_t count = table_.size();
  Join(6, 2);
  EXPECT_LE(Plan(), count + count / 4);
  ExpectBestSpread();
}

TEST_F(CopysetPlannerTest, ScatterWidthChanges_CountFollows_EveryServerKeepsASeat) {
  Join(31);
  for (const uint32_t width : {16, 2, 64, 6}) {
    scatter_width_ = width;
    Plan();
    EXPECT_GE(table_.size(), CopysetBudget(31, width));
    EXPECT_LE(table_.size(), std::max<size_t>(CopysetBudget(31, width), 15));
    for (const CopysetServer& server : servers_) EXPECT_GE(Seats(server.id.value()), 1u);
  }
}

TEST_F(CopysetPlannerTest, EveryCopysetHasTheOnlySeatOfAServer_StillShrinksToTheBudget) {
  for (int rack = 0; rack < 3; ++rack) Join(3, rack);
  const std::vector<uint64_t> four = {1, 0, 4, 0, 7, 0, 2, 0, 5, 0, 8, 0,
                                      3, 0, 4, 0, 8, 0, 1, 0, 6, 0, 9, 0};
  table_ = CopysetTable::Decode(four);
  scatter_width_ = 2;
  Plan();
  EXPECT_EQ(table_.size(), 3u);
  for (const CopysetServer& server : servers_) EXPECT_EQ(Seats(server.id.value()), 1u);
  ExpectBestSpread();
}

TEST_F(CopysetPlannerTest, RandomChanges_CopysetsStayValidAndBounded) {
  std::mt19937_64 random(1);
  for (int i = 0; i < 12; ++i) Join(1, i % 4);
  for (int step = 0; step < 300 && !HasFailure(); ++step) {
    SCOPED_TRACE(StrCat("step ", step));
    const size_t i = random() % servers_.size();
    const auto available = std::ranges::count(servers_, true, &CopysetServer::available);
    if (random() % 4 == 0 && servers_.size() < 24)
      Join(1, static_cast<int>(random() % 5), 1 + random() % 16);
    else if (random() % 4 == 0 && available > 8)
      servers_.erase(servers_.begin() + static_cast<ptrdiff_t>(i));
    else
      servers_[i].available = !servers_[i].available || available <= 4;
    Plan();
    ExpectBestSpread();
    EXPECT_LE(table_.size(), CopysetBudget(servers_.size(), scatter_width_));
    EXPECT_TRUE(CopysetTable::Decode(table_.Encode()).planned() == table_.planned());
  }
}

TEST_F(CopysetPlannerTest, AllServersAreDown_SeatsAreKept) {
  Join(10);
  Plan();
  const std::vector<PlannedCopyset> before = table_.planned();
  for (CopysetServer& server : servers_) server.available = false;
  Plan();
  EXPECT_TRUE(table_.planned() == before);
}

TEST(CopysetTable, Decode_SkipsInvalidCopysets) {
  const std::vector<uint64_t> ids = {1, 0, 2, 7, 3, 0,  // valid, with a substitute
                                     1, 0, 1, 0, 3, 0,  // a server twice
                                     0, 4, 2, 0, 3, 0,  // a seat without an owner
                                     4, 0, 5};
  const CopysetTable table = CopysetTable::Decode(ids);
  ASSERT_EQ(table.size(), 1u);
  EXPECT_EQ(table.members(0), (Copyset{ServerId(1), ServerId(3), ServerId(7)}));
}

}  // namespace
}  // namespace appendfs
