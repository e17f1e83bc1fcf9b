#include "client/rpc/retry_error_selector.h"

#include <chrono>

#include "common/status.h"

namespace appendfs {
namespace {

// The timeout of a shorter attempt, such as the last one before a deadline, says little about the
// cause. It does not replace an earlier error.
constexpr Duration kMinConclusiveAttempt = std::chrono::seconds(1);

}  // namespace

void RetryErrorSelector::Add(const Attempt& attempt) {
  const bool timed_out = HasReason(attempt.error, v1::TIMED_OUT);
  if (timed_out && attempt.timeout < kMinConclusiveAttempt && !last_error_.ok()) return;
  // Without a quorum some masters do not respond, and the others report the cause.
  if (!timed_out || !HasReason(last_error_, v1::NOT_LEADER)) last_error_ = attempt.error;

  // A leader whose lease has lapsed may renew it in a moment. A deposed one refuses connections.
  if (attempt.reached_leader && HasReason(attempt.error, v1::NOT_LEADER)) return;
  if (attempt.reached_leader && HasReason(attempt.error, v1::NOT_READY)) {
    refusal_ = attempt.error;
    refused_by_ = attempt.address;
  } else if (attempt.reached_leader || attempt.address == refused_by_) {
    refusal_ = absl::OkStatus();
  }
}

}  // namespace appendfs
