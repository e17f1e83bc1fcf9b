#include "chunkserver/core/replication_chain.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

namespace appendfs {
namespace {

class ReplicationChainTest : public testing::Test {
 protected:
  static constexpr ChainRoute kRoute{ServerId(2), ServerId(3)};
  static constexpr ChainPolicy::Options kOptions{};
  static constexpr Duration kInstant{1};

  // Offers the next batch of 100 bytes.
  bool Add() {
    Ready ready;
    ready.offset = std::exchange(length_, length_ + 100);
    ready.payload = Buffer::From(std::string(100, 'x'));
    return chain_.TryAdd(ready, now_);
  }
  void TimeOutWithFourBatches() {
    for (int i = 0; i < 4; ++i) ASSERT_TRUE(Add());
    now_ += kOptions.min_timeout;
    ASSERT_FALSE(chain_.IsStalled(now_));
    now_ += kInstant;
    ASSERT_TRUE(chain_.IsStalled(now_));
    ASSERT_EQ(chain_.Bypass(now_).size(), 4u);
  }

  Duration now_ = std::chrono::seconds(1000);
  uint64_t length_ = 0;
  ChainPolicy policy_{kOptions};
  ReplicationChain chain_{kRoute, policy_, /*max_gap_bytes=*/400};
};

TEST_F(ReplicationChainTest, Routes_GiveEachServerTheMiddleRoleOnce) {
  EXPECT_EQ(ChainPolicy::RouteOf(ServerId(1), ServerId(7), ServerId(4)).middle, ServerId(4));
  EXPECT_EQ(ChainPolicy::RouteOf(ServerId(4), ServerId(1), ServerId(7)).middle, ServerId(7));
  EXPECT_EQ(ChainPolicy::RouteOf(ServerId(7), ServerId(1), ServerId(4)).middle, ServerId(1));
}

TEST_F(ReplicationChainTest, MiddleSlowerThanTheDirectLink_RouteIsAvoided) {
  TimeOutWithFourBatches();
  chain_.OnVotes({.middle = 100, .last = 400}, now_);
  EXPECT_FALSE(policy_.IsUsable(kRoute, now_));
  now_ += kOptions.min_backoff;
  EXPECT_TRUE(policy_.IsUsable(kRoute, now_));
  EXPECT_FALSE(Add()) << "only the next chunk tries again";
}

TEST_F(ReplicationChainTest, MiddleAsFastAsTheDirectLink_ResumesWithALongerTimeout) {
  TimeOutWithFourBatches();
  chain_.OnVotes({.middle = 300, .last = 400}, now_);
  EXPECT_TRUE(Add());
  EXPECT_EQ(policy_.Timeout(kRoute, now_), 2 * kOptions.min_timeout);
  EXPECT_EQ(policy_.Timeout(kRoute, now_ + kOptions.timeout_reset_after), kOptions.min_timeout);
}

TEST_F(ReplicationChainTest, LastReplicaFallsBehind_GetsWhatItLacksDirectly) {
  for (int i = 0; i < 7; ++i) ASSERT_TRUE(Add());
  chain_.OnVotes({.middle = 500, .last = 100}, now_);
  EXPECT_FALSE(chain_.IsStalled(now_));
  chain_.OnVotes({.middle = 600, .last = 100}, now_);
  ASSERT_TRUE(chain_.IsStalled(now_));
  const std::vector<Ready> resent = chain_.Bypass(now_);
  ASSERT_EQ(resent.size(), 6u);
  EXPECT_EQ(resent.front().offset, 100u);
  EXPECT_FALSE(policy_.IsUsable(kRoute, now_));
}

TEST_F(ReplicationChainTest, BacklogOnTheDirectLink_ChainWaitsForIt) {
  length_ = 300;
  chain_.OnVotes({.middle = 300, .last = 0}, now_);
  EXPECT_FALSE(Add());
  chain_.OnVotes({.middle = 400, .last = 300}, now_);
  EXPECT_TRUE(Add());
}

TEST_F(ReplicationChainTest, LastReplicaBehindAtTheEnd_IsAwaitedForALimitedTime) {
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(Add());
  chain_.OnVotes({.middle = 300, .last = 100}, now_);
  EXPECT_TRUE(chain_.IsCatchingUp());
  chain_.OnVotes({.middle = 300, .last = 100}, now_ + kOptions.min_timeout);
  EXPECT_FALSE(chain_.IsCatchingUp());
}

TEST_F(ReplicationChainTest, RepeatedFailures_DoubleTheBackoffUntilTheRouteHasWorked) {
  for (int factor : {1, 2, 4}) {
    policy_.OnFailure(kRoute, now_);
    policy_.OnFailure(kRoute, now_);  // from another chunk
    now_ += factor * kOptions.min_backoff;
    EXPECT_FALSE(policy_.IsUsable(kRoute, now_ - kInstant));
    EXPECT_TRUE(policy_.IsUsable(kRoute, now_));
  }
  now_ += kOptions.backoff_reset_after;
  policy_.OnFailure(kRoute, now_);
  EXPECT_TRUE(policy_.IsUsable(kRoute, now_ + kOptions.min_backoff));
}

}  // namespace
}  // namespace appendfs
