#include "master/rotation/rotation_job.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

namespace appendfs {
namespace {

constexpr Duration kRotationPoll = std::chrono::milliseconds(500);
// A scan rests this many times as long as it has worked.
constexpr int kScanRestFactor = 4;
// The next scan of a rule starts after this many times the work of the last, within the bounds, or
// with the next period.
constexpr int kRescanFactor = 100;
constexpr Duration kMinRescan = std::chrono::seconds(1);
constexpr Duration kMaxRescan = std::chrono::minutes(1);
// All logs are due at midnight. At this rate 10,000 take 80 seconds, and other appends hardly
// notice. The rotations of a batch share their log writes and commands.
constexpr size_t kRotationsPerBatch = 16;
constexpr Duration kBatchInterval = std::chrono::milliseconds(125);

}  // namespace

absl::StatusOr<RotationJob::Action> RotationJob::Step() {
  if (!pass_) return StartPass();
  if (!environment_.may_rotate()) {
    pass_.reset();
    return Action{.wait = kRotationPoll};
  }
  if (!pass_->scan) return ContinueRotations();
  absl::StatusOr<Action> action = ContinueScan();
  if (!action.ok()) pass_.reset();
  return action;
}

absl::StatusOr<RotationJob::Action> RotationJob::StartPass() {
  const Duration now = clock_.Monotonic();
  const std::shared_ptr<const KeyValueReader> tables = environment_.snapshot();
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<DirectoryRotation> all,
                            AllRules<v1::RotationRule>(*tables));
  std::map<uint64_t, Rule> rules;
  const DirectoryRotation* first = nullptr;
  for (const DirectoryRotation& one : all) {
    APPENDFS_ASSIGN_OR_RETURN(const bool paused, IsRulePaused(*tables, one.rule));
    if (paused) continue;
    const Rule& rule = rules[one.rule.id()] = std::move(rules_[one.rule.id()]);
    if (!first || rule.next_scan < rules.at(first->rule.id()).next_scan) first = &one;
  }
  rules_ = std::move(rules);
  if (!first || !environment_.may_rotate()) return Action{.wait = kRotationPoll};
  Rule& rule = rules_.at(first->rule.id());
  if (rule.next_scan > now) return Action{.wait = std::min(rule.next_scan - now, kRotationPoll)};

  rule.next_scan = now + kMinRescan;  // a scan that fails must not starve the other rules
  RotationScan::Options options = environment_.scan_options();
  options.watched_sizes = std::move(rule.watched_sizes);
  pass_ = Pass{.rule = *first};
  if (const uint64_t every = first->rule.every_seconds(); every != 0)
    pass_->next_period = clock_.Monotonic() + std::chrono::seconds(every) -
                         Duration(options.time_ns - PeriodStartNs(every, options.time_ns));
  pass_->scan = std::make_unique<RotationScan>(tables, *first, std::move(options));
  return Action{.wait = (clock_.Monotonic() - now) * kScanRestFactor};
}

absl::StatusOr<RotationJob::Action> RotationJob::ContinueScan() {
  const Duration began = clock_.Monotonic();
  APPENDFS_ASSIGN_OR_RETURN(const bool is_complete, pass_->scan->Step());
  // A step that has waited for a chunkserver has not worked for that long.
  const Duration work = std::min<Duration>(clock_.Monotonic() - began, kBatchInterval);
  pass_->scan_work += work;
  if (!is_complete) return Action{.wait = work * kScanRestFactor};
  RotationPlan plan = pass_->scan->Finish();
  pass_->scan.reset();
  pass_->due = std::move(plan.due);
  rules_.at(pass_->rule.rule.id()).watched_sizes = std::move(plan.watched_sizes);
  return Action{.report = Report{pass_->rule.directory, pass_->rule.rule.id(), plan.logs,
                                 std::move(plan.blocked)}};
}

RotationJob::Action RotationJob::ContinueRotations() {
  const Duration now = clock_.Monotonic();
  std::vector<v1::RotateOp>& due = pass_->due;
  if (due.empty()) {
    rules_.at(pass_->rule.rule.id()).next_scan =
        std::min(pass_->next_period,
                 now + std::clamp(pass_->scan_work * kRescanFactor, kMinRescan, kMaxRescan));
    pass_.reset();
    return {};
  }
  if (now < next_rotations_) return {.wait = next_rotations_ - now};
  const auto count = static_cast<int>(std::min(due.size(), kRotationsPerBatch));
  next_rotations_ = now + kBatchInterval * count / static_cast<int>(kRotationsPerBatch);
  Action action;
  action.rotations.assign(std::make_move_iterator(due.end() - count),
                          std::make_move_iterator(due.end()));
  due.erase(due.end() - count, due.end());
  return action;
}

}  // namespace appendfs
