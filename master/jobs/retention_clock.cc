#include "master/jobs/retention_clock.h"

#include <algorithm>
#include <chrono>
#include <functional>

#include "master/state/retention.h"

namespace appendfs {
namespace {

constexpr Duration kClockPollInterval = std::chrono::seconds(1);

}  // namespace

void RetentionClock::OnPolicy(uint64_t quota, const v1::QuotaRecord& policy) {
  periods_.erase(quota);
  for (const uint64_t seconds : {policy.keep_seconds(), policy.seal_after_seconds()})
    if (seconds != 0) periods_.emplace(quota, seconds);
}

absl::StatusOr<JobStep> RetentionClock::Step() {
  APPENDFS_RETURN_IF_ERROR(
      policies_.Poll(*log_.Snapshot(), std::bind_front(&RetentionClock::OnPolicy, this)));
  const Duration now = clock_.Monotonic();
  if (periods_.empty()) {
    passed_until_ = now;
    return JobStep{.wait = kClockPollInterval};
  }
  uint64_t step_ms = UINT64_MAX;
  for (const auto& [quota, seconds] : periods_)
    step_ms = std::min(step_ms, MaxClockStepMs(seconds));
  const Duration left = passed_until_ + std::chrono::milliseconds(step_ms) - now;
  if (left > Duration()) return JobStep{.wait = std::min(left, kClockPollInterval)};
  // Advance by one step at most, however late this tick is. Files that became idle since the last
  // tick recorded the clock value from the start of the step, so a larger jump would expire them
  // early.
  passed_until_ = now;
  JobStep step;
  step.op.emplace().mutable_pass_time()->set_passed_ms(step_ms);
  return step;
}

}  // namespace appendfs
