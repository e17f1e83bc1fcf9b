#include "master/expiry/expiry_job.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

namespace appendfs {
namespace {

constexpr Duration kExpiryPoll = std::chrono::milliseconds(500);
// The job rests this many times as long as it has worked.
constexpr int kRestFactor = 10;
// The next scan of a rule starts after this many times the work of the last, within the bounds.
constexpr int kScanIntervalFactor = 100;
constexpr Duration kMinScanInterval = std::chrono::seconds(1);
constexpr Duration kMaxScanInterval = std::chrono::minutes(10);
// Other metadata operations wait while one operation is applied.
constexpr size_t kFilesPerOperation = 25;

// Removes the current logs from `due`, and returns the operations that rotate them.
std::vector<v1::RotateOp> TakeRotations(std::vector<ExpiryCandidate>& due) {
  std::vector<v1::RotateOp> rotations;
  for (const ExpiryCandidate& file : due) {
    if (file.rotation_rule_id == 0) continue;
    v1::RotateOp& op = rotations.emplace_back();
    op.set_parent(file.parent.value());
    op.set_name(file.name);
    op.set_inode(file.inode.value());
    op.set_rule_id(file.rotation_rule_id);
  }
  std::erase_if(due, [](const ExpiryCandidate& file) { return file.rotation_rule_id != 0; });
  return rotations;
}

}  // namespace

ExpiryJob::ExpiryJob(const Clock& clock, Environment environment)
    : clock_(clock), environment_(std::move(environment)) {}

absl::StatusOr<ExpiryJob::Action> ExpiryJob::Step() {
  if (!pass_) return StartPass();
  if (!environment_.may_remove()) {
    pass_.reset();
    return Action{.wait = kExpiryPoll};
  }
  if (!pass_->scan) return pass_->rotations.empty() ? ContinueRemoval() : ContinueRotations();
  absl::StatusOr<Action> action = ContinueScan();
  if (!action.ok()) pass_.reset();
  return action;
}

absl::StatusOr<ExpiryJob::Action> ExpiryJob::StartPass() {
  const std::shared_ptr<const KeyValueReader> tables = environment_.snapshot();
  APPENDFS_ASSIGN_OR_RETURN(const bool in_use, MayHaveExpiryRules(*tables));
  if (!in_use) return Action{.wait = kExpiryPoll};
  const Duration now = clock_.Monotonic();
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<DirectoryExpiry> all,
                            AllRules<v1::ExpiryRule>(*tables));
  if (all.empty()) {  // the last rule was removed with its directory
    Action action{.op = v1::MetaOp()};
    action.op->mutable_set_expiry();
    return action;
  }
  std::map<uint64_t, Rule> rules;
  const DirectoryExpiry* first = nullptr;
  for (const DirectoryExpiry& one : all) {
    APPENDFS_ASSIGN_OR_RETURN(const bool paused, IsRulePaused(*tables, one.rule));
    if (paused) continue;
    const uint64_t id = one.rule.id();
    const auto known = rules_.find(id);
    rules.emplace(id, known != rules_.end() ? known->second : Rule{ExpiryClock(clock_, one.rule)});
    if (!first || rules.at(id).next_scan < rules.at(first->rule.id()).next_scan) first = &one;
  }
  rules_ = std::move(rules);
  if (!first || rules_.at(first->rule.id()).next_scan > now || !environment_.may_remove())
    return Action{.wait = kExpiryPoll};

  std::erase_if(open_since_,
                [this](const auto& file) { return !environment_.is_open_to_append(file.first); });
  Rule& rule = rules_.at(first->rule.id());
  rule.next_scan = now + kMinScanInterval;  // a scan that fails must not starve the other rules
  const uint64_t time_ns = rule.clock.Now();
  pass_ = Pass{
      .rule = *first,
      .time_ns = time_ns,
      .scan = std::make_unique<ExpiryScan>(
          tables, *first,
          ExpiryScan::Options{.time_ns = time_ns,
                              .is_open = environment_.is_open,
                              .is_open_to_append = environment_.is_open_to_append,
                              .is_kept_open = [this](InodeId inode) { return IsKeptOpen(inode); },
                              .must_wait = [this](InodeId inode) { return MustWait(inode); },
                              .max_candidates = environment_.max_candidates}),
      .must_save_time =
          time_ns >= first->rule.time_ns() + ExpiryClock::SaveIntervalNs(first->rule)};
  return Action{.wait = (clock_.Monotonic() - now) * kRestFactor};
}

bool ExpiryJob::IsKeptOpen(InodeId inode) const {
  const auto found = open_since_.find(inode);
  return found != open_since_.end() && clock_.Monotonic() - found->second >= kWaitForReaders &&
         environment_.is_open_to_append(inode);
}

bool ExpiryJob::MustWait(InodeId inode) {
  if (!environment_.is_open_to_append(inode)) return false;
  open_since_.try_emplace(inode, clock_.Monotonic());
  return true;
}

absl::StatusOr<ExpiryJob::Action> ExpiryJob::ContinueScan() {
  const Duration began = clock_.Monotonic();
  APPENDFS_ASSIGN_OR_RETURN(const bool is_complete, pass_->scan->Step());
  Action action;
  if (is_complete) {
    APPENDFS_ASSIGN_OR_RETURN(pass_->plan, pass_->scan->Finish());
    pass_->scan.reset();
    pass_->rotations = TakeRotations(pass_->plan.due);
    const ExpiryPlan& plan = pass_->plan;
    const v1::ExpiryRule& rule = pass_->rule.rule;
    action.report = Report{
        .directory = pass_->rule.directory,
        .rule_id = rule.id(),
        .left = plan.left,
        .open = plan.open,
        .retained = plan.retained,
        .not_uploaded = plan.not_uploaded,
        .not_rotated = plan.due.empty() ? plan.not_rotated : ExpiryPlan::Total(),
        .is_blocked = plan.is_blocked,
        .clock_lag = rule.after_seconds() == 0 ? Duration() : rules_.at(rule.id()).clock.lag()};
  }
  const Duration work = clock_.Monotonic() - began;
  pass_->scan_work += work;
  action.wait = work * kRestFactor;
  return action;
}

ExpiryJob::Action ExpiryJob::ContinueRotations() {
  std::vector<v1::RotateOp>& left = pass_->rotations;
  Action action;
  for (; !left.empty() && action.rotations.size() < kFilesPerOperation; left.pop_back())
    action.rotations.push_back(std::move(left.back()));
  if (!left.empty()) action.wait = kExpiryPoll;
  return action;
}

ExpiryJob::Action ExpiryJob::ContinueRemoval() {
  const ExpiryPlan& plan = pass_->plan;
  if (pass_->next == plan.due.size() && !pass_->must_save_time) {
    const bool has_more = pass_->has_removed && (plan.more_by_age || plan.more_by_size);
    rules_.at(pass_->rule.rule.id()).next_scan =
        clock_.Monotonic() + (has_more ? Duration()
                                       : std::clamp(pass_->scan_work * kScanIntervalFactor,
                                                    kMinScanInterval, kMaxScanInterval));
    pass_.reset();
    return {};
  }
  pass_->must_save_time = false;
  Action action{.op = v1::MetaOp()};
  action.op->set_now_ns(clock_.WallNanos());
  v1::ExpireOp& expire = *action.op->mutable_expire();
  expire.set_directory(pass_->rule.directory.value());
  expire.set_rule_id(pass_->rule.rule.id());
  expire.set_time_ns(pass_->time_ns);
  const size_t end = std::min(plan.due.size(), pass_->next + kFilesPerOperation);
  for (size_t i = pass_->next; i < end; ++i) {
    v1::ExpireOp::File& file = *expire.add_files();
    file.set_parent(plan.due[i].parent.value());
    file.set_name(plan.due[i].name);
    file.set_inode(plan.due[i].inode.value());
    file.set_bytes(plan.due[i].bytes);
    file.set_by_size(plan.due[i].by_size);
  }
  proposed_at_ = clock_.Monotonic();
  return action;
}

Duration ExpiryJob::OnResult(const v1::MetaResult& result) {
  if (result.has_error()) pass_.reset();
  if (!pass_) return kExpiryPoll;
  for (const uint32_t index : result.expired().removed()) {
    const ExpiryCandidate& file = pass_->plan.due[pass_->next + index];
    if (file.by_size) {
      removed_.set_files_by_size(removed_.files_by_size() + 1);
      removed_.set_bytes_by_size(removed_.bytes_by_size() + file.bytes);
    } else {
      removed_.set_files_by_age(removed_.files_by_age() + 1);
      removed_.set_bytes_by_age(removed_.bytes_by_age() + file.bytes);
    }
    pass_->has_removed = true;
  }
  pass_->next += result.expired().examined();
  // The bound keeps one slow sync from stalling the job.
  return std::min((clock_.Monotonic() - proposed_at_) * kRestFactor, kExpiryPoll);
}

}  // namespace appendfs
