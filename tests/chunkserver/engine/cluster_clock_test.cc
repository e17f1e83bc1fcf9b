#include "chunkserver/engine/cluster_clock.h"

#include <gtest/gtest.h>

#include "tests/master/chunks/simulated_time.h"

namespace appendfs {
namespace {

class ClusterClockTest : public testing::Test {
 protected:
  // Delivers a response of a master whose reference is the right time.
  void Respond(bool clocks_agree, Duration round_trip = {}) {
    v1::ClusterTime time;
    time.set_reference_ns(RightTime());
    if (clocks_agree) time.set_correction_ns(0);
    clock_.OnResponse(time, time_.Monotonic() - round_trip);
  }
  uint64_t RightTime() const { return origin_ + static_cast<uint64_t>(time_.Monotonic().count()); }
  uint64_t StoredTime() const { return clock_.WallNanos(time_.Monotonic()); }

  SimulatedTime time_;
  const uint64_t origin_ = time_.WallNanos() - static_cast<uint64_t>(time_.Monotonic().count());
  ClusterClock clock_{time_};
};

TEST_F(ClusterClockTest, WallClockJumpsBetweenHeartbeats_TheAgreedTimeIsStored) {
  Respond(/*clocks_agree=*/true);
  for (const Duration jump : {std::chrono::hours(9000), std::chrono::hours(-9000)}) {
    time_.SetWallAhead(jump);
    time_.RunFor(std::chrono::seconds(5));
    EXPECT_EQ(StoredTime(), RightTime());
  }
}

TEST_F(ClusterClockTest, SmallSkew_TheOwnClockIsStored) {
  time_.SetWallAhead(std::chrono::milliseconds(300));
  Respond(/*clocks_agree=*/true);
  EXPECT_EQ(clock_.offset(), std::chrono::milliseconds(300));
  EXPECT_EQ(StoredTime(), time_.WallNanos());
}

TEST_F(ClusterClockTest, NoAgreementOrSlowResponse_NothingIsCorrected) {
  time_.SetWallAhead(std::chrono::hours(1));
  Respond(/*clocks_agree=*/false);
  EXPECT_EQ(clock_.offset(), std::chrono::hours(1));
  Respond(/*clocks_agree=*/true, std::chrono::seconds(5));
  EXPECT_EQ(clock_.offset(), std::nullopt);
  EXPECT_EQ(StoredTime(), time_.WallNanos());
}

}  // namespace
}  // namespace appendfs
