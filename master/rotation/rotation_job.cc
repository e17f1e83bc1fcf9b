#include "master/rotation/rotation_job.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "master/state/expiry_rules.h"

namespace appendfs {
namespace {

// All logs are due at midnight. At this rate 10,000 take 80 seconds, and other appends hardly
// notice. The rotations of a batch share their log writes and commands.
constexpr size_t kRotationsPerBatch = 16;
constexpr Duration kBatchInterval = std::chrono::milliseconds(125);

}  // namespace

class RotationJob::Task final : public RuleTask {
 public:
  Task(RotationJob& job, DirectoryRotation rule, v1::ExpiryRule size_limit = {})
      : job_(job), rule_(std::move(rule)), size_limit_(std::move(size_limit)) {}

  // A log grows without the master, so only a scan can rule out that it is too large.
  Excess excess() const override {
    return rule_.rule.above_bytes() == 0 ? Excess::kNone : Excess::kLikely;
  }
  Duration deadline() const override { return next_period_; }

  absl::Status BeginPass(std::shared_ptr<const KeyValueReader> tables,
                         const v1::QuotaRecord&) override {
    next_period_ = Duration::max();
    APPENDFS_ASSIGN_OR_RETURN(const bool is_paused, IsRulePaused(*tables, rule_.rule));
    if (is_paused) return absl::OkStatus();
    RotationScan::Options options = job_.environment_.scan_options();
    options.size_limit = size_limit_;
    options.watched_sizes = watched_sizes_;  // copied, because the pass may be dropped
    if (const uint64_t every = rule_.rule.every_seconds(); every != 0)
      next_period_ = job_.source_.clock.Monotonic() + std::chrono::seconds(every) -
                     Duration(options.time_ns - PeriodStartNs(every, options.time_ns));
    scan_ = std::make_unique<RotationScan>(std::move(tables), rule_, std::move(options));
    return absl::OkStatus();
  }
  bool has_pass() const override { return scan_ || !due_.empty(); }
  void DropPass() override {
    scan_.reset();
    due_ = std::vector<v1::RotateOp>();
  }

  absl::StatusOr<JobStep> Step() override {
    if (!scan_) return NextRotations();
    APPENDFS_ASSIGN_OR_RETURN(const bool is_complete, scan_->Step());
    if (!is_complete) return JobStep();
    RotationPlan plan = std::exchange(scan_, nullptr)->Finish();
    due_ = std::move(plan.due);
    watched_sizes_ = std::move(plan.watched_sizes);
    job_.environment_.on_report(
        {rule_.directory, rule_.rule.id(), plan.logs, std::move(plan.blocked)});
    return JobStep();
  }

 private:
  // The wait follows the batch, so that the lanes share the rate and none can starve another.
  JobStep NextRotations() {
    const Duration now = job_.source_.clock.Monotonic();
    Duration& next = job_.next_rotations_;
    JobStep step;
    for (; !due_.empty() && step.rotations.size() < kRotationsPerBatch; due_.pop_back()) {
      step.rotations.push_back(std::move(due_.back()));
      next = std::max(next, now) + kBatchInterval / static_cast<int>(kRotationsPerBatch);
    }
    step.wait = next - now;
    return step;
  }

  RotationJob& job_;
  const DirectoryRotation rule_;
  const v1::ExpiryRule size_limit_;
  absl::flat_hash_map<InodeId, uint64_t> watched_sizes_;
  Duration next_period_ = Duration::max();  // when the period in which the last scan began ends
  std::unique_ptr<RotationScan> scan_;      // null once it is complete
  std::vector<v1::RotateOp> due_;
};

RotationJob::RotationJob(Source source, Environment environment)
    : RuleScheduler(std::move(source), {.rest_factor = 4, .max_interval = std::chrono::minutes(1)}),
      environment_(std::move(environment)) {}

uint64_t RotationJob::RuleId(const v1::QuotaRecord& policy) const {
  if (!environment_.is_for_size_limits) return policy.rotation().id();
  return OwnLimit(policy.expiry(), ExpiryLimit::kSize) == 0 ? 0 : policy.expiry().id();
}

std::unique_ptr<RuleTask> RotationJob::MakeTask(const v1::QuotaRecord& policy) {
  const InodeId directory(policy.directory());
  if (!environment_.is_for_size_limits)
    return std::make_unique<Task>(*this, DirectoryRotation{directory, policy.rotation()});
  v1::RotationRule rule;
  rule.set_above_bytes(MaxOpenFileBytes(policy.expiry()));
  rule.set_restored_ns(policy.expiry().restored_ns());
  rule.add_match("*");
  rule.add_match(".*");
  return std::make_unique<Task>(*this, DirectoryRotation{directory, rule}, policy.expiry());
}

}  // namespace appendfs
