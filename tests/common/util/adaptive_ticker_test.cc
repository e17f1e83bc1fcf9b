#include "common/util/adaptive_ticker.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <utility>
#include <vector>

namespace appendfs {
namespace {

using ::testing::ElementsAre;

// Runs the ticker in simulated time, with a busy interval of 10 and an idle interval of 100.
class AdaptiveTickerTest : public testing::Test, protected Executor {
 protected:
  void Post(absl::AnyInvocable<void() &&> work) override { PostAfter({}, std::move(work)); }
  void PostAfter(Duration delay, absl::AnyInvocable<void() &&> work) override {
    timers_.emplace(now_ + delay.count(), std::move(work));
  }
  // Returns the times of the ticks up to `end`.
  std::vector<int64_t> RunUntil(int64_t end) {
    while (!timers_.empty() && timers_.begin()->first <= end) {
      auto timer = timers_.extract(timers_.begin());
      now_ = timer.key();
      std::move(timer.mapped())();
    }
    now_ = end;
    return std::exchange(ticks_, {});
  }
  bool Tick() {
    ticks_.push_back(now_);
    if (std::exchange(wakes_in_tick_, false)) ticker_->Wake();
    return now_ < has_work_until_;
  }

  int64_t now_ = 0, has_work_until_ = 0;
  bool wakes_in_tick_ = false;
  std::multimap<int64_t, absl::AnyInvocable<void() &&>> timers_;
  std::vector<int64_t> ticks_;
  std::shared_ptr<AdaptiveTicker> ticker_ =
      AdaptiveTicker::Start(*this, {Duration(10), Duration(100)}, [this] { return Tick(); });
};

TEST_F(AdaptiveTickerTest, WorkEnds_TicksAtTheIdleInterval) {
  has_work_until_ = 30;
  EXPECT_THAT(RunUntil(250), ElementsAre(10, 20, 30, 130, 230));
}

TEST_F(AdaptiveTickerTest, WakeWhileIdle_ReplacesTheIdleTimer) {
  RunUntil(55);
  ticker_->Wake();
  ticker_->Wake();
  EXPECT_THAT(RunUntil(200), ElementsAre(65, 75, 175));
}

TEST_F(AdaptiveTickerTest, WakeDuringATick_IsNotLost) {
  RunUntil(55);
  wakes_in_tick_ = true;
  EXPECT_THAT(RunUntil(200), ElementsAre(110, 120, 130));
}

TEST_F(AdaptiveTickerTest, Stopped_DoesNotUseTheExecutor) {
  RunUntil(55);
  ticker_->Stop();
  ticker_->Wake();
  EXPECT_EQ(timers_.size(), 1u);
  EXPECT_THAT(RunUntil(500), ElementsAre());
  EXPECT_TRUE(timers_.empty());
}

}  // namespace
}  // namespace appendfs
