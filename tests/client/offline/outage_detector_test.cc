#include "client/offline/outage_detector.h"

#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <utility>

#include "tests/common/fake_time.h"

namespace appendfs {
namespace {

class OutageDetectorTest : public testing::Test {
 protected:
  static constexpr Duration kRequestLimit = std::chrono::seconds(2);

  struct FakeTimers final : Executor {
    void Post(absl::AnyInvocable<void() &&> work) override { tasks.Post(std::move(work)); }
    void PostAfter(Duration delay, absl::AnyInvocable<void() &&> work) override {
      ++started;
      last_delay = delay;
      Post(std::move(work));
    }
    FakeExecutor tasks;
    int started = 0;
    Duration last_delay{};
  };

  static absl::StatusOr<bool> Respond() {
    APPENDFS_RETURN_IF_ERROR(InterruptionStatus());
    return true;
  }
  void RunTimersAfter(Duration time) {
    clock_.Advance(time);
    timers_->tasks.RunAll();
  }

  FakeClock clock_;
  FakeTimers* const timers_ = new FakeTimers;  // owned by the detector
  OutageDetector detector_{clock_, kRequestLimit, /*is_offline=*/false,
                           std::unique_ptr<Executor>(timers_)};
};

TEST_F(OutageDetectorTest, AnsweredRequests_ShareOneTimer) {
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(detector_.TryMaster(Respond).has_value());
  RunTimersAfter(kRequestLimit);
  EXPECT_EQ(timers_->started, 1);
}

TEST_F(OutageDetectorTest, LaterRequest_IsInterruptedAtItsOwnDeadline) {
  detector_.TryMaster(Respond);
  clock_.Advance(kRequestLimit / 4);
  detector_.TryMaster([this] {
    RunTimersAfter(kRequestLimit * 3 / 4);
    EXPECT_TRUE(InterruptionStatus().ok());
    EXPECT_EQ(timers_->last_delay, kRequestLimit / 4);
    RunTimersAfter(kRequestLimit / 4);
    return Respond();
  });
  EXPECT_TRUE(detector_.is_offline());
}

TEST_F(OutageDetectorTest, RequestAfterAnIdlePeriod_IsInterrupted) {
  detector_.TryMaster(Respond);
  RunTimersAfter(kRequestLimit);
  detector_.TryMaster([this] {
    RunTimersAfter(kRequestLimit);
    return Respond();
  });
  EXPECT_TRUE(detector_.is_offline());
}

}  // namespace
}  // namespace appendfs
