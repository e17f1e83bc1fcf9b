#include <gmock/gmock.h>

#include "client/append/spool_waiters.h"
#include "tests/client/append/appender_core_rig.h"

namespace appendfs {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// A core that spills its records to a spool, which the test simulates.
class SpooledCoreTest : public AppenderCoreTest {
 protected:
  void Run() {
    AppenderCore::Output output = spooled_.Poll(now_);
    if (output.spill)
      for (AppenderCore::Spilled& spilled : spooled_.Spill()) spool_.push_back(std::move(spilled));
    AppenderCore::Output rest = output.spill ? spooled_.Poll(now_) : std::move(output);
    sent_ = std::move(rest.send);
    for (AppenderCore::Shipped& shipped : rest.shipped) shipped_.push_back(std::move(shipped));
    for (AppenderCore::Completion& answer : rest.answers) std::move(answer).Run();
  }
  void Write(const std::string& record) {
    spooled_.Queue(
        record, std::nullopt, [](const auto&) {}, now_);
    Run();
  }
  void Load(size_t index) {
    spooled_.OnLoaded(spool_[index].batch);
    Run();
  }
  void Answer(uint64_t sequence, absl::StatusOr<FileOffset> outcome) {
    spooled_.OnOutcome(kFirst.handle, kFirst.epoch, Sequence(sequence), std::move(outcome), now_);
    Run();
  }

  AppenderCore spooled_{
      {.small_batch_interval = Duration::zero(), .spool_after = seconds(1)}, kClient, sequences_};
  std::vector<AppenderCore::Spilled> spool_;
  std::vector<AppenderCore::Shipped> shipped_;
};

TEST_F(SpooledCoreTest, UnresponsiveCluster_SpillsAfterASecond) {
  Write("one");
  now_ += milliseconds(990);
  Run();
  EXPECT_TRUE(spool_.empty());
  now_ += milliseconds(10);
  Run();
  ASSERT_EQ(spool_.size(), 1u);
  EXPECT_EQ(spool_[0].batch.bytes.view(), "one");
  EXPECT_TRUE(spooled_.spill_policy().spooling());
}

TEST_F(SpooledCoreTest, WhatIsWrittenMeanwhile_FollowsAndIsSentBehind) {
  Write("one");
  now_ += seconds(1);
  Run();
  Write("two");
  now_ += milliseconds(20);
  Run();
  ASSERT_EQ(spool_.size(), 2u);
  spooled_.OnTail(kClient, kFirst, now_);
  Load(0);
  ASSERT_EQ(sent_.size(), 1u);
  EXPECT_EQ(sent_[0].sequence, Sequence(1));
  Write("three");  // an earlier batch is still in the spool
  EXPECT_TRUE(sent_.empty());
  Load(1);
  ASSERT_EQ(sent_.size(), 1u);
  EXPECT_EQ(sent_[0].payload.view(), "two");
  EXPECT_EQ(sent_[0].predecessor, Sequence(1));
  Answer(1, FileOffset(0));  // the cluster is back
  Answer(2, FileOffset(3));
  ASSERT_EQ(sent_.size(), 1u);
  EXPECT_EQ(sent_[0].payload.view(), "three");
  EXPECT_EQ(sent_[0].predecessor, Sequence(2));
}

TEST_F(SpooledCoreTest, SentBatchThatGoesToTheSpool_KeepsItsNumberAndBytes) {
  spooled_.OnTail(kClient, kFirst, now_);
  Write("one");
  ASSERT_EQ(sent_.size(), 1u);
  now_ += seconds(1);
  Run();
  ASSERT_EQ(spool_.size(), 1u);
  Load(0);
  ASSERT_EQ(sent_.size(), 1u);
  EXPECT_EQ(sent_[0].sequence, Sequence(1));
  EXPECT_EQ(sent_[0].payload.view(), "one");
  Answer(1, FileOffset(0));
  ASSERT_EQ(shipped_.size(), 1u);
  EXPECT_TRUE(spooled_.idle());
}

TEST_F(SpooledCoreTest, SpooledBatch_SurvivesTimeoutsAndAFullCluster) {
  Write("one");
  now_ += seconds(1);
  Run();
  Load(0);
  now_ += seconds(100);
  spooled_.OnTailError(MakeError(v1::NO_SPACE, "no room"), now_);
  spooled_.OnTailError(MakeError(v1::QUOTA_EXCEEDED, "no quota"), now_);
  Run();
  EXPECT_TRUE(shipped_.empty());
  spooled_.OnTailError(MakeError(v1::NO_ENTRY, "gone"), now_);
  Run();
  ASSERT_EQ(shipped_.size(), 1u);
  EXPECT_TRUE(HasReason(shipped_[0].outcome.status(), v1::NO_ENTRY));
}

TEST_F(SpooledCoreTest, ForgottenSequence_MeansThatItWasTaken) {
  Write("one");
  now_ += seconds(1);
  Run();
  spooled_.OnTail(kClient, kFirst, now_);
  Load(0);
  Answer(1, MakeError(v1::SEQUENCE_FORGOTTEN, "long ago"));
  ASSERT_EQ(shipped_.size(), 1u);
  EXPECT_TRUE(HasReason(shipped_[0].outcome.status(), v1::SEQUENCE_FORGOTTEN));
}

TEST_F(SpooledCoreTest, RefusedBatch_IsNotThePredecessorOfTheNext) {
  Write("one");
  now_ += seconds(1);
  Run();
  Write("two");
  now_ += milliseconds(20);
  Run();
  spooled_.OnTail(kClient, kFirst, now_);
  Load(0);
  Load(1);
  Answer(1, MakeError(v1::INVALID, "never"));
  ASSERT_EQ(sent_.size(), 1u);
  EXPECT_EQ(sent_[0].payload.view(), "two");
  EXPECT_EQ(sent_[0].predecessor, Sequence());
}

TEST_F(SpooledCoreTest, FlushToSpool_SpillsWithoutWaitingASecond) {
  Write("one");
  spooled_.FlushToSpool([] {}, now_);
  now_ += milliseconds(50);
  Run();
  ASSERT_EQ(spool_.size(), 1u);
  EXPECT_EQ(spool_[0].spool_flushes.size(), 1u);
}

TEST_F(SpooledCoreTest, FasterDisk_TakesSyncsAtOnceUntilTheWriterIsFarAhead) {
  spooled_.OnTail(kClient, kFirst, now_);
  for (int line = 0; line < 65; ++line) {
    Write("one");
    spooled_.FlushToSpool([] {}, now_, /*is_disk_faster=*/true);
    Run();
  }
  ASSERT_EQ(spool_.size(), 64u);
  Load(0);
  Answer(1, FileOffset(0));
  EXPECT_EQ(spool_.size(), 65u);
  EXPECT_TRUE(spooled_.spill_policy().IsPunctual(now_));

  now_ += seconds(1);  // in an outage, no sync waits for the cluster
  EXPECT_FALSE(spooled_.spill_policy().IsPunctual(now_));
  Write("two");
  spooled_.FlushToSpool([] {}, now_);
  Run();
  EXPECT_EQ(spool_.size(), 66u);
}

TEST_F(SpooledCoreTest, FasterDisk_DoesNotHideALikelyRefusal) {
  Write("one");
  spooled_.FlushToSpool([] {}, now_, /*is_disk_faster=*/true);
  Run();
  EXPECT_TRUE(spool_.empty());
}

TEST_F(SpooledCoreTest, PendingBytes_CountOnceAndAreInDoubtOnceSent) {
  spooled_.OnTail(kClient, kFirst, now_);
  Write("one");
  EXPECT_EQ(spooled_.FindPendingBytes(0).in_doubt, 3u);
  Answer(1, FileOffset(100));
  Write("two");
  now_ += seconds(1);
  Run();
  Load(0);
  Write("three");
  const PendingBytes pending = spooled_.FindPendingBytes(/*spooled_bytes=*/3);
  EXPECT_GE(pending.in_doubt, 3u);
  EXPECT_EQ(pending.bytes, 8u);
}

TEST_F(SpooledCoreTest, RecordFails_ItsFlushStillWaitsForTheSpool) {
  Write("one");
  now_ += seconds(1);
  Run();
  Load(0);
  spooled_.Queue(
      "two", std::nullopt, [](const auto&) {}, now_);
  bool flushed = false;
  spooled_.Flush([&flushed] { flushed = true; });
  spooled_.FlushToSpool([&flushed] { flushed = true; }, now_);
  std::move(*spooled_.Interrupt(spooled_.last_record(), MakeError(v1::INTERRUPTED, "enough")))
      .Run();
  AppenderCore::Output output = spooled_.Poll(now_);
  for (AppenderCore::Completion& answer : output.answers) std::move(answer).Run();
  EXPECT_FALSE(flushed);
  ASSERT_EQ(output.flushes.size(), 2u);
  EXPECT_FALSE(output.flushes[0].to_spool);
  EXPECT_TRUE(output.flushes[1].to_spool);
}

class SpoolWaitersTest : public testing::Test {
 protected:
  void Add(uint64_t sequence) {
    AppenderCore::Spilled spilled;
    spilled.batch.sequence = Sequence(sequence);
    spilled.records.push_back({0,
                               [this](const absl::StatusOr<FileOffset>& outcome) {
                                 results_.push_back(ReasonOf(outcome.status()));
                               },
                               sequence});
    waiters_.Add(spilled, Duration::zero(), due_);
  }
  void Run() {
    for (auto& answer : due_) std::move(answer).Run();
    due_.clear();
  }
  SpoolWaiters waiters_{seconds(10)};
  SpoolWaiters::Completions due_;
  std::vector<Reason> results_;
};

TEST_F(SpoolWaitersTest, RecordTimesOut_IsSpooledIfDurable) {
  Add(1);
  Add(2);
  waiters_.OnDurable(Sequence(1), due_);
  waiters_.Expire(seconds(10), due_);
  Run();
  EXPECT_THAT(results_, testing::ElementsAre(v1::SPOOLED, v1::IN_DOUBT));
  EXPECT_TRUE(waiters_.empty());
}

TEST_F(SpoolWaitersTest, Flushers_WaitForServersOrForTheDisk) {
  Add(1);
  std::vector<std::string> order;
  waiters_.Flush(
      Sequence(1), [&] { order.push_back("servers"); }, Duration::zero());
  waiters_.FlushToSpool(
      Sequence(1), [&] { order.push_back("disk"); }, Duration::zero(), due_);
  waiters_.OnDurable(Sequence(1), due_);
  Run();
  EXPECT_THAT(order, testing::ElementsAre("disk"));
  waiters_.OnShipped({Sequence(1), 3, FileOffset(0)}, due_);
  Run();
  EXPECT_THAT(order, testing::ElementsAre("disk", "servers"));
  EXPECT_THAT(results_, testing::ElementsAre(ReasonOf(absl::OkStatus())));
}

TEST_F(SpoolWaitersTest, LostBatch_FailsItsRecordAndFlush_ButNothingEarlier) {
  for (uint64_t sequence : {1, 2}) Add(sequence);
  const auto earlier = std::make_shared<absl::Status>(), later = std::make_shared<absl::Status>();
  std::vector<std::string> order;
  const auto flush = [&](uint64_t newest, const std::shared_ptr<absl::Status>& outcome) {
    waiters_.Flush(
        Sequence(newest),
        FlushCallback([&order, newest] { order.push_back(std::to_string(newest)); }, outcome),
        Duration::zero());
  };
  flush(1, earlier);
  flush(2, later);
  waiters_.OnLost(Sequence(2), MakeError(v1::CHECKSUM_MISMATCH, "damaged"), due_);
  Run();
  EXPECT_THAT(results_, testing::ElementsAre(v1::CHECKSUM_MISMATCH));
  EXPECT_THAT(order, testing::ElementsAre("2"));
  EXPECT_TRUE(HasReason(*later, v1::CHECKSUM_MISMATCH));
  waiters_.OnShipped({Sequence(1), 3, FileOffset(0)}, due_);
  Run();
  EXPECT_THAT(order, testing::ElementsAre("2", "1"));
  EXPECT_TRUE(earlier->ok());
  EXPECT_TRUE(waiters_.empty());
}

}  // namespace
}  // namespace appendfs
