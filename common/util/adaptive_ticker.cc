#include "common/util/adaptive_ticker.h"

namespace appendfs {

std::shared_ptr<AdaptiveTicker> AdaptiveTicker::Start(Executor& executor, Intervals intervals,
                                                      std::function<bool()> tick) {
  std::shared_ptr<AdaptiveTicker> ticker(new AdaptiveTicker(executor, intervals, std::move(tick)));
  absl::MutexLock lock(&ticker->mutex_);
  ticker->Schedule(/*is_idle=*/false);
  return ticker;
}

void AdaptiveTicker::Wake() {
  if (woken_.load() || woken_.exchange(true)) return;
  absl::MutexLock lock(&mutex_);
  if (is_idle_) Schedule(/*is_idle=*/false);
}

void AdaptiveTicker::Stop() {
  absl::MutexLock lock(&mutex_);
  executor_ = nullptr;
}

void AdaptiveTicker::Schedule(bool is_idle) {
  is_idle_ = is_idle;
  if (executor_ == nullptr) return;
  executor_->PostAfter(is_idle ? intervals_.idle : intervals_.busy,
                       [weak = weak_from_this(), timer = ++timer_] {
                         if (const auto self = weak.lock()) self->OnTimer(timer);
                       });
}

void AdaptiveTicker::OnTimer(uint64_t timer) {
  {
    absl::MutexLock lock(&mutex_);
    if (timer != timer_ || executor_ == nullptr) return;
    is_idle_ = false;
  }
  // The ticker stays busy for one more interval, so that steady work need not restart it each time.
  const bool was_woken = woken_.exchange(false);
  const bool has_work = tick_();
  absl::MutexLock lock(&mutex_);
  Schedule(/*is_idle=*/!has_work && !was_woken && !woken_.load());
}

}  // namespace appendfs
