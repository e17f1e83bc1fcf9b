#include "client/rpc/unreachable_servers.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "tests/master/chunks/simulated_time.h"

namespace appendfs {
namespace {

class UnreachableServersTest : public testing::Test {
 protected:
  void Probe(Duration timeout, UnreachableServers::Done done) {
    ++probes_;
    time_.After(
        responds_ ? Duration::zero() : timeout,
        [responded = responds_, done = std::move(done)]() mutable { std::move(done)(responded); });
  }
  // Returns true if a minute passes without a probe.
  bool HasStoppedProbing() {
    const int before = probes_;
    time_.RunFor(std::chrono::minutes(1));
    return probes_ == before;
  }

  SimulatedTime time_;
  SimulatedExecutor timers_{time_};
  bool responds_ = false, is_alive_for_master_ = true;
  int probes_ = 0;
  std::vector<bool> reports_;
  UnreachableServers servers_{
      timers_, time_,
      [this](const std::string&, Duration timeout, UnreachableServers::Done done) {
        Probe(timeout, std::move(done));
      },
      [this](const std::string&, bool responds, UnreachableServers::Done done) {
        reports_.push_back(responds);
        std::move(done)(is_alive_for_master_);
      }};
};

TEST_F(UnreachableServersTest, ServerRespondsToTheSecondProbe_IsNotReported) {
  servers_.Suspect("cs1");
  servers_.Suspect("cs1");
  time_.RunFor(std::chrono::milliseconds(1));
  responds_ = true;
  time_.RunFor(std::chrono::seconds(5));
  EXPECT_EQ(probes_, 2);
  EXPECT_TRUE(reports_.empty());
}

TEST_F(UnreachableServersTest, BrokenLink_IsReportedUntilItWorksAgain) {
  servers_.Suspect("cs1");
  time_.RunFor(std::chrono::seconds(3));
  EXPECT_EQ(reports_, (std::vector<bool>{false, false}));
  responds_ = true;
  time_.RunFor(std::chrono::seconds(2));
  EXPECT_TRUE(reports_.back());
  EXPECT_TRUE(HasStoppedProbing());
}

TEST_F(UnreachableServersTest, MasterKnowsThatTheServerIsDown_ProbesEnd) {
  is_alive_for_master_ = false;
  servers_.Suspect("cs1");
  time_.RunFor(std::chrono::seconds(5));
  EXPECT_EQ(reports_.size(), 1u);
  EXPECT_TRUE(HasStoppedProbing());
}

}  // namespace
}  // namespace appendfs
