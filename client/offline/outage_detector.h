#pragma once

#include <atomic>
#include <list>
#include <memory>
#include <optional>

#include "absl/functional/function_ref.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/interruption.h"
#include "common/status.h"

namespace appendfs {

// Cuts short the requests that have a local fallback, and remembers that the master did not
// respond, so that later requests need not wait at all. Thread-safe.
class OutageDetector {
 public:
  // A call that began with a guessed answer has reached the mount within this time.
  static constexpr Duration kGuessLifetime = std::chrono::minutes(1);

  OutageDetector(const Clock& clock, Duration limit, bool is_offline,
                 std::unique_ptr<Executor> timers = MakeThreadExecutor("afs-outage"));

  bool is_offline() const;
  // Returns for how long the master has not responded, or zero.
  Duration OutageAge() const;
  void OnMasterResponded();
  // Between these two calls there is an outage even if the master responds, and its errors count as
  // no answer.
  void Hold();
  void Release() { is_held_ = false; }
  bool is_held() const { return is_held_; }
  // Waits until there is no outage. Errors: TIMED_OUT, INTERRUPTED.
  absl::Status AwaitOnline(Duration timeout);

  // Records that a guess was given or has held until now. An outage counts as a guess.
  void OnGuess() { guesses_until_ = clock_.Monotonic() + kGuessLifetime; }
  bool HasGuessedLately() const {
    return is_offline() || clock_.Monotonic() < guesses_until_.load();
  }

  // Runs `request` for a limited time. Returns nullopt if it has found the cluster unavailable; a
  // mutation may then still take effect.
  template <class Request>
  auto Try(Request request) {
    std::optional<decltype(request())> result;
    if (!IsAnswered([&] { return result.emplace(request()).status(); })) result.reset();
    return result;
  }
  // Like Try, for a request that needs only the master. Its failure begins an outage, during which
  // this returns nullopt immediately.
  template <class Request>
  auto TryMaster(Request request) -> decltype(Try(request)) {
    if (is_offline()) return std::nullopt;
    auto result = Try(request);
    if (!result) BeginOutage();
    return result;
  }

 private:
  struct RunningRequest {
    Duration deadline;
    std::shared_ptr<Interruption> interruption;
  };

  bool IsAnswered(absl::FunctionRef<absl::Status()> request);
  // All requests share one timer. A timer for each would wake the thread for every lookup, stat and
  // open, long after the request has ended.
  void StartTimer(Executor& thread, Duration delay) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void InterruptOverdue(Executor& thread);
  void BeginOutage();

  const Clock& clock_;
  const Duration limit_;
  std::atomic<Duration> guesses_until_{Duration::min()};
  std::atomic<bool> is_held_ = false;
  mutable absl::Mutex mutex_;
  std::optional<Duration> offline_since_ ABSL_GUARDED_BY(mutex_);
  std::list<RunningRequest> running_ ABSL_GUARDED_BY(mutex_);  // ordered by deadline
  bool has_timer_ ABSL_GUARDED_BY(mutex_) = false;
  const std::unique_ptr<Executor> timers_;  // last, because its thread uses the other members
};

}  // namespace appendfs
