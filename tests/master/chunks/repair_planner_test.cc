#include <algorithm>
#include <vector>

#include "tests/master/chunks/repair_fixture.h"

namespace appendfs {
namespace {

using Kind = RepairTask::Kind;
using std::chrono::seconds;

TEST_F(RepairPlannerTest, ThreeGood_Nothing) {
  AddServers(4);
  AddChunk({{1, ReplicaHealth::kGood}, {2, ReplicaHealth::kGood}, {3, ReplicaHealth::kGood}});
  EXPECT_TRUE(Plan().empty());
  EXPECT_EQ(planner_.waiting(), 0u);
}

TEST_F(RepairPlannerTest, Cold_LosesItsReplicasOutsideSafeMode_AndNoneCountsAsGoodMeanwhile) {
  AddServers(4);
  AddChunk({{1, ReplicaHealth::kGood}, {2, ReplicaHealth::kGood}, {3, ReplicaHealth::kGood}});
  chunks_.SetTier(kChunk, v1::TIER_COLD);
  EXPECT_TRUE(Plan(/*safe_mode=*/true).empty());
  Pass(seconds(4), {1, 2, 3, 4});
  const auto tasks = Plan();
  ASSERT_EQ(tasks.size(), 3u);
  EXPECT_EQ(CountGood(*chunks_.FindSealed(kChunk), servers_), 0u);
  for (const RepairTask& task : tasks) {
    EXPECT_EQ(task.kind, Kind::kDelete);
    planner_.OnDone(task, absl::OkStatus(), now_);
  }
  EXPECT_TRUE(Plan().empty());
  EXPECT_FALSE(planner_.IsWaiting(kChunk));
}

TEST_F(RepairPlannerTest, Parked_ThreeGood_Nothing) {
  AddServers(4);
  AddChunk({{1, ReplicaHealth::kGood}, {2, ReplicaHealth::kGood}, {3, ReplicaHealth::kGood}},
           v1::PARKED);
  EXPECT_TRUE(Plan().empty());
  EXPECT_EQ(planner_.waiting(), 0u);
}

TEST_F(RepairPlannerTest, Parked_MemberLostAndAnotherServerThere_SealedThenRepaired) {
  AddServers(4);
  AddChunk({{1, ReplicaHealth::kGood}, {2, ReplicaHealth::kGood}, {3, ReplicaHealth::kGood}},
           v1::PARKED);
  Pass(seconds(4), {1, 2, 4});
  EXPECT_TRUE(Plan().empty()) << "it may come back";
  Pass(seconds(6), {1, 2, 4});
  auto tasks = Plan();
  ASSERT_EQ(tasks.size(), 1u);
  EXPECT_EQ(tasks[0].kind, Kind::kSeal);
  EXPECT_TRUE(Plan().empty()) << "it is under way";
  planner_.OnDone(tasks[0], absl::OkStatus(), now_);
  EXPECT_FALSE(chunks_.FindSealed(kChunk)->parked());
  tasks = Plan();
  size_t conforms = 0, copies = 0;
  for (const RepairTask& task : tasks) {
    conforms += task.kind == Kind::kConform;
    copies += task.kind == Kind::kCopy && task.server == ServerId(4);
  }
  EXPECT_EQ(conforms, 2u) << "the good ones are told that they are sealed";
  EXPECT_EQ(copies, 1u);
}

TEST_F(RepairPlannerTest, Parked_MemberDownAndNoOtherServer_StaysParked) {
  AddServers(3);
  AddChunk({{1, ReplicaHealth::kGood}, {2, ReplicaHealth::kGood}, {3, ReplicaHealth::kGood}},
           v1::PARKED);
  Pass(seconds(20), {1, 2});
  EXPECT_TRUE(Plan().empty());
  Revive(3);
  planner_.RecheckAll(now_);
  EXPECT_TRUE(Plan().empty());
  EXPECT_EQ(planner_.waiting(), 0u);
}

TEST_F(RepairPlannerTest, Parked_ReplicaBad_SealedButNotInSafeMode) {
  AddServers(3);
  AddChunk({{1, ReplicaHealth::kGood}, {2, ReplicaHealth::kGood}, {3, ReplicaHealth::kStray}},
           v1::PARKED);
  Pass(seconds(6), {1, 2, 3});
  EXPECT_TRUE(Plan(/*safe_mode=*/true).empty());
  Pass(seconds(4), {1, 2, 3});
  auto tasks = Plan();
  ASSERT_EQ(tasks.size(), 1u);
  EXPECT_EQ(tasks[0].kind, Kind::kSeal);
}

TEST_F(RepairPlannerTest, JustSealed_EveryMemberIsConformedEvenInSafeMode) {
  AddServers(3);
  AddChunk({{1, ReplicaHealth::kHolder}, {2, ReplicaHealth::kHolder}, {3, ReplicaHealth::kStray}});
  auto tasks = Plan(true);
  ASSERT_EQ(tasks.size(), 3u);
  for (const RepairTask& task : tasks) {
    EXPECT_EQ(task.kind, Kind::kConform);
    EXPECT_GE(task.sources.size(), 1u);
    EXPECT_EQ(std::count(task.sources.begin(), task.sources.end(), task.server), 0);
    EXPECT_EQ(std::count(task.sources.begin(), task.sources.end(), ServerId(3)), 0);
  }
  EXPECT_TRUE(Plan(true).empty()) << "they are under way";
  for (const RepairTask& task : tasks) planner_.OnDone(task, absl::OkStatus(), now_);
  EXPECT_TRUE(Plan().empty());
  EXPECT_EQ(planner_.waiting(), 0u);
}

TEST_F(RepairPlannerTest, ConformFails_AgainAfterAWhile) {
  AddServers(3);
  AddChunk({{1, ReplicaHealth::kGood}, {2, ReplicaHealth::kGood}, {3, ReplicaHealth::kStray}});
  auto tasks = Plan();
  ASSERT_EQ(tasks.size(), 1u);
  planner_.OnDone(tasks[0], MakeError(v1::UNREACHABLE, ""), now_);
  EXPECT_TRUE(Plan().empty());
  Pass(seconds(6), {1, 2, 3});
  EXPECT_EQ(Plan().size(), 1u);
}

TEST_F(RepairPlannerTest, Damaged_RebuiltInPlaceOutsideSafeMode) {
  AddServers(3);
  AddChunk({{1, ReplicaHealth::kGood}, {2, ReplicaHealth::kGood}, {3, ReplicaHealth::kDamaged}});
  EXPECT_TRUE(Plan(true).empty());
  Pass(seconds(6), {1, 2, 3});
  auto tasks = Plan();
  ASSERT_EQ(tasks.size(), 1u);
  EXPECT_EQ(tasks[0].kind, Kind::kCopy);
  EXPECT_EQ(tasks[0].server, ServerId(3));
  EXPECT_EQ(tasks[0].sources, (std::vector<ServerId>{ServerId(1), ServerId(2)}));
}

TEST_F(RepairPlannerTest, ServerLost_CopyAfterTheGraceOutsideSafeMode) {
  AddServers(4);
  AddChunk({{1, ReplicaHealth::kGood}, {2, ReplicaHealth::kGood}, {3, ReplicaHealth::kGood}});
  Plan();
  Pass(seconds(3), {1, 2, 4});
  EXPECT_TRUE(Plan().empty());
  Pass(seconds(6), {1, 2, 4});
  EXPECT_TRUE(Plan(true).empty());
  Pass(seconds(4), {1, 2, 4});
  auto tasks = Plan();
  ASSERT_EQ(tasks.size(), 1u);
  EXPECT_EQ(tasks[0].kind, Kind::kCopy);
  EXPECT_EQ(tasks[0].server, ServerId(4));
  Pass(seconds(10), {1, 2, 4});
  EXPECT_TRUE(Plan().empty()) << "one copy is enough";
  planner_.OnDone(tasks[0], absl::OkStatus(), now_);
  EXPECT_TRUE(Plan().empty());
}

TEST_F(RepairPlannerTest, ServerLost_RecheckedDuringTheGrace_CopiedWhenItEnds) {
  AddServers(4);
  AddChunk({{1, ReplicaHealth::kGood}, {2, ReplicaHealth::kGood}, {3, ReplicaHealth::kGood}});
  Plan();
  Pass(seconds(3), {1, 2, 4});
  planner_.RecheckAll(now_);
  EXPECT_TRUE(Plan().empty());
  Pass(seconds(3), {1, 2, 4});
  planner_.RecheckAll(now_);
  EXPECT_TRUE(Plan().empty());
  Pass(seconds(2), {1, 2, 4});
  EXPECT_EQ(Plan().size(), 1u);
}

TEST_F(RepairPlannerTest, PlanBriefly_LeavesScanAndBacklogToPlan) {
  AddServers(3);
  AddMany(100, 1100, {1, 2, 3});
  planner_.RecheckAll(now_);
  planner_.PlanBriefly(now_, /*safe_mode=*/false);
  EXPECT_TRUE(planner_.rechecking_all());
  EXPECT_GT(planner_.waiting(), 900u);
  EXPECT_LT(planner_.waiting(), 1000u);
  Plan();
  EXPECT_EQ(planner_.waiting(), 0u);
}

TEST_F(RepairPlannerTest, NoSource_IsSalvagedAndNotCopied) {
  AddServers(3);
  AddChunk({{1, ReplicaHealth::kDamaged}, {2, ReplicaHealth::kDamaged}});
  Pass(seconds(30), {1, 2, 3});
  const std::vector<RepairTask> tasks = Plan();
  ASSERT_EQ(tasks.size(), 1u);
  EXPECT_EQ(tasks[0].kind, Kind::kConform);
  EXPECT_TRUE(tasks[0].salvage);
}

TEST_F(RepairPlannerTest, FourGood_DeletedOnFullestIfAllAreConfirmed) {
  AddServers(4);
  AddChunk({{1, ReplicaHealth::kGood},
            {2, ReplicaHealth::kGood},
            {3, ReplicaHealth::kGood},
            {4, ReplicaHealth::kGood}});
  chunks_.FindSealed(kChunk)->Unconfirm(servers_.SlotOf(ServerId(1)));
  EXPECT_TRUE(Plan().empty());
  chunks_.FindSealed(kChunk)->Set(*servers_.Find(ServerId(1)), ReplicaHealth::kGood);
  planner_.Recheck(kChunk, now_);
  auto tasks = Plan();
  ASSERT_EQ(tasks.size(), 1u);
  EXPECT_EQ(tasks[0].kind, Kind::kDelete);
  EXPECT_EQ(tasks[0].server, ServerId(4));
}

TEST_F(RepairPlannerTest, FourGood_AnswerToTheDeletionIsLost_NoOtherIsDeleted) {
  AddServers(4);
  AddChunk({{1, ReplicaHealth::kGood},
            {2, ReplicaHealth::kGood},
            {3, ReplicaHealth::kGood},
            {4, ReplicaHealth::kGood}});
  auto tasks = Plan();
  ASSERT_EQ(tasks.size(), 1u);
  ASSERT_EQ(tasks[0].server, ServerId(4));
  planner_.OnDone(tasks[0], MakeError(v1::UNREACHABLE, "no answer"), now_);
  Heartbeat(3, /*available_bytes=*/0);  // now the fullest
  now_ += seconds(1);
  tasks = Plan();
  ASSERT_EQ(tasks.size(), 1u);
  EXPECT_EQ(tasks[0].kind, Kind::kDelete);
  EXPECT_EQ(tasks[0].server, ServerId(4));
  planner_.OnDone(tasks[0], absl::OkStatus(), now_);
  EXPECT_TRUE(Plan().empty());
}

TEST_F(RepairPlannerTest, DeletionOvertakenByAReport_TheReportProvesNothing) {
  AddServers(4);
  AddChunk({{1, ReplicaHealth::kGood},
            {2, ReplicaHealth::kGood},
            {3, ReplicaHealth::kGood},
            {4, ReplicaHealth::kGood}});
  auto tasks = Plan();
  ASSERT_EQ(tasks.size(), 1u);
  const ServerId server = tasks[0].server;
  EXPECT_TRUE(planner_.MayBeDeleted(kChunk, server));
  Revive(server.value());  // registers again, and starts its report
  planner_.OnDone(tasks[0], absl::OkStatus(), now_);
  EXPECT_TRUE(planner_.MayBeDeleted(kChunk, server)) << "the report may be on its way";
  servers_.SetReported(server);
  planner_.OnReported(server);
  EXPECT_FALSE(planner_.MayBeDeleted(kChunk, server));
}

TEST_F(RepairPlannerTest, DeletionAtAServerThatHasReported_IsSettledByItsAnswer) {
  AddServers(4);
  for (uint64_t id = 1; id <= 4; ++id) servers_.SetReported(ServerId(id));
  AddChunk({{1, ReplicaHealth::kGood},
            {2, ReplicaHealth::kGood},
            {3, ReplicaHealth::kGood},
            {4, ReplicaHealth::kGood}});
  auto tasks = Plan();
  ASSERT_EQ(tasks.size(), 1u);
  planner_.OnReported(tasks[0].server);  // while the deletion is in flight
  EXPECT_TRUE(planner_.MayBeDeleted(kChunk, tasks[0].server));
  planner_.OnDone(tasks[0], absl::OkStatus(), now_);
  EXPECT_FALSE(planner_.MayBeDeleted(kChunk, tasks[0].server));
}

TEST_F(RepairPlannerTest, StrayBesideThreeGood_Deleted) {
  AddServers(4);
  AddChunk({{1, ReplicaHealth::kGood},
            {2, ReplicaHealth::kGood},
            {3, ReplicaHealth::kGood},
            {4, ReplicaHealth::kStray}});
  auto tasks = Plan();
  ASSERT_EQ(tasks.size(), 1u);
  EXPECT_EQ(tasks[0].kind, Kind::kDelete);
}

TEST_F(RepairPlannerTest, Maintenance_NothingIsCopiedButLastReplicas) {
  AddServers(5);
  AddMany(100, 101, {1, 2, 3});
  AddMany(101, 102, {1, 3});
  servers_.SetMaintenance(ServerId(3), now_ + seconds(60));
  Plan();
  Pass(seconds(30), {1, 2, 4, 5});
  for (int i = 0; i < 3; ++i) {
    for (const RepairTask& task : Plan()) {
      EXPECT_EQ(task.handle, ChunkHandle(101)) << "the other one can wait";
      planner_.OnDone(task, absl::OkStatus(), now_);
    }
    Pass(seconds(5), {1, 2, 4, 5});
  }
  EXPECT_EQ(chunks_.FindSealed(ChunkHandle(101))->replicas().size(), 3u)
      << "two, and the one that will be back";
  Pass(seconds(30), {1, 2, 4, 5});
  auto tasks = Plan();
  EXPECT_FALSE(tasks.empty()) << "it did not come back in time";
  for (const RepairTask& task : tasks) EXPECT_EQ(task.kind, Kind::kCopy);
}

TEST_F(RepairPlannerTest, StartingServer_IsWaitedForWhileItMakesProgress) {
  AddServers(4);
  AddMany(100, 101, {1, 2, 3});
  Plan();
  v1::StartProgress progress;
  const auto start = [&](Duration time, uint64_t chunks_per_second) {
    size_t copies = 0;
    for (Duration passed{}; passed < time; passed += seconds(1)) {
      Pass(seconds(1), {1, 2, 4});
      progress.set_chunks_read(progress.chunks_read() + chunks_per_second);
      servers_.SetStarting(ServerId(3), progress, now_);
      copies += Plan().size();
    }
    return copies;
  };
  Pass(seconds(3), {1, 2, 4});
  EXPECT_EQ(start(std::chrono::minutes(20), 1), 0u);
  EXPECT_EQ(start(std::chrono::minutes(2), 0), 0u) << "it reads its journal";
  progress.set_chunks_read(0);
  EXPECT_EQ(start(std::chrono::minutes(10), 1), 1u)
      << "it has restarted, and may be in a crash loop";
}

TEST_F(RepairPlannerTest, ServerThatWasStarting_FallsSilent_CopiedSoon) {
  AddServers(4);
  AddMany(100, 101, {1, 2, 3});
  AddMany(101, 102, {1, 3});
  Plan();
  Pass(seconds(3), {1, 2, 4});
  servers_.SetStarting(ServerId(3), {}, now_);
  Pass(seconds(10), {1, 2, 4});
  const auto tasks = Plan();
  ASSERT_FALSE(tasks.empty()) << "a single copy is too few to wait";
  for (const RepairTask& task : tasks) EXPECT_EQ(task.handle, ChunkHandle(101));
  for (const RepairTask& task : tasks) planner_.OnDone(task, absl::OkStatus(), now_);
  Pass(seconds(60), {1, 2, 4});
  const auto later = Plan();
  EXPECT_EQ(std::ranges::count(later, ChunkHandle(100), &RepairTask::handle), 1);
}

TEST_F(RepairPlannerTest, Draining_CopiedWithoutGraceAndNothingNewThere) {
  AddServers(5);
  AddMany(100, 102, {1, 2, 3});
  Plan();
  servers_.SetDraining(ServerId(3), true);
  planner_.RecheckAll(now_);
  auto tasks = Plan();
  ASSERT_EQ(tasks.size(), 2u);
  for (const RepairTask& task : tasks) {
    EXPECT_EQ(task.kind, Kind::kCopy);
    EXPECT_GT(task.server, ServerId(3));
    EXPECT_EQ(task.sources.size(), 3u) << "the one that leaves can be read";
    planner_.OnDone(task, absl::OkStatus(), now_);
  }
  EXPECT_TRUE(Plan().empty());
  EXPECT_EQ(planner_.waiting(), 0u);
  servers_.SetDraining(ServerId(3), false);
  planner_.RecheckAll(now_);
  EXPECT_EQ(Plan().size(), 2u) << "one too many now";
}

TEST_F(RepairPlannerTest, AllInOneRack_MovedWhenAnotherReturns) {
  AddServers(3);
  for (uint64_t id = 1; id <= 3; ++id) Revive(id, "rack=a,host=h" + std::to_string(id));
  AddChunk({{1, ReplicaHealth::kGood}, {2, ReplicaHealth::kGood}, {3, ReplicaHealth::kGood}});
  EXPECT_TRUE(Plan().empty());
  EXPECT_EQ(planner_.waiting(), 0u);
  Revive(4, "rack=b,host=h4");
  auto tasks = Plan();
  ASSERT_EQ(tasks.size(), 1u);
  EXPECT_EQ(tasks[0].kind, Kind::kCopy);
  EXPECT_EQ(tasks[0].server, ServerId(4));
  planner_.OnDone(tasks[0], absl::OkStatus(), now_);
  tasks = Plan();
  ASSERT_EQ(tasks.size(), 1u);
  EXPECT_EQ(tasks[0].kind, Kind::kDelete);
  EXPECT_NE(tasks[0].server, ServerId(4));
  planner_.OnDone(tasks[0], absl::OkStatus(), now_);
  EXPECT_TRUE(Plan().empty());
  EXPECT_EQ(planner_.waiting(), 0u);
  EXPECT_EQ(planner_.moves(), 0u);
}

TEST_F(RepairPlannerTest, Surplus_KeptForAWhile) {
  AddServers(4);
  RepairPlanner default_planner(chunks_, servers_, {});
  AddChunk({{1, ReplicaHealth::kGood},
            {2, ReplicaHealth::kGood},
            {3, ReplicaHealth::kGood},
            {4, ReplicaHealth::kGood}});
  default_planner.Recheck(kChunk, now_);
  EXPECT_TRUE(default_planner.Plan(now_, false).empty());
  Pass(seconds(9), {1, 2, 3, 4});
  EXPECT_TRUE(default_planner.Plan(now_, false).empty());
  Pass(seconds(2), {1, 2, 3, 4});
  EXPECT_EQ(default_planner.Plan(now_, false).size(), 1u);
}

TEST(ReplicationThrottle, RateAndConcurrency_AppendsComeFirst) {
  constexpr uint64_t kMiB = 1 << 20;
  ReplicationThrottle throttle(
      {.max_into_server = 1, .max_out_of_server = 2, .bytes_per_second = 100 * kMiB});
  const ServerId a(1), b(2), c(3);
  throttle.Begin(a, b, 50 * kMiB, seconds(10));
  EXPECT_FALSE(throttle.MayWrite(a, true, seconds(10))) << "one at a time";
  EXPECT_TRUE(throttle.MayRead(b, true, seconds(10)));
  EXPECT_FALSE(throttle.MayRead(b, false, seconds(10)));
  throttle.End(a, b);
  EXPECT_TRUE(throttle.MayWrite(a, true, seconds(10))) << "it is urgent";
  EXPECT_FALSE(throttle.MayWrite(a, false, seconds(10)));
  EXPECT_TRUE(throttle.MayWrite(a, false, seconds(11)));
  throttle.SetAppendRate(c, 1000 * kMiB);
  throttle.Begin(c, b, 50 * kMiB, seconds(20));
  throttle.End(c, b);
  EXPECT_FALSE(throttle.MayWrite(c, false, seconds(24)));
  EXPECT_TRUE(throttle.MayWrite(c, false, seconds(25))) << "a tenth is left";
}

}  // namespace
}  // namespace appendfs
