// Tests of a guest's batches that a primary rejects because of their grant.

#include "client/append/appender_core.h"

#include <cerrno>

#include "tests/client/append/appender_core_rig.h"

namespace appendfs {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

AppendTail WithGrant(const std::string& grant, const AppendTail& tail = kFirst) {
  AppendTail with = tail;
  with.grant = grant;
  return with;
}

class AppenderGrantsTest : public AppenderCoreTest {
 protected:
  AppenderGrantsTest() { Tail(WithGrant("old")); }
  // Puts two batches in flight, "a" and "b".
  void SendTwo() {
    Append("a");
    Append("b");
    core_.Flush([] {});
    Poll();
    ASSERT_EQ(sent_.size(), 1u);
    EXPECT_EQ(sent_[0].grant, "old");
  }
};

TEST_F(AppenderGrantsTest, Refused_SameBatchesGoToTheSameTailWithANewGrant) {
  SendTwo();
  Refuse(kFirst, 1, v1::GRANT_OUTDATED);
  ASSERT_TRUE(tail_request_);
  EXPECT_EQ(tail_request_->failed_handle, kFirst.handle);
  EXPECT_EQ(tail_request_->failed_epoch, kFirst.epoch);
  EXPECT_EQ(tail_request_->failed_reason, v1::GRANT_OUTDATED);
  Refuse(kFirst, 2, v1::PREDECESSOR_MISSING);  // the server has received the key in the meantime
  EXPECT_FALSE(tail_request_);
  EXPECT_TRUE(sent_.empty());
  EXPECT_EQ(core_.RoomInChunk(0), 0u) << "writes wait until it is known how it ends";
  Tail(WithGrant("new"));
  ASSERT_EQ(sent_.size(), 2u);
  for (uint64_t i : {0, 1}) {
    EXPECT_EQ(sent_[i].sequence, Sequence(i + 1));
    EXPECT_EQ(sent_[i].predecessor, Sequence(i));
    EXPECT_EQ(sent_[i].payload.view(), i == 0 ? "a" : "b");
    EXPECT_EQ(sent_[i].grant, "new");
  }
  Outcome(kFirst, 1, FileOffset(0));
  Outcome(kFirst, 2, FileOffset(1));
  EXPECT_EQ(**answers_[1], FileOffset(1));
}

TEST_F(AppenderGrantsTest, ServerLacksTheNewKey_IsRetriedSoon) {
  Append("a");
  int tries = 0;
  for (const Duration end = now_ + seconds(2); now_ < end;) {
    Refuse(kFirst, 1, v1::GRANT_OUTDATED);
    ++tries;
    for (const Duration refused = now_; !tail_request_; Poll()) {
      ASSERT_LE(now_, refused + milliseconds(200));
      now_ = core_.NextWake(now_);
    }
    Tail(WithGrant("new"));
    ASSERT_EQ(sent_.size(), 1u);
  }
  EXPECT_LT(tries, 20);
  Outcome(kFirst, 1, FileOffset(0));
  EXPECT_TRUE(answers_[0]->ok());
}

TEST_F(AppenderGrantsTest, RefusedAndNotSentSince_IsNotInDoubt) {
  Append("a");
  Refuse(kFirst, 1, v1::GRANT_OUTDATED);
  EXPECT_FALSE(core_.in_doubt());
  core_.Fail(MakeError(v1::SHUTTING_DOWN, "closed"));
  Poll();
  EXPECT_EQ(ReasonOfAnswer(0), v1::SHUTTING_DOWN);
}

TEST_F(AppenderGrantsTest, EarlierCopyWasLost_StaysInDoubtAndKeepsItsSequence) {
  Append("a");
  core_.OnBroken(kFirst.handle, kFirst.epoch, MakeError(v1::UNREACHABLE, "gone"), now_);
  Tail(WithGrant("old", kSecond));
  Refuse(kSecond, 1, v1::GRANT_OUTDATED);
  EXPECT_TRUE(core_.in_doubt());
  Tail(WithGrant("new", kSecond));
  ASSERT_EQ(sent_.size(), 1u);
  EXPECT_EQ(sent_[0].sequence, Sequence(1));
}

TEST_F(AppenderGrantsTest, AnotherTailMeanwhile_TakesThem) {
  SendTwo();
  Refuse(kFirst, 1, v1::GRANT_OUTDATED);
  Tail(WithGrant("new", kSecond));
  ASSERT_EQ(sent_.size(), 2u);
  EXPECT_EQ(sent_[0].handle, kSecond.handle);
  Refuse(kFirst, 2, v1::GRANT_OUTDATED);  // late
  EXPECT_FALSE(tail_request_);
}

TEST_F(AppenderGrantsTest, ClientMayOnlyReadNow_AppendsFailWithThat_AndTheNextAsksAgain) {
  Append("a");
  Refuse(kFirst, 1, v1::GRANT_OUTDATED);
  core_.OnTailError(MakeError(v1::READ_ONLY, "this host may only read"), now_);
  Poll();
  EXPECT_EQ(ReasonOfAnswer(0), v1::READ_ONLY);
  Append("b");
  now_ = core_.NextWake(now_);
  Poll();
  EXPECT_TRUE(tail_request_);
}

TEST_F(AppenderGrantsTest, SentBeforeAndNowForbidden_IsInDoubtWithEio) {
  Append("a");
  core_.OnBroken(kFirst.handle, kFirst.epoch, MakeError(v1::UNREACHABLE, "gone"), now_);
  core_.OnTailError(MakeError(v1::NOT_PERMITTED, "the file is sealed"), now_);
  Poll();
  EXPECT_EQ(ReasonOfAnswer(0), v1::IN_DOUBT);
  EXPECT_EQ(ToErrno(answers_[0]->status()), EIO);
}

TEST_F(AppenderGrantsTest, DeniedWithEachGrant_FailsSoon) {
  Append("a");
  for (int i = 0; i < 10 && !answers_[0]; ++i) {
    Refuse(kFirst, 1, v1::ACCESS_DENIED);
    now_ += milliseconds(200);
    Tail(WithGrant("new"));
  }
  ASSERT_TRUE(answers_[0]);
  EXPECT_EQ(ReasonOfAnswer(0), v1::ACCESS_DENIED);
}

}  // namespace
}  // namespace appendfs
