// Tests the order and pace of recoveries when many chunks need one at the same time.

#include <gtest/gtest.h>

#include <vector>

#include "tests/master/chunks/manager_fixture.h"

namespace appendfs {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class ManagerQueueTest : public ManagerTest {
 protected:
  static constexpr size_t kLogs = 60;

  void StartWithOpenLogs(size_t servers) {
    options_.max_background_recoveries = 1;
    StartCluster(servers);
    for (size_t i = 0; i < kLogs; ++i) {
      tails_.push_back(OpenTail(MakeFile(StrCat("log", i))).value());
      WriteAll(tails_.back(), "line\n");
    }
  }
  void RestartEverything() {
    for (size_t i = 0; i < fleet_.size(); ++i) fleet_.Kill(i);
    StopMaster();
    StartMaster();
    for (size_t i = 0; i < fleet_.size(); ++i) fleet_.Start(i);
    ASSERT_TRUE(time_.RunUntil([&] { return Status().parked_chunks() > 0; }, seconds(10)));
  }
  v1::Chunk Now(const v1::Chunk& chunk) {
    return GetChunk(*tables_->Snapshot(), ChunkHandle(chunk.handle())).value()->chunk();
  }
  // Returns a tail that no recovery has touched yet.
  v1::Chunk Untouched() {
    for (auto tail = tails_.rbegin(); tail != tails_.rend(); ++tail)
      if (Now(*tail).epoch() == 1) return *tail;
    ADD_FAILURE() << "all chunks are recovered";
    return {};
  }
  bool AllAreRecovered() {
    return time_.RunUntil([&] { return Status().recovering_chunks() == 0; }, seconds(20));
  }

  std::vector<v1::Chunk> tails_;
};

TEST_F(ManagerQueueTest, AllRestarted_AppendsAndReadsDoNotWaitForTheOtherChunks) {
  StartWithOpenLogs(3);
  RestartEverything();
  const v1::Chunk appended = Untouched();
  const absl::StatusOr<v1::Chunk> reopened = OpenTail(InodeId(appended.inode()));
  ASSERT_TRUE(reopened.ok()) << reopened.status();
  EXPECT_EQ(reopened->handle(), appended.handle());
  EXPECT_EQ(reopened->epoch(), 2u);
  const v1::Chunk read = Untouched();
  manager_->ExpediteRecovery(ChunkHandle(read.handle()));
  EXPECT_TRUE(time_.RunUntil([&] { return Now(read).state() == v1::PARKED; }, milliseconds(50)));
  EXPECT_GT(Status().recovering_chunks(), kLogs / 2);

  EXPECT_TRUE(AllAreRecovered());
  EXPECT_EQ(Status().parked_chunks(), kLogs - 1);
  EXPECT_EQ(log_->recoveries, int{kLogs});
}

TEST_F(ManagerQueueTest, ManyParkedLogsGetALine_TheFirstDoNotWaitAndTheRestReopenTogether) {
  StartWithOpenLogs(3);
  RestartEverything();
  ASSERT_TRUE(AllAreRecovered());
  log_->recoveries = 0;
  std::vector<decltype(StartOpenTail(InodeId()))> requests;
  requests.reserve(kLogs);
  for (const v1::Chunk& tail : tails_) requests.push_back(StartOpenTail(InodeId(tail.inode())));
  time_.RunFor(milliseconds(7));
  EXPECT_EQ(log_->recoveries, 2);
  time_.RunFor(milliseconds(30));
  for (const auto& request : requests) EXPECT_EQ(request->answer.value().value().epoch(), 3u);
}

TEST_F(ManagerQueueTest, TwoServersDown_QueuedChunksAreStuckAndCanBeForced) {
  StartWithOpenLogs(3);
  fleet_.Kill(0);
  fleet_.Kill(1);
  time_.RunFor(seconds(15));
  EXPECT_EQ(Status().stuck_recoveries(), kLogs);
  for (const v1::Chunk& tail : {tails_.front(), tails_.back()})
    EXPECT_EQ(Force(tail.handle(), /*lose_data=*/true).value().length(), 5u);
  fleet_.Start(0);
  fleet_.Start(1);
  EXPECT_TRUE(AllAreRecovered());
}

TEST_F(ManagerQueueTest, OneServerDown_QueuedChunksDoNotEachWaitForIt) {
  StartWithOpenLogs(3);
  fleet_.Kill(PrimaryOf(tails_.front()));
  ASSERT_TRUE(time_.RunUntil([&] { return Status().recovering_chunks() > 10; }, seconds(5)));
  EXPECT_TRUE(time_.RunUntil([&] { return Status().recovering_chunks() == 0; }, seconds(4)));
}

TEST_F(ManagerQueueTest, QueuedChunkIsRemoved_OthersAreStillRecovered) {
  StartWithOpenLogs(3);
  RestartEverything();
  for (size_t i = 0; i < kLogs; i += 2) RemoveFile(StrCat("log", i));
  EXPECT_TRUE(AllAreRecovered());
  EXPECT_EQ(Status().parked_chunks(), kLogs / 2);
}

TEST_F(ManagerQueueTest, QueuedForParking_StaysOpenForAClient) {
  StartWithOpenLogs(3);
  for (const v1::Chunk& tail : tails_) {
    v1::ServerEvent& idle = fleet_[PrimaryOf(tail)].events.emplace_back();
    idle.set_kind(v1::ServerEvent::CHUNK_IS_IDLE);
    idle.set_handle(tail.handle());
    idle.set_epoch(tail.epoch());
  }
  time_.RunFor(milliseconds(300));
  EXPECT_LE(Status().recovering_chunks(), 1u) << "queued idle chunks still work";
  const v1::Chunk wanted = Untouched();
  EXPECT_EQ(OpenTail(InodeId(wanted.inode())).value().epoch(), 1u);
  time_.RunFor(seconds(3));
  EXPECT_EQ(Status().parked_chunks(), kLogs - 1);
  EXPECT_EQ(Now(wanted).state(), v1::OPEN);
}

}  // namespace
}  // namespace appendfs
