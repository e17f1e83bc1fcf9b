#include "client/rpc/retry_error_selector.h"

#include <gtest/gtest.h>

#include <chrono>
#include <string>

#include "common/status.h"

namespace appendfs {
namespace {

class RetryErrorSelectorTest : public ::testing::Test {
 protected:
  static constexpr Duration kFull = std::chrono::seconds(2);
  static constexpr Duration kCutShort = std::chrono::milliseconds(20);

  void RequestFails(const std::string& leader, v1::Reason reason, Duration timeout = kFull) {
    selector_.Add({leader, /*reached_leader=*/true, timeout, MakeError(reason, leader)});
  }
  void ConnectionFails(const std::string& master, v1::Reason reason, Duration timeout = kFull) {
    selector_.Add({master, /*reached_leader=*/false, timeout, MakeError(reason, master)});
  }

  RetryErrorSelector selector_;
};

TEST_F(RetryErrorSelectorTest, Refusal_LastAttemptAtTheLeaderIsCutShort_IsReported) {
  RequestFails("a", v1::NOT_READY);
  ConnectionFails("b", v1::NOT_LEADER);
  ConnectionFails("a", v1::TIMED_OUT, kCutShort);
  EXPECT_EQ(selector_.error(), MakeError(v1::NOT_READY, "a"));
}

TEST_F(RetryErrorSelectorTest, Refusal_FollowerFails_IsReported) {
  for (const v1::Reason reason : {v1::NOT_LEADER, v1::UNREACHABLE, v1::TIMED_OUT}) {
    RequestFails("a", v1::NOT_READY);
    ConnectionFails("b", reason);
    EXPECT_EQ(selector_.error(), MakeError(v1::NOT_READY, "a")) << reason;
  }
}

TEST_F(RetryErrorSelectorTest, Refusal_LeaderLeaseLapses_IsReported) {
  RequestFails("a", v1::NOT_READY);
  RequestFails("a", v1::NOT_LEADER);
  EXPECT_EQ(selector_.error(), MakeError(v1::NOT_READY, "a"));
}

TEST_F(RetryErrorSelectorTest, Refusal_LeaderIsLost_IsReplaced) {
  for (const v1::Reason reason : {v1::NOT_LEADER, v1::UNREACHABLE, v1::TIMED_OUT}) {
    RequestFails("a", v1::NOT_READY);
    ConnectionFails("a", reason);
    EXPECT_EQ(selector_.error(), MakeError(reason, "a"));
  }
}

TEST_F(RetryErrorSelectorTest, Refusal_NewLeaderTimesOut_IsReplaced) {
  RequestFails("a", v1::NOT_READY);
  RequestFails("b", v1::TIMED_OUT);
  EXPECT_EQ(selector_.error(), MakeError(v1::TIMED_OUT, "b"));
}

TEST_F(RetryErrorSelectorTest, NoLeader_OtherMastersHang_IsReported) {
  ConnectionFails("a", v1::NOT_LEADER);
  ConnectionFails("b", v1::TIMED_OUT);
  EXPECT_EQ(selector_.error(), MakeError(v1::NOT_LEADER, "a"));
}

TEST_F(RetryErrorSelectorTest, ShortTimeout_IsReportedOnlyWithoutAnotherError) {
  ConnectionFails("a", v1::TIMED_OUT, kCutShort);
  EXPECT_EQ(selector_.error(), MakeError(v1::TIMED_OUT, "a"));
  ConnectionFails("a", v1::UNREACHABLE);
  ConnectionFails("a", v1::TIMED_OUT, kCutShort);
  EXPECT_EQ(selector_.error(), MakeError(v1::UNREACHABLE, "a"));
}

}  // namespace
}  // namespace appendfs
