// Tests the command that reopens a chunk after a recovery.

#include <gtest/gtest.h>

#include <algorithm>
#include <utility>

#include "tests/chunkserver/engine/log_lock_checker.h"
#include "tests/chunkserver/engine/test_cluster.h"

namespace appendfs {
namespace {

using std::chrono::seconds;

class OpenTest : public ::testing::Test {
 protected:
  OpenTest() { cluster_.CreateEverywhere(); }
  void Fence(int server, Epoch epoch) {
    cluster_.engine(server).commands().Fence(
        TestCluster::kHandle, epoch, [](auto state) { EXPECT_TRUE(state.ok()) << state.status(); });
    cluster_.Settle();
  }
  absl::Status Open(int server, Epoch epoch, uint64_t length, int primary) {
    OpenCommand command;
    command.handle = TestCluster::kHandle;
    command.epoch = epoch;
    command.length = length;
    command.mtime_ns = mtime_ns_;
    for (uint64_t i = 1; i <= 3; ++i)
      command.members.push_back({ServerId(i), StrCat("server-", i)});
    command.primary = ServerId(primary);
    absl::Status outcome = absl::UnknownError("no answer");
    cluster_.engine(server).commands().Open(command,
                                            [&](absl::Status status) { outcome = status; });
    cluster_.Settle();
    return outcome;
  }
  std::shared_ptr<FakeClientSink> AppendAt(int server, Epoch epoch, uint64_t sequence,
                                           const std::string& payload) {
    auto client = std::make_shared<FakeClientSink>();
    ClientBatch batch =
        cluster_.Batch(cluster_.engine(server).AddClient(client), sequence, payload);
    batch.epoch = epoch;
    cluster_.Append(server, batch);
    cluster_.Settle();
    return client;
  }
  // Advances the clock by `time`, and returns how often the primary has reported its chunk as idle.
  int64_t IdleReportsAfter(Duration time) {
    cluster_.clock().Advance(time);
    cluster_.engine(1).Tick();
    return std::ranges::count(cluster_.events(1).events, ChunkEvent::Kind::kChunkIdle,
                              &ChunkEvent::kind);
  }
  uint64_t Durable(int server) {
    return cluster_.store(server).State(TestCluster::kHandle)->durable_length;
  }
  // Reopens the chunk on server 1, and appends to it `pause` after its previous append.
  void AppendAfterPause(Duration pause) {
    AppendAt(1, Epoch(1), 1, "abc");
    mtime_ns_ = cluster_.clock().WallNanos();
    cluster_.clock().Advance(pause);
    for (int i = 1; i <= 3; ++i) Fence(i, Epoch(2));
    for (int i = 1; i <= 3; ++i) EXPECT_TRUE(Open(i, Epoch(2), 3, 1).ok());
    AppendAt(1, Epoch(2), 2, "de");
  }

  uint64_t mtime_ns_ = 77;
  TestCluster cluster_;
};

TEST_F(OpenTest, Reopened_NewPrimaryKeepsTheDedupTable) {
  auto first = AppendAt(1, Epoch(1), 1, "abc");
  ASSERT_EQ(first->outcomes.size(), 1u);
  for (int i = 1; i <= 3; ++i) Fence(i, Epoch(2));
  for (int i = 1; i <= 3; ++i) EXPECT_TRUE(Open(i, Epoch(2), 3, 2).ok());
  auto again = AppendAt(2, Epoch(2), 1, "abc");
  ASSERT_EQ(again->outcomes.size(), 1u);
  EXPECT_TRUE(again->outcomes[0].status.ok()) << again->outcomes[0].status;
  EXPECT_EQ(again->outcomes[0].offset, FileOffset(1000)) << "where it was put first";
  auto next = AppendAt(2, Epoch(2), 2, "de");
  ASSERT_EQ(next->outcomes.size(), 1u);
  EXPECT_EQ(next->outcomes[0].offset, FileOffset(1003));
  for (int i = 1; i <= 3; ++i) EXPECT_EQ(Durable(i), 5u);
  EXPECT_EQ(AppendAt(1, Epoch(2), 3, "x")->outcomes[0].status.ok(), false) << "not primary";
}

TEST_F(OpenTest, Opened_IsLoggedWithoutTheEnginesLock) {
  const LogLockChecker checker(cluster_.engine(1), "opened as primary");
  Fence(1, Epoch(2));
  EXPECT_TRUE(Open(1, Epoch(2), 0, 1).ok());
  EXPECT_EQ(checker.lines(), 0) << "only for debugging";
  const int verbosity = std::exchange(FLAGS_v, 1);
  Fence(1, Epoch(3));
  EXPECT_TRUE(Open(1, Epoch(3), 0, 1).ok());
  FLAGS_v = verbosity;
  EXPECT_EQ(checker.lines(), 1);
  EXPECT_EQ(checker.locked(), 0);
}

TEST_F(OpenTest, SentTwice_ChangesNothing) {
  for (int i = 1; i <= 3; ++i) Fence(i, Epoch(2));
  for (int i = 1; i <= 3; ++i) EXPECT_TRUE(Open(i, Epoch(2), 0, 2).ok());
  AppendAt(2, Epoch(2), 1, "abc");
  for (int i = 1; i <= 3; ++i) EXPECT_TRUE(Open(i, Epoch(2), 0, 2).ok());
  for (int i = 1; i <= 3; ++i) EXPECT_EQ(Durable(i), 3u);
  auto next = AppendAt(2, Epoch(2), 2, "de");
  EXPECT_EQ(next->outcomes[0].offset, FileOffset(1003));
}

TEST_F(OpenTest, NotFencedOrFencedAgain_Refused) {
  EXPECT_TRUE(HasReason(Open(1, Epoch(2), 0, 1), v1::STALE_EPOCH));
  Fence(1, Epoch(3));
  EXPECT_TRUE(HasReason(Open(1, Epoch(2), 0, 1), v1::STALE_EPOCH));
}

TEST_F(OpenTest, WrongLength_Refused) {
  AppendAt(1, Epoch(1), 1, "abc");
  Fence(1, Epoch(2));
  EXPECT_TRUE(HasReason(Open(1, Epoch(2), 2, 1), v1::INVALID));
  EXPECT_TRUE(HasReason(Open(1, Epoch(2), 4, 1), v1::INVALID));
}

TEST_F(OpenTest, RemainderOfAnInterruptedCopy_IsTruncatedBeforeItOpens) {
  AppendAt(1, Epoch(1), 1, "abc");
  Fence(1, Epoch(2));
  AppendBatch piece;  // from a copy, so it has no client
  piece.handle = TestCluster::kHandle;
  piece.epoch = Epoch(2);
  piece.offset = 3;
  piece.payload = Buffer::From("de");
  piece.crc32c = Crc32c("de");
  cluster_.engine(1).commands().Apply(
      piece, [](absl::Status status) { EXPECT_TRUE(status.ok()) << status; });
  cluster_.Settle();
  ASSERT_EQ(Durable(1), 5u);
  EXPECT_TRUE(Open(1, Epoch(2), 3, 1).ok());
  EXPECT_EQ(Durable(1), 3u);
}

TEST_F(OpenTest, LateCopyAfterItOpened_Refused) {
  AppendAt(1, Epoch(1), 1, "abc");
  for (int i = 1; i <= 3; ++i) Fence(i, Epoch(2));
  for (int i = 1; i <= 3; ++i) EXPECT_TRUE(Open(i, Epoch(2), 3, 2).ok());
  AppendAt(2, Epoch(2), 2, "de");
  absl::Status outcome;
  cluster_.engine(3).commands().Apply(
      ConformReplica{TestCluster::kHandle, Epoch(2), 3, false, 0, {}},
      [&](absl::Status status) { outcome = status; });
  cluster_.Settle();
  EXPECT_TRUE(HasReason(outcome, v1::STALE_EPOCH));
  cluster_.engine(2).commands().Reload(TestCluster::kHandle);
  EXPECT_EQ(Durable(3), 5u);
  EXPECT_TRUE(AppendAt(2, Epoch(2), 3, "f")->outcomes[0].status.ok()) << "still primary";
}

TEST_F(OpenTest, ReplicaThatHasNotOpened_VotesForNothing) {
  for (int i = 1; i <= 3; ++i) Fence(i, Epoch(2));
  EXPECT_TRUE(Open(2, Epoch(2), 0, 2).ok());
  auto client = AppendAt(2, Epoch(2), 1, "abc");
  EXPECT_EQ(Durable(1), 0u);
  EXPECT_EQ(Durable(3), 0u);
  ASSERT_EQ(client->outcomes.size(), 1u);
  EXPECT_TRUE(HasReason(client->outcomes[0].status, v1::QUORUM_LOST));
}

TEST_F(OpenTest, LateBatchOfTheOldPrimary_IsRefusedAndTheNewOneGetsItsVote) {
  struct Votes final : VoteSink {
    void Queue(const Vote& vote) override { votes.push_back(vote); }
    void Queue(const ConfirmAnswer&) override {}
    void ResumeReading() override {}
    void Flush() override {}
    std::vector<Vote> votes;
  };
  for (int i = 1; i <= 3; ++i) Fence(i, Epoch(2));
  for (int i = 1; i <= 3; ++i) EXPECT_TRUE(Open(i, Epoch(2), 0, 2).ok());
  cluster_.Cut(2, 1);
  auto client = std::make_shared<FakeClientSink>();
  ClientBatch batch = cluster_.Batch(cluster_.engine(2).AddClient(client), 1, "abc");
  batch.epoch = Epoch(2);
  cluster_.Append(2, batch);
  cluster_.DeliverMessages();
  auto old_primary = std::make_shared<Votes>();
  Ready late;
  late.handle = TestCluster::kHandle;
  late.epoch = Epoch(1);
  cluster_.engine(3).OnReplicate(old_primary, std::span(&late, 1), {}, {});
  cluster_.Settle();
  ASSERT_EQ(old_primary->votes.size(), 1u);
  EXPECT_TRUE(HasReason(old_primary->votes[0].status, v1::STALE_EPOCH));
  ASSERT_EQ(client->outcomes.size(), 1u);
  EXPECT_TRUE(client->outcomes[0].status.ok()) << client->outcomes[0].status;
}

TEST_F(OpenTest, Parked_RejectsAppendsAndAllBytesAreReadable) {
  AppendAt(1, Epoch(1), 1, "abc");
  for (int i = 1; i <= 3; ++i) Fence(i, Epoch(2));
  for (int i = 1; i <= 3; ++i) EXPECT_TRUE(Open(i, Epoch(2), 3, 0).ok());
  for (int i = 1; i <= 3; ++i)
    EXPECT_EQ(cluster_.store(i).State(TestCluster::kHandle)->committed_length, 3u);
  EXPECT_TRUE(HasReason(AppendAt(1, Epoch(2), 2, "x")->outcomes[0].status, v1::NOT_PRIMARY));
}

TEST_F(OpenTest, Idle_ReportedOnceAMinute) {
  AppendAt(1, Epoch(1), 1, "abc");
  EXPECT_EQ(IdleReportsAfter(seconds(59)), 0);
  EXPECT_EQ(IdleReportsAfter(seconds(2)), 1);
  EXPECT_EQ(IdleReportsAfter(seconds(2)), 1);
}

TEST_F(OpenTest, SlowLog_StaysOpenForHalfAnHour) {
  AppendAfterPause(seconds(180));
  EXPECT_EQ(IdleReportsAfter(seconds(61)), 0);
  EXPECT_EQ(IdleReportsAfter(seconds(1700)), 0);
  EXPECT_EQ(IdleReportsAfter(seconds(41)), 1);
}

TEST_F(OpenTest, PauseLongerThanThatOfASlowLog_IsParkedAfterAMinute) {
  AppendAfterPause(seconds(3600));
  EXPECT_EQ(IdleReportsAfter(seconds(61)), 1);
}

TEST_F(OpenTest, BusyLogReopenedAfterAFailure_IsParkedAfterAMinute) {
  AppendAfterPause(seconds(2));
  EXPECT_EQ(IdleReportsAfter(seconds(61)), 1);
}

TEST_F(OpenTest, SlowLog_ParkAfterIsSet_IsParkedLikeAnyOther) {
  AppendAfterPause(seconds(180));
  EXPECT_EQ(IdleReportsAfter(seconds(61)), 0);
  cluster_.engine(1).SetParkPolicy({seconds(60), seconds(60)});
  EXPECT_EQ(IdleReportsAfter(seconds(2)), 1);
}

TEST_F(OpenTest, EndSoon_ClosesTheChunkBeforeItIsDueForParking) {
  AppendAt(1, Epoch(1), 1, "abc");
  EXPECT_EQ(IdleReportsAfter(seconds(1)), 0);
  const uint64_t handle = TestCluster::kHandle.value();
  cluster_.engine(1).EndSoon({&handle, 1});
  EXPECT_EQ(IdleReportsAfter(seconds(1)), 0);
  EXPECT_EQ(IdleReportsAfter(seconds(2)), 0);
  EXPECT_EQ(std::ranges::count(cluster_.events(1).events, ChunkEvent::Kind::kChunkFull,
                               &ChunkEvent::kind),
            1);
}

TEST_F(OpenTest, IdleAfter_Changed_AppliesToOpenChunks) {
  AppendAt(1, Epoch(1), 1, "abc");
  EXPECT_EQ(IdleReportsAfter(seconds(10)), 0);
  cluster_.engine(1).SetParkPolicy({seconds(5), seconds(5)});
  EXPECT_EQ(IdleReportsAfter(seconds(2)), 1);
  cluster_.engine(1).SetParkPolicy({seconds(600), seconds(600)});
  EXPECT_EQ(IdleReportsAfter(seconds(590)), 1);
}

}  // namespace
}  // namespace appendfs
