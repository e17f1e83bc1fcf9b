// Tests of tails that fail, stop responding or are replaced, and of sessions that expire.

#include "client/append/appender_core.h"

#include <cerrno>

#include "client/append_errors.h"
#include "tests/client/append/appender_core_rig.h"

namespace appendfs {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

TEST_F(AppenderCoreTest, TailLost_SameBatchesGoToTheNextTailInOrder) {
  Tail(kFirst);
  Append("a");
  Append("b");
  core_.Flush([] {});
  Poll();
  core_.OnBroken(kFirst.handle, kFirst.epoch, MakeError(v1::UNREACHABLE, "gone"), now_);
  Poll();
  ASSERT_TRUE(tail_request_);
  EXPECT_EQ(tail_request_->failed_handle, kFirst.handle);
  EXPECT_EQ(tail_request_->failed_reason, v1::UNREACHABLE);
  Tail(kSecond);
  ASSERT_EQ(sent_.size(), 2u);
  EXPECT_EQ(sent_[0].sequence, Sequence(1));
  EXPECT_EQ(sent_[0].payload.view(), "a");
  EXPECT_EQ(sent_[1].sequence, Sequence(2));
  EXPECT_EQ(sent_[1].predecessor, Sequence(1));
  EXPECT_EQ(sent_[1].handle, kSecond.handle);
}

TEST_F(AppenderCoreTest, LateSuccessOfOldTail_Counts) {
  Tail(kFirst);
  Append("a");
  Refuse(kFirst, 1, v1::CHUNK_FULL);
  Outcome(kFirst, 1, FileOffset(3));
  EXPECT_EQ(**answers_[0], FileOffset(3));
}

TEST_F(AppenderCoreTest, LateRefusalOfOldTail_IsIgnored) {
  Tail(kFirst);
  Append("a");
  Refuse(kFirst, 1, v1::NOT_PRIMARY);
  Tail(kSecond);
  Refuse(kFirst, 1, v1::EOF_MISMATCH);
  EXPECT_FALSE(answers_[0]);
  Outcome(kSecond, 1, FileOffset(3));
  EXPECT_EQ(**answers_[0], FileOffset(3));
}

TEST_F(AppenderCoreTest, FailedTailReturnedAgain_IsNotUsedButRequestedAgain) {
  Tail(kFirst);
  Append("a");
  Refuse(kFirst, 1, v1::STALE_EPOCH);
  Tail(kFirst);
  EXPECT_TRUE(sent_.empty());
  now_ += seconds(2);
  Poll();
  ASSERT_TRUE(tail_request_);
  EXPECT_EQ(tail_request_->failed_handle, kFirst.handle);
}

TEST_F(AppenderCoreTest, ChecksumMismatch_SendsItAndWhatFollowedAgain) {
  Tail(kFirst);
  Append("a");
  Append("b");
  core_.Flush([] {});
  Poll();
  Refuse(kFirst, 1, v1::CHECKSUM_MISMATCH);
  ASSERT_EQ(sent_.size(), 2u);
  EXPECT_EQ(sent_[0].payload.view(), "a");
  Refuse(kFirst, 2, v1::PREDECESSOR_MISSING);  // of the first copy
  EXPECT_FALSE(tail_request_);
  Outcome(kFirst, 1, FileOffset(0));
  Outcome(kFirst, 2, FileOffset(1));
  EXPECT_EQ(**answers_[1], FileOffset(1));
  EXPECT_TRUE(core_.idle());
}

TEST_F(AppenderCoreTest, OutageOfADay_SentAndUnsentRecordsAreStoredAfterIt) {
  Tail(kFirst);
  Append("a");
  Append("b");
  now_ += std::chrono::hours(24);
  Poll();
  EXPECT_TRUE(order_.empty());
  Tail(kSecond);
  ASSERT_EQ(sent_.size(), 1u);
  EXPECT_EQ(sent_[0].sequence, Sequence(1)) << "so that the primary can deduplicate it";
  Outcome(kSecond, 1, FileOffset(0));
  Outcome(kSecond, 2, FileOffset(1));
  EXPECT_EQ(**answers_[0], FileOffset(0));
  EXPECT_EQ(**answers_[1], FileOffset(1));
}

TEST_F(AppenderCoreTest, AwaitedRecordUnsentAtTimeout_IsWithdrawnAndEarlierOnesStay) {
  Append("a");
  AppendAndWait("b");
  core_.OnTailError(MakeError(v1::QUORUM_LOST, "one server only"), now_);
  now_ += options_.timeout;
  Poll();
  EXPECT_FALSE(answers_[0]);
  EXPECT_EQ(ReasonOfAnswer(1), v1::TIMED_OUT);
  EXPECT_NE(answers_[1]->status().message().find("one server only"), std::string::npos);
  Tail(kFirst);
  ASSERT_EQ(sent_.size(), 1u);
  EXPECT_EQ(sent_[0].payload.view(), "a");
}

TEST_F(AppenderCoreTest, AwaitedRecordSentAtTimeout_IsInDoubtAndStaysQueued) {
  Tail(kFirst);
  AppendAndWait("a");
  now_ += seconds(10);
  AppendAndWait("b");
  now_ += options_.timeout - seconds(10);
  Poll();
  EXPECT_EQ(ReasonOfAnswer(0), v1::IN_DOUBT);
  EXPECT_FALSE(answers_[1]);
  EXPECT_EQ(core_.NextWake(now_), now_ + seconds(10));
  Tail(kSecond);
  Outcome(kSecond, 1, FileOffset(0));
  Outcome(kSecond, 2, FileOffset(1));
  EXPECT_EQ(**answers_[1], FileOffset(1));
  EXPECT_EQ(order_, (std::vector<size_t>{0, 1}));
}

TEST_F(AppenderCoreTest, FlushTimesOut_IsInDoubtAndItsRecordsStayQueued) {
  Append("a");
  const auto outcome = std::make_shared<absl::Status>();
  int timed_flushes = 0, untimed_flushes = 0;
  core_.Flush({[&] { ++timed_flushes; }, outcome, now_ + seconds(5)});
  core_.Flush([&] { ++untimed_flushes; });
  now_ += seconds(5);
  Poll();
  EXPECT_EQ(ReasonOf(*outcome), v1::IN_DOUBT);
  EXPECT_EQ(untimed_flushes, 0);
  Tail(kFirst);
  Outcome(kFirst, 1, FileOffset(0));
  EXPECT_TRUE(answers_[0]->ok());
  EXPECT_EQ(timed_flushes, 1);
  EXPECT_EQ(untimed_flushes, 1);
}

TEST_F(AppenderCoreTest, AwaitedInvalidRecordBehindAnOutage_FailsAtTimeout) {
  Append("a");
  AppendAndWait("");
  now_ += options_.timeout;
  Poll();
  EXPECT_EQ(ReasonOfAnswer(1), v1::INVALID);
  Tail(kFirst);
  Outcome(kFirst, 1, FileOffset(0));
  EXPECT_EQ(order_, (std::vector<size_t>{1, 0}));
  EXPECT_TRUE(core_.idle());
}

// An operator has force-sealed a chunk at less than its acknowledged length.
TEST_F(AppenderCoreTest, AcceptedBatchIsLost_NextOneNamesNoPredecessorInTheNextEpoch) {
  Tail(kFirst);
  Append("a");
  Outcome(kFirst, 1, FileOffset(0));
  Append("b");
  Append("c");
  core_.Flush([] {});
  Poll();
  core_.OnBroken(kFirst.handle, kFirst.epoch, MakeError(v1::UNREACHABLE, "gone"), now_);
  Tail(kSecond);
  ASSERT_EQ(sent_.size(), 2u);
  EXPECT_EQ(sent_[0].predecessor, Sequence(1));
  Refuse(kSecond, 2, v1::PREDECESSOR_MISSING);
  now_ += seconds(1);
  Poll();
  ASSERT_TRUE(tail_request_);
  EXPECT_EQ(tail_request_->failed_handle, kSecond.handle) << "late copies stay in its epoch";
  const AppendTail reopened{kSecond.handle, Epoch(2), kSecond.primary, kSecond.address};
  Tail(reopened);
  ASSERT_EQ(sent_.size(), 2u);
  EXPECT_EQ(sent_[0].sequence, Sequence(2));
  EXPECT_EQ(sent_[0].predecessor, Sequence(0));
  EXPECT_EQ(sent_[1].predecessor, Sequence(2)) << "their order stays";
  Outcome(reopened, 2, FileOffset(0));
  Outcome(reopened, 3, FileOffset(1));
  EXPECT_TRUE(core_.idle());
}

TEST_F(AppenderCoreTest, BatchBeforeItNeverArrived_NextEpochHasBothInOrder) {
  Tail(kFirst);
  Append("a");
  Append("b");
  core_.Flush([] {});
  Poll();
  Refuse(kFirst, 2, v1::PREDECESSOR_MISSING);
  Tail(kSecond);
  ASSERT_EQ(sent_.size(), 2u);
  EXPECT_EQ(sent_[1].predecessor, Sequence(1));
}

TEST_F(AppenderCoreTest, UnresponsiveTail_IsCheckedThenAbandoned) {
  Tail(kFirst);
  Append("a");
  now_ += options_.check_tail_after;
  Poll();
  ASSERT_TRUE(tail_request_);
  EXPECT_EQ(tail_request_->failed_handle, kFirst.handle);
  EXPECT_EQ(tail_request_->failed_reason, v1::TIMED_OUT) << "only whether it still stands";
  Tail(kFirst);
  EXPECT_TRUE(sent_.empty());
  now_ += options_.fail_tail_after;
  Poll();
  ASSERT_TRUE(tail_request_);
  EXPECT_EQ(tail_request_->failed_handle, kFirst.handle);
  EXPECT_EQ(tail_request_->failed_reason, v1::UNREACHABLE);
}

TEST_F(AppenderCoreTest, PrimarySilentForOtherFiles_TailIsCheckedWithoutAnotherTimeout) {
  Tail(kFirst);
  Append("a");
  core_.OnPrimarySilentSince(now_ - options_.check_tail_after);
  EXPECT_LT(core_.NextWake(now_), now_ + std::chrono::milliseconds(1));
  Poll();
  ASSERT_TRUE(tail_request_);
  EXPECT_EQ(tail_request_->failed_reason, v1::TIMED_OUT);
  Tail(kSecond);
  ASSERT_EQ(sent_.size(), 1u);
  now_ += options_.check_tail_after - std::chrono::milliseconds(1);
  Poll();
  EXPECT_FALSE(tail_request_) << "the new primary gets the full time";
}

TEST_F(AppenderCoreTest, UnresponsiveTailReplacedByMaster_BatchesMove) {
  Tail(kFirst);
  Append("a");
  now_ += options_.check_tail_after;
  Poll();
  Tail(kSecond);
  ASSERT_EQ(sent_.size(), 1u);
  EXPECT_EQ(sent_[0].handle, kSecond.handle);
}

// ENOSPC would tell the program that the record is not in the file.
TEST_F(AppenderCoreTest, SentAndThenClusterFull_IsInDoubtWithEio) {
  Tail(kFirst);
  Append("a");
  core_.OnBroken(kFirst.handle, kFirst.epoch, MakeError(v1::UNREACHABLE, "gone"), now_);
  Poll();
  Append("b");
  core_.OnTailError(MakeError(v1::NO_SPACE, "no room"), now_);
  Poll();
  EXPECT_EQ(ReasonOfAnswer(0), v1::IN_DOUBT);
  EXPECT_EQ(ToErrno(answers_[0]->status()), EIO);
  EXPECT_EQ(ReasonOfAnswer(1), v1::NO_SPACE);
}

TEST_F(AppenderCoreTest, SentAndThenAccessDenied_IsInDoubtWithEio) {
  Tail(kFirst);
  Append("a");
  core_.OnBroken(kFirst.handle, kFirst.epoch, MakeError(v1::ACCESS_DENIED, "ended"), now_);
  Poll();
  core_.OnTailError(MakeError(v1::ACCESS_DENIED, "the identity has been ended"), now_);
  Poll();
  EXPECT_EQ(ReasonOfAnswer(0), v1::IN_DOUBT);
  EXPECT_EQ(ToErrno(answers_[0]->status()), EIO);
}

TEST_F(AppenderCoreTest, SessionExpired_SentIsInDoubtUnsentGoesOnUnderNewClient) {
  Tail(kFirst);
  Append("a");
  Append("b");
  core_.OnSession(ClientId(8));
  Poll();
  EXPECT_EQ(ReasonOfAnswer(0), v1::IN_DOUBT);
  ASSERT_TRUE(tail_request_);
  core_.OnTail(kClient, kFirst, now_);  // a response for the old session is ignored
  Poll();
  EXPECT_TRUE(sent_.empty());
  Tail(kSecond);
  ASSERT_EQ(sent_.size(), 1u);
  EXPECT_EQ(sent_[0].payload.view(), "b");
  EXPECT_EQ(sent_[0].predecessor, Sequence(0));
}

TEST_F(AppenderCoreTest, SessionExpiredWithBatchesInDoubt_NextTailIsOfANewEpoch) {
  Tail(kFirst);
  Append("a");
  core_.Fail(MakeError(v1::INTERRUPTED, "aborted"));
  Poll();
  ASSERT_EQ(ReasonOfAnswer(0), v1::IN_DOUBT) << "given up, and may still arrive";
  core_.OnSession(ClientId(8));
  Append("b");
  ASSERT_TRUE(tail_request_);
  EXPECT_EQ(tail_request_->failed_handle, kFirst.handle);
  EXPECT_EQ(tail_request_->failed_epoch, kFirst.epoch);
  EXPECT_EQ(tail_request_->failed_reason, v1::SESSION_EXPIRED);
  Tail(kFirst);
  EXPECT_TRUE(sent_.empty()) << "nothing keeps late copies out of that epoch";
  const AppendTail reopened{kFirst.handle, Epoch(2), kFirst.primary, kFirst.address};
  Tail(reopened);
  ASSERT_EQ(sent_.size(), 1u);
  EXPECT_EQ(sent_[0].epoch, Epoch(2));

  // Once the batch is acknowledged nothing is in doubt, so the next session needs no new epoch.
  Outcome(reopened, sent_[0].sequence.value(), FileOffset(1));
  core_.OnSession(ClientId(9));
  Append("c");
  ASSERT_TRUE(tail_request_);
  EXPECT_FALSE(tail_request_->failed_handle);
}

TEST_F(AppenderCoreTest, SentBatchAbandoned_NextNamesLastAccepted) {
  Tail(kFirst);
  Append("a");
  Outcome(kFirst, 1, FileOffset(0));
  Append("b");
  core_.Fail(MakeError(v1::INTERRUPTED, "aborted"));
  Append("c");
  EXPECT_EQ(ReasonOfAnswer(1), v1::IN_DOUBT);
  ASSERT_EQ(sent_.size(), 1u);
  EXPECT_EQ(sent_[0].sequence, Sequence(3));
  EXPECT_EQ(sent_[0].predecessor, Sequence(1));
}

TEST_F(AppenderCoreTest, FileRemoved_SentIsInDoubtAndUnsentFails) {
  Tail(kFirst);
  Append("a");
  Append("b");
  Refuse(kFirst, 1, v1::UNKNOWN_CHUNK);
  core_.OnTailError(MakeError(v1::NO_ENTRY, "inode=5 is gone"), now_);
  Poll();
  EXPECT_EQ(ReasonOfAnswer(0), v1::IN_DOUBT);
  EXPECT_EQ(ReasonOfAnswer(1), v1::NO_ENTRY);
}

// The primary was fenced before it could respond, but the master knows which batches it accepted.
TEST_F(AppenderCoreTest, SealedMeanwhile_EachRecordIsInTheFileOrRefused) {
  Tail(kFirst);
  Append("a");
  Append("b");
  core_.Flush([] {});
  Poll();
  Append("c");
  core_.OnBroken(kFirst.handle, kFirst.epoch, MakeError(v1::UNREACHABLE, "gone"), now_);
  v1::ClientMemory accepted;
  accepted.set_client_id(core_.client().value());
  accepted.add_outcomes()->set_sequence(1);
  accepted.mutable_outcomes(0)->set_offset(3);
  core_.OnTailError(SealedError(accepted), now_);
  Poll();
  EXPECT_EQ(**answers_[0], FileOffset(3));
  EXPECT_EQ(ReasonOfAnswer(1), v1::NOT_PERMITTED);
  EXPECT_EQ(ReasonOfAnswer(2), v1::NOT_PERMITTED);
  EXPECT_TRUE(core_.idle());
}

TEST_F(AppenderCoreTest, RepeatedTailFailures_RequestsBackOff) {
  Append("a");
  int asked = 0;
  for (int i = 0; i < 200; ++i) {
    if (tail_request_) {
      ++asked;
      core_.OnTailError(MakeError(v1::UNREACHABLE, "away"), now_);
    }
    now_ += milliseconds(20);
    Poll();
  }
  EXPECT_LT(asked, 16);
  EXPECT_GT(asked, 5);
}

}  // namespace
}  // namespace appendfs
