#include "master/jobs/retention_clock.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "master/state/directory_policy.h"
#include "master/state/retention.h"
#include "proto/meta_log.pb.h"

namespace appendfs {
namespace {

using std::chrono::milliseconds;

constexpr Duration kClockPollInterval = std::chrono::seconds(1);

// Returns the step size that is small enough for all retention and auto-seal periods, or nullopt if
// none is set.
absl::StatusOr<std::optional<Duration>> StepOf(const KeyValueReader& tables) {
  std::optional<Duration> min_step;
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t time, RetentionTime(tables));
  if (time == 0) return min_step;  // retention was never used
  const auto add = [&min_step](uint64_t seconds) {
    if (seconds == 0) return;
    const Duration step = milliseconds(MaxClockStepMs(seconds));
    min_step = min_step ? std::min(*min_step, step) : step;
  };
  APPENDFS_RETURN_IF_ERROR(ForEachPolicy(tables, [&](uint64_t, const v1::QuotaRecord& rules) {
    add(rules.keep_seconds());
    add(rules.seal_after_seconds());
  }));
  return min_step;
}

}  // namespace

RetentionClock::RetentionClock(MetaLog& log, const Clock& clock, std::unique_ptr<Executor> executor)
    : log_(log), clock_(clock), passed_until_(clock.Monotonic()), executor_(std::move(executor)) {
  executor_->Post([this, &work = *executor_] { Tick(work); });
}

void RetentionClock::Tick(Executor& executor) {
  const auto again = [this, &executor] { Tick(executor); };
  const absl::StatusOr<std::optional<Duration>> step = StepOf(*log_.Snapshot());
  if (!step.ok()) LOG(ERROR) << "retention cannot be read: " << step.status().message();
  const Duration now = clock_.Monotonic();
  if (!step.ok() || !*step) {
    passed_until_ = now;
    return executor.PostAfter(kClockPollInterval, again);
  }
  const Duration passed = now - passed_until_;
  if (passed < **step)
    return executor.PostAfter(std::min(**step - passed, kClockPollInterval), again);
  // Advance by one step at most, however late this tick is. Files that became idle since the last
  // tick recorded the clock value from the start of the step, so a larger jump would expire them
  // early.
  v1::MetaOp op;
  op.set_now_ns(clock_.WallNanos());
  op.mutable_pass_time()->set_passed_ms(
      static_cast<uint64_t>(std::chrono::duration_cast<milliseconds>(**step).count()));
  passed_until_ = now;
  log_.Propose(std::move(op), [&executor, again](const absl::StatusOr<v1::MetaResult>& result) {
    if (!result.ok()) return;  // the metadata log has failed, which stops the master
    executor.PostAfter(Duration(0), again);
  });
}

}  // namespace appendfs
