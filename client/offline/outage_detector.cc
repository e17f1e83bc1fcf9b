#include "client/offline/outage_detector.h"

#include <glog/logging.h>

#include "common/interruption.h"

namespace appendfs {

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
  LOG_IF(WARNING, !is_offline_.exchange(true))
      << "the master is not responding: lookups now use the names that this host remembers";
}

}  // namespace appendfs
