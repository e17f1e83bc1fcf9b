#pragma once

#include <deque>
#include <utility>

#include "tests/sim/kernel.h"

namespace appendfs::sim {

// A simulated thread, whose tasks may block. Each task starts up to `max_delay` late. The host must
// die before this object is destroyed.
class FiberExecutor final : public Executor {
 public:
  FiberExecutor(Kernel& kernel, Host& host, Duration max_delay) : timers_(kernel, host) {
    kernel.StartFiber(host, [this, &kernel, max_delay] {
      while (true) {
        kernel.Wait([this] { return !tasks_.empty(); }, Duration::max());
        kernel.Sleep(kernel.Between({}, max_delay));
        for (Kernel::Work& task : std::exchange(tasks_, {})) std::move(task)();
      }
    });
  }

  void Post(Kernel::Work work) override { PostAfter({}, std::move(work)); }
  void PostAfter(Duration delay, Kernel::Work work) override {
    timers_.PostAfter(
        delay, [this, work = std::move(work)]() mutable { tasks_.push_back(std::move(work)); });
  }

 private:
  SimExecutor timers_;
  std::deque<Kernel::Work> tasks_;
};

}  // namespace appendfs::sim
