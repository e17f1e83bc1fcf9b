// Tests the detection of slow chunkservers, and the replacement of slow primaries.

#include <gmock/gmock.h>

#include <vector>

#include "master/chunks/registry/slow_server_detector.h"
#include "tests/master/chunks/manager_fixture.h"
#include "tests/master/recording_events.h"

namespace appendfs {
namespace {

class SlowServerDetectorTest : public testing::Test {
 protected:
  static constexpr int kIntervalMs = 250;

  // Runs servers whose heartbeats are late by these milliseconds. Returns the seconds after which
  // the first change was reported, or 0 if there was none.
  int RunUntilChange(int limit_seconds, const std::vector<int>& delays_ms) {
    last_ms_.resize(delays_ms.size(), now_ms_);
    for (int second = 1; second <= limit_seconds; ++second) {
      for (const int end = now_ms_ + 1000; now_ms_ < end; now_ms_ += 10) {
        for (size_t i = 0; i < delays_ms.size(); ++i) {
          if (now_ms_ < last_ms_[i] + kIntervalMs + delays_ms[i]) continue;
          last_ms_[i] = now_ms_;
          detector_.OnHeartbeat(ServerId(i + 1), std::chrono::milliseconds(now_ms_));
        }
      }
      changes_ = detector_.Evaluate(std::chrono::milliseconds(now_ms_));
      if (!changes_.empty()) return second;
    }
    return 0;
  }

  SlowServerDetector detector_{std::chrono::milliseconds(kIntervalMs)};
  int now_ms_ = 0;
  std::vector<int> last_ms_;
  std::vector<SlowServerDetector::Change> changes_;
};

TEST_F(SlowServerDetectorTest, OneSlowServer_IsFoundAndRecovers) {
  EXPECT_EQ(RunUntilChange(3, {0, 0, 0}), 0);
  EXPECT_EQ(RunUntilChange(60, {0, 200, 10}), 5);
  ASSERT_EQ(changes_.size(), 1u);
  EXPECT_TRUE(changes_[0].server == ServerId(2) && changes_[0].slow);
  EXPECT_EQ(RunUntilChange(60, {0, 80, 10}), 0) << "better, but not normal yet";
  EXPECT_EQ(RunUntilChange(60, {0, 0, 10}), SlowServerDetector::kMinRecoveryPeriods);
  EXPECT_FALSE(changes_.at(0).slow);
}

TEST_F(SlowServerDetectorTest, AllOrMostServersAreSlow_NoneIsMarked) {
  EXPECT_EQ(RunUntilChange(60, {200, 200, 200}), 0);
  EXPECT_EQ(RunUntilChange(60, {70, 300, 100}), 0);
  EXPECT_EQ(RunUntilChange(60, {0, 400, 200}), 0);
  EXPECT_EQ(RunUntilChange(60, {0, 60, 0}), 0) << "an outlier, but fast enough";
}

TEST_F(SlowServerDetectorTest, OnlyTwoServers_NoneIsMarked) {
  EXPECT_EQ(RunUntilChange(60, {0, 400}), 0);
}

TEST_F(SlowServerDetectorTest, OccasionalPauses_AreNotSlowness) {
  for (int i = 0; i < 10; ++i) {
    EXPECT_EQ(RunUntilChange(4, {0, 0, 0}), 0);
    EXPECT_EQ(RunUntilChange(2, {0, 1700, 0}), 0);
  }
}

TEST_F(SlowServerDetectorTest, Relapses_DoubleTheTimeToRecover) {
  for (const int expected : {10, 20, 40}) {
    EXPECT_NE(RunUntilChange(10, {0, 200, 0}), 0);
    EXPECT_NEAR(RunUntilChange(60, {0, 0, 0}), expected, 1);
  }
}

class ManagerSlowServerTest : public ManagerTest {
 protected:
  ManagerSlowServerTest() { options_.events = &events_; }

  // Lets the server send heartbeats only for 300 ms of every second.
  void Throttle(size_t number, int duration_seconds) {
    for (int i = 0; i < duration_seconds; ++i) {
      fleet_[number].skips_heartbeats = true;
      time_.RunFor(std::chrono::milliseconds(700));
      fleet_[number].skips_heartbeats = false;
      time_.RunFor(std::chrono::milliseconds(300));
    }
  }

  RecordingEvents events_;
};

TEST_F(ManagerSlowServerTest, SlowPrimary_IsReplacedAndReportedUntilItRecovers) {
  StartCluster(3);
  const InodeId file = MakeFile("log");
  const v1::Chunk chunk = OpenTail(file).value();
  WriteAll(chunk, "line");
  Throttle(PrimaryOf(chunk), 8);
  EXPECT_EQ(Status().health(), "degraded");
  EXPECT_THAT(Status().reasons(), testing::ElementsAre(testing::HasSubstr(" is slow")));
  ASSERT_EQ(Status().slow_servers_size(), 1);
  EXPECT_EQ(Status().slow_servers(0).server_id(), chunk.primary_id());
  const v1::Chunk reopened = OpenTail(file).value();
  EXPECT_EQ(reopened.handle(), chunk.handle()) << "the chunk keeps its three replicas";
  EXPECT_NE(reopened.primary_id(), chunk.primary_id());
  for (int i = 0; i < 6; ++i) {
    const v1::Chunk other = OpenTail(MakeFile(StrCat("new", i))).value();
    EXPECT_NE(other.primary_id(), chunk.primary_id());
    EXPECT_EQ(other.replicas_size(), 3);
  }
  const int recoveries = log_->recoveries;
  Throttle(PrimaryOf(chunk), 20);
  time_.RunFor(std::chrono::seconds(12));
  EXPECT_EQ(log_->recoveries, recoveries);
  EXPECT_EQ(events_.Count("server-slow"), 1);
  EXPECT_EQ(events_.Count("server-responsive"), 1);
  EXPECT_EQ(Status().health(), "ok") << Status().ShortDebugString();
}

TEST_F(ManagerSlowServerTest, SlowServerRestarts_IsNoLongerSlow) {
  StartCluster(3);
  Throttle(0, 8);
  EXPECT_NE(manager_->ListServers().servers(0).slow(), "");
  fleet_.Kill(0);
  fleet_.Start(0);
  time_.RunFor(std::chrono::seconds(1));
  EXPECT_EQ(manager_->ListServers().servers(0).slow(), "");
}

TEST_F(ManagerSlowServerTest, ServerHangsOnce_IsLostButNotSlow) {
  StartCluster(3);
  fleet_[0].health = FakeServer::Health::kHung;
  time_.RunFor(std::chrono::seconds(10));
  fleet_[0].health = FakeServer::Health::kUp;
  time_.RunFor(std::chrono::seconds(5));
  EXPECT_EQ(events_.Count("server-lost"), 1);
  EXPECT_EQ(events_.Count("server-slow"), 0);
}

}  // namespace
}  // namespace appendfs
