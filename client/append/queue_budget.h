#pragma once

#include <atomic>
#include <cstdint>

#include "absl/synchronization/mutex.h"
#include "client/fair_share.h"
#include "common/clock.h"
#include "common/interruption.h"

namespace appendfs {

// Limits the bytes that all files of a client have queued, and keeps a part of them for quiet logs
// (client/fair_share.h). Thread-safe. While there is free space, it takes no lock.
class QueueBudget {
 public:
  // The bytes that the caller's log has reserved. The caller lowers them before Release.
  using Held = std::atomic<uint64_t>;
  static inline const Held kNothingHeld{0};

  explicit QueueBudget(uint64_t limit) : limit_(limit) {}
  virtual ~QueueBudget() = default;

  // Reserves `bytes`, waiting up to `wait` for space. Returns false on timeout or interruption. An
  // empty queue admits one record of any size.
  bool Acquire(uint64_t bytes, Duration wait, const Held& held = kNothingHeld) {
    return TryAcquire(bytes, held) ||
           AwaitUntil([&] { return TryAcquire(bytes, held); }, bytes, wait, held);
  }

  // Reserves `bytes` even beyond the limit, for a caller that found space which others may have
  // taken since.
  void Take(uint64_t bytes) { used_.fetch_add(bytes); }

  // Like Acquire, but reserves nothing. Virtual so that a test can wait on a fake clock.
  virtual bool AwaitSpace(uint64_t bytes, Duration wait, const Held& held) {
    auto has_space = [&] { return HasSpace(used_.load(), held, bytes); };
    return has_space() || AwaitUntil(has_space, bytes, wait, held);
  }

  void Release(uint64_t bytes) {
    used_.fetch_sub(bytes);
    if (waiting_.load() == 0) return;
    absl::MutexLock wake(&mutex_);  // unlocking makes the waiters re-evaluate their conditions
  }

  uint64_t used() const { return used_.load(std::memory_order_relaxed); }

 private:
  // Calls `done` whenever there is space, until it returns true. If another thread takes the space
  // first, the wait continues.
  template <class Done>
  bool AwaitUntil(const Done& done, uint64_t bytes, Duration wait, const Held& held) {
    const SystemClock clock;
    const Duration deadline = clock.Monotonic() + wait;
    absl::MutexLock lock(&mutex_);
    waiting_.fetch_add(1);
    // The condition must have no side effects, because other threads may evaluate it repeatedly.
    auto has_space = [&] { return HasSpace(used_.load(), held, bytes); };
    bool is_done = false;
    while (!(is_done = done()) && InterruptionStatus().ok()) {
      const Duration left = deadline - clock.Monotonic();
      if (left <= Duration::zero()) break;
      AwaitUnlessInterrupted(mutex_, absl::Condition(&has_space), left);
    }
    waiting_.fetch_sub(1);
    return is_done;
  }

  bool HasSpace(uint64_t used, uint64_t held, uint64_t bytes) const {
    return used == 0 || FitsShare(limit_, used, held, bytes);
  }
  bool TryAcquire(uint64_t bytes, uint64_t held) {
    uint64_t used = used_.load(std::memory_order_relaxed);
    while (HasSpace(used, held, bytes))
      if (used_.compare_exchange_weak(used, used + bytes)) return true;
    return false;
  }

  const uint64_t limit_;
  std::atomic<uint64_t> used_{0};
  std::atomic<int> waiting_{0};
  absl::Mutex mutex_;
};

}  // namespace appendfs
