#include "client/offline/outage_detector.h"
#include "client/signal_error.h"

#include <glog/logging.h>

#include <utility>
#include <vector>

namespace appendfs {

OutageDetector::OutageDetector(const Clock& clock, Duration limit, bool is_offline,
                               std::unique_ptr<Executor> timers)
    : clock_(clock), limit_(limit), timers_(std::move(timers)) {
  if (is_offline) offline_since_ = clock.Monotonic() - limit;
}

bool OutageDetector::is_offline() const {
  absl::MutexLock lock(&mutex_);
  return offline_since_.has_value();
}

Duration OutageDetector::OutageAge() const {
  absl::MutexLock lock(&mutex_);
  return offline_since_ ? clock_.Monotonic() - *offline_since_ : Duration::zero();
}

void OutageDetector::OnMasterResponded() {
  OnGuess();
  absl::MutexLock lock(&mutex_);
  if (!is_held_) offline_since_.reset();
}

void OutageDetector::Hold() {
  is_held_ = true;
  BeginOutage();
}

absl::Status OutageDetector::AwaitOnline(Duration timeout) {
  auto is_online = [this]() ABSL_SHARED_LOCKS_REQUIRED(mutex_) { return !offline_since_; };
  absl::MutexLock lock(&mutex_);
  const bool has_ended = AwaitUnlessInterrupted(mutex_, absl::Condition(&is_online), timeout);
  APPENDFS_RETURN_IF_ERROR(InterruptionStatus());
  return has_ended ? absl::OkStatus() : MakeError(v1::TIMED_OUT, "the master is not responding");
}

bool OutageDetector::IsAnswered(absl::FunctionRef<absl::Status()> request) {
  const auto limited = std::make_shared<Interruption>();
  Interruption* const caller = Interruption::OfThisThread();
  const OnInterruption forward([limited, caller] {
    if (caller->status() != SignalError()) limited->Fire(caller->status());
  });
  std::list<RunningRequest>::iterator running;
  {
    absl::MutexLock lock(&mutex_);
    running = running_.insert(running_.end(), {clock_.Monotonic() + limit_, limited});
    if (!has_timer_) StartTimer(*timers_, limit_);
  }
  absl::Status status;
  {
    const InterruptionScope scope(limited.get());
    status = request();
  }
  {
    absl::MutexLock lock(&mutex_);
    running_.erase(running);
  }
  // A caller that has given up gets that error.
  if (const absl::Status why = InterruptionStatus(); !why.ok() && why != SignalError()) return true;
  if (is_held_) return status.ok();
  return !IsTransient(status) && !HasReason(status, v1::INTERRUPTED) &&
         !HasReason(status, v1::IN_DOUBT) && !HasReason(status, v1::SESSION_EXPIRED);
}

// Takes the executor as an argument, because the last run may overlap the destruction of `timers_`.
void OutageDetector::StartTimer(Executor& thread, Duration delay) {
  has_timer_ = true;
  thread.PostAfter(delay, [this, &thread] { InterruptOverdue(thread); });
}

void OutageDetector::InterruptOverdue(Executor& thread) {
  std::vector<std::shared_ptr<Interruption>> overdue;
  {
    absl::MutexLock lock(&mutex_);
    has_timer_ = false;
    const Duration now = clock_.Monotonic();
    auto next = running_.begin();
    for (; next != running_.end() && next->deadline <= now; ++next)
      overdue.push_back(next->interruption);
    if (next != running_.end()) StartTimer(thread, next->deadline - now);
  }
  for (const std::shared_ptr<Interruption>& interruption : overdue)
    interruption->Fire(MakeError(v1::INTERRUPTED, "the cluster did not respond in time"));
}

void OutageDetector::BeginOutage() {
  {
    absl::MutexLock lock(&mutex_);
    if (offline_since_) return;
    offline_since_ = clock_.Monotonic() - limit_;
  }
  LOG(WARNING)
      << "the master is not responding: lookups now use the names that this host remembers";
}

}  // namespace appendfs
