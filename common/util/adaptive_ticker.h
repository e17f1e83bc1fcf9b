#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/executor.h"

namespace appendfs {

// Calls a function periodically on an executor: often while there is work, and rarely otherwise, so
// that an idle process lets its CPU sleep. Thread-safe.
class AdaptiveTicker : public std::enable_shared_from_this<AdaptiveTicker> {
 public:
  struct Intervals {
    Duration busy{};
    Duration idle{};
  };

  // `tick` returns true if it has more work. The executor must exist until Stop() or the
  // destruction of the ticker.
  static std::shared_ptr<AdaptiveTicker> Start(Executor& executor, Intervals intervals,
                                               std::function<bool()> tick);

  // Reports new work: a tick begins within the busy interval. Costs one atomic load while the
  // ticker is busy.
  void Wake();
  // Schedules no further ticks. Does not wait for one that has begun.
  void Stop();

 private:
  AdaptiveTicker(Executor& executor, Intervals intervals, std::function<bool()> tick)
      : intervals_(intervals), tick_(std::move(tick)), executor_(&executor) {}
  void Schedule(bool is_idle) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void OnTimer(uint64_t timer);

  const Intervals intervals_;
  const std::function<bool()> tick_;
  std::atomic<bool> woken_{false};  // Wake() was called since the last tick began

  absl::Mutex mutex_;
  Executor* executor_ ABSL_GUARDED_BY(mutex_);    // null after Stop()
  bool is_idle_ ABSL_GUARDED_BY(mutex_) = false;  // the current timer has the idle interval
  uint64_t timer_ ABSL_GUARDED_BY(mutex_) = 0;    // the current timer; earlier ones do nothing
};

}  // namespace appendfs
