#include "master/jobs/rule_scheduler.h"

#include <glog/logging.h>

#include <algorithm>
#include <ranges>

#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr Duration kRulePoll = std::chrono::milliseconds(500);
constexpr Duration kFailedPassRetry = std::chrono::seconds(10);
// A rule's next pass starts after 100 times the work of its last. With many rules, all of them
// together have 50 passes a second.
constexpr int kPassIntervalFactor = 100;
constexpr Duration kPassIntervalPerRule = std::chrono::milliseconds(20);
constexpr Duration kMinPassInterval = std::chrono::seconds(1);
// A size limit must act within 10 s. These values achieve that for a scan of up to half a second.
constexpr Duration kSizeLimitInterval = std::chrono::seconds(3);
constexpr int kSizeLimitIntervalFactor = 15, kSizeLimitRestFactor = 2;
// A longer turn has waited for a sync, a chunkserver or a CPU, and has not worked for that long.
constexpr Duration kMaxTurnWork = std::chrono::milliseconds(50);

// The first class has the passes of up to 8 steps, and each further one those four times as long.
size_t LaneOf(uint64_t steps, bool is_for_size) {
  size_t length = 0;
  while (length + 1 < RuleScheduler::kLengthClasses && steps > uint64_t{8} << 2 * length) ++length;
  return 2 * length + (is_for_size ? 1 : 0);
}

}  // namespace

absl::StatusOr<JobStep> RuleScheduler::Step() {
  std::shared_ptr<const KeyValueReader> tables = source_.snapshot();
  APPENDFS_RETURN_IF_ERROR(
      source_.policies.Poll(*tables, std::bind_front(&RuleScheduler::OnPolicy, this)));
  const Duration now = source_.clock.Monotonic();
  Duration next = now + kRulePoll;
  for (size_t i = 0; i < kLanes; ++i) {
    turn_ = (turn_ + 1) % kLanes;
    Lane& lane = lanes_[turn_];
    if (!lane.active && lane.queue.empty()) continue;
    const Duration ready =
        std::max(lane.rests_until, lane.active ? now : lane.queue.begin()->first);
    if (ready <= now) return TakeTurn(lane, std::move(tables));
    next = std::min(next, ready);
  }
  return JobStep{.wait = next - now};
}

absl::Status RuleScheduler::Suspend() {
  for (const Lane& lane : lanes_)
    if (lane.active) Enqueue(*lane.active);
  // The tasks are made now, because the clock of an expiry rule must run meanwhile.
  return source_.policies.Poll(*source_.snapshot(),
                               std::bind_front(&RuleScheduler::OnPolicy, this));
}

void RuleScheduler::OnPolicy(uint64_t quota, const v1::QuotaRecord& policy) {
  if (!policy.patterns().empty()) {
    std::set<InodeId> patterns;
    for (const v1::RulePattern& pattern : policy.patterns()) patterns.emplace(pattern.inode());
    for (Rule& rule : rules_ | std::views::values) {
      if (!patterns.contains(rule.directory)) continue;
      const RuleTask::Excess before = rule.task->excess();
      rule.task->OnUsage(policy.used_bytes());
      if (!rule.task->has_pass() && rule.task->excess() > before) Enqueue(rule);
    }
  }
  const uint64_t id = RuleId(policy);
  if (const auto old = rules_.find(quota); old != rules_.end() && old->second.id != id) {
    if (id == 0) source_.on_lifted(old->second.directory);
    LeaveLane(old->second);
    rules_.erase(old);
  }
  if (id == 0) return;
  Rule& rule = rules_[quota];
  if (!rule.task)
    rule = {.quota = quota,
            .id = id,
            .directory = InodeId(policy.directory()),
            .task = MakeTask(policy)};
  const RuleTask::Excess before = rule.task->excess();
  rule.task->OnPolicy(policy);
  if (!rule.task->has_pass() && (rule.due == Duration() || rule.task->excess() > before))
    Enqueue(rule);
}

Duration RuleScheduler::IntervalOf(const Rule& rule) const {
  Duration by_count = kPassIntervalPerRule * static_cast<int64_t>(rules_.size());
  Duration by_work = rule.work * kPassIntervalFactor;
  const RuleTask::Excess excess = rule.task->excess();
  if (excess != RuleTask::Excess::kNone) by_count = std::min(by_count, kSizeLimitInterval);
  if (excess == RuleTask::Excess::kLikely)
    by_work = std::clamp(kSizeLimitInterval, rule.work * kSizeLimitIntervalFactor, by_work);
  return std::clamp(std::max(by_count, by_work), kMinPassInterval, pacing_.max_interval);
}

void RuleScheduler::LeaveLane(Rule& rule) {
  Lane& lane = lanes_[rule.lane];
  if (lane.active == &rule) lane.active = nullptr;
  lane.queue.erase({rule.due, rule.quota});
}

void RuleScheduler::Enqueue(Rule& rule, Duration not_before) {
  rule.task->DropPass();
  LeaveLane(rule);
  const Duration now = source_.clock.Monotonic(), deadline = rule.task->deadline();
  const Duration regular = rule.ended_at ? *rule.ended_at + IntervalOf(rule) : now;
  rule.due = std::max({std::min(regular, deadline), not_before, now});
  // All logs are due at the start of a period, and size limits must not queue behind them.
  const bool is_for_period = now < deadline && deadline <= regular;
  rule.lane = LaneOf(rule.steps, rule.task->excess() != RuleTask::Excess::kNone && !is_for_period);
  lanes_[rule.lane].queue.emplace(rule.due, rule.quota);
}

absl::Status RuleScheduler::BeginPass(Rule& rule, std::shared_ptr<const KeyValueReader> tables) {
  LeaveLane(rule);
  lanes_[rule.lane].active = &rule;
  rule.steps = 0;
  rule.work = {};
  rule.ended_at.reset();
  APPENDFS_ASSIGN_OR_RETURN(
      const auto policy,
      GetRecord<v1::QuotaRecord>(*tables, Table::kQuotas, layout::QuotaKey(rule.quota)));
  if (policy && RuleId(*policy) == rule.id) return rule.task->BeginPass(std::move(tables), *policy);
  Enqueue(rule, turn_began_ + kRulePoll);
  return absl::OkStatus();
}

JobStep RuleScheduler::TakeTurn(Lane& lane, std::shared_ptr<const KeyValueReader> tables) {
  turn_began_ = source_.clock.Monotonic();
  Rule& rule = lane.active ? *lane.active : rules_.at(lane.queue.begin()->second);
  const absl::Status begun = lane.active ? absl::OkStatus() : BeginPass(rule, std::move(tables));
  if (!lane.active) return {};
  absl::StatusOr<JobStep> step = JobStep();
  if (!begun.ok())
    step = begun;
  else if (rule.task->has_pass())
    step = rule.task->Step();
  if (!step.ok()) {  // damage in one tree must not stop the other rules
    LOG(ERROR) << "inode=" << rule.directory << " cannot be scanned: " << step.status().message();
    Enqueue(rule, turn_began_ + kFailedPassRetry);
    return {};
  }
  ++rule.steps;
  rule.work += std::min(source_.clock.Monotonic() - turn_began_, kMaxTurnWork);
  if (!step->op) EndTurn(rule, std::exchange(step->wait, {}));
  return *std::move(step);
}

void RuleScheduler::OnResult(const v1::MetaResult& result) {
  Rule* rule = lanes_[turn_].active;
  if (!rule) return;  // the operation was the derived job's own
  rule->task->OnResult(result);
  EndTurn(*rule, {});
}

void RuleScheduler::EndTurn(Rule& rule, Duration min_rest) {
  const Duration now = source_.clock.Monotonic();
  const bool is_for_size = rule.lane % 2 == 1;
  int sharing = 0;  // more lanes must not take more CPU time
  for (size_t i = rule.lane % 2; i < kLanes; i += 2) sharing += lanes_[i].active ? 1 : 0;
  const bool is_urgent = is_for_size || rule.task->excess() == RuleTask::Excess::kLikely;
  const Duration rest = std::min(now - turn_began_, kMaxTurnWork) * sharing *
                        (is_urgent ? kSizeLimitRestFactor : pacing_.rest_factor);
  lanes_[rule.lane].rests_until = now + std::max(rest, min_rest);
  if (!rule.task->has_pass()) {
    rule.ended_at = now;
    return Enqueue(rule);
  }
  const size_t longer = LaneOf(rule.steps, is_for_size);
  if (longer <= rule.lane) return;
  if (lanes_[longer].active) return Enqueue(rule);  // it starts again when that lane is free
  LeaveLane(rule);
  lanes_[longer].rests_until = lanes_[rule.lane].rests_until;
  lanes_[longer].active = &rule;
  rule.lane = longer;
}

}  // namespace appendfs
