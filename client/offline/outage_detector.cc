#include "client/offline/outage_detector.h"

#include <glog/logging.h>

#include "common/interruption.h"

namespace appendfs {

OutageDetector::OutageDetector(const Clock& clock, Duration limit, bool is_offline)
    : clock_(clock), limit_(limit), timers_(MakeThreadExecutor("afs-outage")) {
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
  offline_since_.reset();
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
  const OnInterruption forward([limited, caller] { limited->Fire(caller->status()); });
  timers_->PostAfter(limit_, [weak = std::weak_ptr(limited)] {
    if (const auto running = weak.lock())
      running->Fire(MakeError(v1::INTERRUPTED, "the cluster did not respond in time"));
  });
  absl::Status status;
  {
    const InterruptionScope scope(limited.get());
    status = request();
  }
  if (!InterruptionStatus().ok()) return true;  // the caller has given up, and gets that error
  return !IsTransient(status) && !HasReason(status, v1::INTERRUPTED) &&
         !HasReason(status, v1::IN_DOUBT) && !HasReason(status, v1::SESSION_EXPIRED);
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
