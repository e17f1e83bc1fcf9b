// Tests the order, the targets and the concurrency of re-replication.
#include <set>
#include <vector>

#include "tests/master/chunks/repair_fixture.h"

namespace appendfs {
namespace {

using Kind = RepairTask::Kind;
using std::chrono::seconds;

TEST_F(RepairPlannerTest, LastCopy_CopiedBeforeTheOthers) {
  AddServers(5);
  AddMany(100, 120, {1, 2});
  AddMany(120, 121, {1});
  AddMany(121, 140, {1, 2});
  Plan();
  Pass(seconds(6), {1, 2, 3, 4, 5});
  auto tasks = Plan();
  ASSERT_GE(tasks.size(), 2u);
  EXPECT_EQ(tasks[0].handle, ChunkHandle(120));
  EXPECT_EQ(tasks[1].handle, ChunkHandle(120)) << "it lacks two";
  EXPECT_NE(tasks[0].server, tasks[1].server);
}

TEST_F(RepairPlannerTest, HundredsWaitForOneServer_OthersAreCopiedMeanwhile) {
  AddServers(8);
  AddMany(100, 300, {1});
  AddMany(300, 301, {2});
  AddMany(400, 401, {3, 4});
  Plan();
  Pass(seconds(6), {1, 2, 3, 4, 5, 6, 7, 8});
  std::set<uint64_t> begun;
  for (int round = 0; round < 10; ++round) {
    for (const RepairTask& task : Plan()) begun.insert(task.handle.value());
    Pass(std::chrono::milliseconds(100), {1, 2, 3, 4, 5, 6, 7, 8});
  }
  EXPECT_TRUE(begun.contains(300)) << "as urgent as they are";
  EXPECT_TRUE(begun.contains(400)) << "less urgent";
  EXPECT_LT(begun.size(), 10u);
}

TEST_F(RepairPlannerTest, CopyFails_TriedElsewhereThenThereAgain) {
  AddServers(5);
  AddMany(100, 101, {1, 2});
  Plan();
  Pass(seconds(6), {1, 2, 3, 4, 5});
  std::vector<ServerId> tried;
  for (int round = 0; round < 4; ++round) {
    const auto tasks = Plan();
    ASSERT_EQ(tasks.size(), 1u);
    tried.push_back(tasks[0].server);
    planner_.OnDone(tasks[0], MakeError(v1::UNREACHABLE, "the source"), now_);
    Pass(seconds(3), {1, 2, 3, 4, 5});
  }
  EXPECT_EQ(std::set(tried.begin(), tried.end()).size(), 3u);
  EXPECT_EQ(tried[3], tried[0]) << "nowhere else is left";
}

TEST_F(RepairPlannerTest, CopyOutlastsTheCall_RetriedOnTheSameServer) {
  AddServers(5);
  AddMany(100, 101, {1, 2});
  Plan();
  Pass(seconds(6), {1, 2, 3, 4, 5});
  std::vector<ServerId> tried;
  for (Duration taken{}; taken < std::chrono::minutes(4); taken += seconds(30)) {
    const auto tasks = Plan();
    ASSERT_EQ(tasks.size(), 1u);
    tried.push_back(tasks[0].server);
    Pass(seconds(30), {1, 2, 3, 4, 5});
    planner_.OnDone(tasks[0], MakeError(v1::TIMED_OUT, "no answer"), now_);
    Pass(seconds(2), {1, 2, 3, 4, 5});
  }
  EXPECT_EQ(tried[0], tried[4]);
  EXPECT_NE(tried[0], tried.back()) << "it hangs";
}

TEST_F(RepairPlannerTest, ManyCopiesWait_ServerReturns_TheRestIsNotMade) {
  AddServers(4);
  AddMany(100, 200, {1, 2, 3});
  Plan();
  Pass(seconds(9), {1, 2, 4});
  auto tasks = Plan();
  ASSERT_FALSE(tasks.empty());
  ASSERT_LT(tasks.size(), 10u);
  Revive(3);
  for (uint64_t handle = 100; handle < 200; ++handle)
    planner_.SetReplica(ChunkHandle(handle), servers_.SlotOf(ServerId(3)), ReplicaHealth::kGood);
  planner_.RecheckAll(now_);
  for (const RepairTask& task : tasks) planner_.OnDone(task, absl::OkStatus(), now_);
  for (int i = 0; i < 10; ++i) {
    Pass(seconds(1), {1, 2, 3, 4});
    for (const RepairTask& task : Plan()) {
      EXPECT_EQ(task.kind, Kind::kDelete);
      planner_.OnDone(task, absl::OkStatus(), now_);
    }
  }
  EXPECT_EQ(planner_.waiting(), 0u);
}

TEST_F(RepairPlannerTest, ManyChunks_FewConcurrentCopies) {
  AddServers(3);
  for (uint64_t handle = 100; handle < 120; ++handle) {
    SealedChunk& chunk = chunks_.AddSealed(Record(ChunkHandle(handle)));
    for (uint64_t id : {1, 2}) chunk.Set(*servers_.Find(ServerId(id)), ReplicaHealth::kGood);
    planner_.Recheck(ChunkHandle(handle), now_);
  }
  EXPECT_TRUE(Plan().empty());
  Pass(seconds(7), {1, 2, 3});
  size_t done = 0;
  for (int round = 0; round < 100 && done < 20; ++round) {
    auto tasks = Plan();
    EXPECT_LE(tasks.size(), 4u);
    for (const RepairTask& task : tasks) planner_.OnDone(task, absl::OkStatus(), now_);
    done += tasks.size();
    Pass(seconds(1), {1, 2, 3});
  }
  EXPECT_EQ(done, 20u);
}

TEST_F(RepairPlannerTest, OneCopyHasEnded_BriefPassStopsAfterItsReplacement) {
  using Decision = ReplicationQueue::Decision;
  ReplicationQueue queue(servers_, {});
  for (uint64_t handle = 1; handle <= 1000; ++handle)
    queue.Put(ChunkHandle(handle), ReplicationPriority::kMissing);
  std::vector<uint64_t> visited;
  const auto serve = [&](ChunkHandle handle, ReplicationPriority) {
    visited.push_back(handle.value());
    if (handle != ChunkHandle(3)) return Decision::kBusy;
    return visited.size() == 3 ? Decision::kStart : Decision::kNotNeeded;
  };
  queue.Serve(serve, /*briefly=*/true);
  EXPECT_EQ(visited, (std::vector<uint64_t>{1, 2, 3, 3, 4}));
}

}  // namespace
}  // namespace appendfs
