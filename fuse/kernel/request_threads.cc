#include "fuse/kernel/request_threads.h"

#include <glog/logging.h>
#include <pthread.h>

#include <algorithm>
#include <csignal>
#include <system_error>

#include "absl/time/time.h"
#include "common/rate_limited_log.h"

namespace appendfs::fuse {
namespace {

// In a stream of small writes, 70 % of the mount's time goes to kernel wake-ups and 7 % to its own
// code. On two CPUs, a request takes 15 µs if the program and the daemon share a CPU. It takes
// 57-63 µs, and four times the CPU time, if each wakes the other's CPU from sleep. The scheduler
// keeps either placement for seconds. Spinning for 50 µs improves the slow case to 35 µs and the
// fast case not at all.
constexpr absl::Duration kBacklogPollInterval = absl::Milliseconds(1);
// After this many polls without a backlog, the pool shrinks by one thread.
constexpr int kCalmPolls = 64;
constexpr int kPollsPerThrottleCheck = 100;
constexpr absl::Duration kIdleTimeout = absl::Seconds(10);
// A signal that arrives just before a thread starts waiting is lost, so it is repeated.
constexpr absl::Duration kSignalInterval = absl::Milliseconds(20);

}  // namespace

void RequestThreads::Run() {
  absl::MutexLock lock(&mutex_);
  SetTarget(1);
  auto woken = [this] {
    mutex_.AssertHeld();
    return !asleep_ || !throttled_.empty();
  };
  for (uint64_t polls = 1; !ended_; ++polls) {
    mutex_.AwaitWithTimeout(absl::Condition(&ended_), kBacklogPollInterval);
    Poll();
    if (polls % kPollsPerThrottleCheck == 0) ResumeThrottled();
    mutex_.Await(absl::Condition(&woken));
  }
  for (JoinExited(); !workers_.empty(); JoinExited()) {
    for (Worker& worker : workers_)
      if (worker.listens) pthread_kill(worker.thread.native_handle(), SIGUSR1);
    auto all_exited = [this] {
      mutex_.AssertHeld();
      return std::all_of(workers_.begin(), workers_.end(),
                         [](const Worker& w) { return w.exited; });
    };
    mutex_.AwaitWithTimeout(absl::Condition(&all_exited), kSignalInterval);
  }
}

void RequestThreads::End() {
  absl::MutexLock lock(&mutex_);
  ended_ = true;
  asleep_ = false;
}

void RequestThreads::Poll() {
  JoinExited();
  const uint64_t taken = taken_;
  const bool nothing_taken = taken == std::exchange(taken_before_, taken);
  if (HasListener()) {
    if (++calm_polls_ >= kCalmPolls && target_ > 1) SetTarget(target_ - 1);
    // A thread that reads a request first clears `listens` and then checks `asleep_`, so rechecking
    // here avoids a lost wake-up.
    asleep_ = nothing_taken && !ended_;
    if (!HasListener()) asleep_ = false;
  } else if ((nothing_taken || source_.has_pending_request()) && target_ < max_threads_) {
    // The target may have sunk far below the number of threads that are blocked.
    SetTarget(std::min(std::max(target_, active_) + 1, max_threads_));
  }
}

void RequestThreads::SetTarget(size_t threads) {
  calm_polls_ = 0;
  target_ = threads;
  too_many_ = active_ > target_;
  std::unique_ptr<RequestSlot> none;
  if (active_ + parked_ < target_ && !Start(none))
    target_ = active_ + parked_;  // the next poll tries again to start a thread
}

bool RequestThreads::Start(std::unique_ptr<RequestSlot>& first) {
  SetActive(active_ + 1);
  Worker& worker = workers_.emplace_back();
  worker.first = std::move(first);
  try {
    worker.thread = std::thread([this, &worker] { Work(worker); });
    return true;
  } catch (const std::system_error& none) {
    APPENDFS_LOG_EVERY(WARNING, 5)
        << "cannot start another thread, so FUSE requests are waiting: " << none.what();
    first = std::move(worker.first);
    workers_.pop_back();
    SetActive(active_ - 1);
    return false;
  }
}

void RequestThreads::SetActive(size_t threads) {
  active_ = threads;
  too_many_ = active_ > target_;
  at_limit_ = active_ >= max_threads_;
  crowded_ = active_ >= max_threads_ / 2;
}

void RequestThreads::Work(Worker& self) {
  pthread_setname_np(pthread_self(), "requests");
  {
    std::unique_ptr<RequestSlot> slot = source_.make_slot();
    if (self.first != nullptr) std::exchange(self.first, nullptr)->Serve();
    do {
      self.listens = true;
      if (at_limit_) ServeDeferred(self);
      const bool more = slot->Take();
      self.listens = false;
      if (!more) {
        End();
        ServeDeferred(self);
        self.listens = false;
        break;
      }
      taken_.fetch_add(1, std::memory_order_relaxed);
      if (asleep_) {
        absl::MutexLock wake(&mutex_);
        asleep_ = false;
      }
      if (at_limit_ && Defer(slot)) continue;
      if (crowded_ && slot->IsThrottled()) {
        ServeThrottled(slot);
        continue;
      }
      slot->Serve();
      if (slot->NeverBlocks()) ServeInterrupted(*slot);
    } while (!too_many_ || Park());
  }
  absl::MutexLock lock(&mutex_);
  self.exited = true;
}

bool RequestThreads::Defer(std::unique_ptr<RequestSlot>& slot) {
  if (slot->NeverBlocks()) return false;
  absl::MutexLock lock(&mutex_);
  if (!at_limit_ || HasListener()) return false;
  slot->OnDeferred();
  deferred_.push_back(std::exchange(slot, source_.make_slot()));
  return true;
}

void RequestThreads::ServeDeferred(Worker& self) {
  while (true) {
    std::unique_ptr<RequestSlot> next;
    {
      absl::MutexLock lock(&mutex_);
      self.listens = false;
      if (deferred_.empty() || (!HasListener() && !ended_)) {
        self.listens = true;
        return;
      }
      next = std::move(deferred_.front());
      deferred_.pop_front();
    }
    next->Serve();
  }
}

void RequestThreads::ServeThrottled(std::unique_ptr<RequestSlot>& slot) {
  {
    absl::MutexLock lock(&mutex_);
    if (throttled_threads_ > max_threads_ / 4) {
      slot->OnDeferred();
      throttled_.push_back(std::exchange(slot, source_.make_slot()));
      return;
    }
    ++throttled_threads_;
  }
  slot->Serve();
  while (true) {
    std::unique_ptr<RequestSlot> next;
    {
      absl::MutexLock lock(&mutex_);
      if (throttled_.empty()) {
        --throttled_threads_;
        return;
      }
      next = std::move(throttled_.front());
      throttled_.pop_front();
    }
    next->Serve();
  }
}

void RequestThreads::ResumeThrottled() {
  for (auto slot = throttled_.begin();
       slot != throttled_.end() && active_ < max_threads_ - max_threads_ / 8;)
    slot = !(*slot)->IsThrottled() && Start(*slot) ? throttled_.erase(slot) : std::next(slot);
}

void RequestThreads::ServeInterrupted(const RequestSlot& interrupt) {
  absl::MutexLock lock(&mutex_);
  for (auto* waiting : {&deferred_, &throttled_}) {
    const auto found = std::find_if(waiting->begin(), waiting->end(),
                                    [&](const auto& slot) { return interrupt.Interrupts(*slot); });
    if (found != waiting->end() && Start(*found)) waiting->erase(found);
  }
}

bool RequestThreads::Park() {
  absl::MutexLock lock(&mutex_);
  if (active_ <= target_ || !deferred_.empty() || (at_limit_ && !HasListener())) return true;
  SetActive(active_ - 1);
  ++parked_;
  auto needed = [this] {
    mutex_.AssertHeld();
    return active_ < target_ || ended_;
  };
  const bool is_needed = mutex_.AwaitWithTimeout(absl::Condition(&needed), kIdleTimeout);
  --parked_;
  if (is_needed) SetActive(active_ + 1);
  return is_needed;
}

bool RequestThreads::HasListener() const {
  return std::any_of(workers_.begin(), workers_.end(),
                     [](const Worker& worker) { return worker.listens.load(); });
}

void RequestThreads::JoinExited() {
  workers_.remove_if([](Worker& worker) {
    if (worker.exited) worker.thread.join();
    return worker.exited;
  });
}

}  // namespace appendfs::fuse
