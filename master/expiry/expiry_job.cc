#include "master/expiry/expiry_job.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>
#include <vector>

#include "master/expiry/expiry_clock.h"
#include "master/expiry/rule_scan.h"
#include "master/state/rule_patterns.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr Duration kExpiryRotationPause = std::chrono::milliseconds(500);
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

class ExpiryJob::Task final : public RuleTask {
 public:
  Task(ExpiryJob& job, const v1::ExpiryRule& rule) : job_(job), clock_(job.source_.clock, rule) {}

  void OnPolicy(const v1::QuotaRecord& policy) override {
    limit_ = std::max(policy.expiry().each_bytes(),
                      SizeLimitUnderQuota(policy.expiry().above_bytes(), policy.max_bytes()));
    OnUsage(policy.used_bytes());
  }
  void OnUsage(uint64_t bytes) override {
    grown_ += bytes - std::min(bytes, used_);
    used_ = bytes;
  }
  // The usage of a quota includes the trash and nested rules, so it is only an upper bound.
  Excess excess() const override {
    if (limit_ == 0 || used_ <= limit_) return Excess::kNone;
    return is_waiting_ || grown_ > limit_ - std::min(limit_, left_) ? Excess::kLikely
                                                                    : Excess::kPossible;
  }
  Duration deadline() const override { return has_more_ ? Duration() : Duration::max(); }

  absl::Status BeginPass(std::shared_ptr<const KeyValueReader> tables,
                         const v1::QuotaRecord& policy) override {
    has_more_ = false;
    const DirectoryExpiry rule{InodeId(policy.directory()), policy.expiry()};
    APPENDFS_ASSIGN_OR_RETURN(const bool is_paused, IsRulePaused(*tables, rule.rule));
    if (is_paused) return absl::OkStatus();
    APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord charged, GetDirectory(*tables, rule.directory));
    if (IsPattern(charged)) {
      APPENDFS_ASSIGN_OR_RETURN(charged,
                                GetDirectory(*tables, InodeId(charged.attributes().parent())));
    }
    APPENDFS_ASSIGN_OR_RETURN(const v1::QuotaRecord usage, OwnPolicyOf(*tables, charged));
    used_ = std::max(used_, usage.used_bytes());
    grown_ = used_ - usage.used_bytes();
    const uint64_t time_ns = clock_.Now();
    pass_ = Pass{
        .rule = rule,
        .time_ns = time_ns,
        .scan = std::make_unique<RuleScan>(std::move(tables), rule, job_.ScanOptions(time_ns)),
        .must_save_time = time_ns >= rule.rule.time_ns() + ExpiryClock::SaveIntervalNs(rule.rule)};
    return absl::OkStatus();
  }
  bool has_pass() const override { return pass_.has_value(); }
  void DropPass() override { pass_.reset(); }

  absl::StatusOr<JobStep> Step() override {
    if (pass_->scan) {
      const absl::StatusOr<bool> is_complete = pass_->scan->Step();
      if (is_complete.ok() && !*is_complete) return JobStep();
      if (!is_complete.ok()) {
        job_.environment_.on_report({.directory = pass_->rule.directory,
                                     .rule_id = pass_->rule.rule.id(),
                                     .failure = is_complete.status()});
        return is_complete.status();
      }
      FinishScan();
    }
    if (!pass_->rotations.empty()) return NextRotations();
    if (std::exchange(pass_->must_save_time, false) || pass_->next < pass_->plan.due.size())
      return NextRemoval();
    pass_.reset();
    return JobStep();
  }

  void OnResult(const v1::MetaResult& result) override {
    if (result.has_error()) return pass_.reset();
    const ExpiryPlan& plan = pass_->plan;
    for (const uint32_t index : result.expired().removed()) {
      if (pass_->next + index >= pass_->files) continue;
      job_.environment_.on_removed(plan.due[pass_->next + index]);
      has_more_ = plan.more_by_age || plan.more_by_size;
    }
    is_waiting_ |= std::cmp_less(result.expired().removed_size(), result.expired().examined());
    pass_->next += result.expired().examined();
  }

 private:
  struct Pass {
    DirectoryExpiry rule;
    uint64_t time_ns = 0;
    std::unique_ptr<RuleScan> scan;  // null once it is complete
    ExpiryPlan plan;
    std::vector<v1::RotateOp> rotations;  // the current logs, which are taken out of `plan.due`
    size_t next = 0;                      // index in `plan.due`
    size_t files = 0;                     // the entries of `plan.due` after these are directories
    bool must_save_time = false;
  };

  void FinishScan() {
    ExpiryPlan& plan = pass_->plan = pass_->scan->Finish();
    left_ = pass_->scan->most_left();
    pass_->scan.reset();
    pass_->rotations = TakeRotations(plan.due);
    is_waiting_ = std::cmp_less(std::ranges::count(plan.due, true, &ExpiryCandidate::by_size),
                                plan.by_size.files);
    const v1::ExpiryRule& rule = pass_->rule.rule;
    job_.environment_.on_report(
        {.directory = pass_->rule.directory,
         .rule_id = rule.id(),
         .left = plan.left,
         .open = plan.open,
         .retained = plan.retained,
         .not_uploaded = plan.not_uploaded,
         .growing = std::move(plan.growing),
         .not_rotated = plan.due.empty() ? plan.not_rotated : ExpiryPlan::Total(),
         .is_blocked = plan.is_blocked,
         .full = std::move(plan.full),
         .clock_lag = rule.after_seconds() == 0 ? Duration() : clock_.lag()});
    pass_->files = plan.due.size();
    for (EmptyDirectory& one : plan.emptied)
      plan.due.push_back({.parent = one.parent, .inode = one.inode, .name = std::move(one.name)});
  }

  JobStep NextRotations() {
    std::vector<v1::RotateOp>& left = pass_->rotations;
    JobStep step;
    for (; !left.empty() && step.rotations.size() < kFilesPerOperation; left.pop_back())
      step.rotations.push_back(std::move(left.back()));
    if (!left.empty()) step.wait = kExpiryRotationPause;
    return step;
  }

  JobStep NextRemoval() const {
    const std::vector<ExpiryCandidate>& due = pass_->plan.due;
    JobStep step;
    v1::ExpireOp& expire = *step.op.emplace().mutable_expire();
    expire.set_directory(pass_->rule.directory.value());
    expire.set_rule_id(pass_->rule.rule.id());
    expire.set_time_ns(pass_->time_ns);
    for (size_t i = pass_->next; i < std::min(due.size(), pass_->next + kFilesPerOperation); ++i) {
      v1::ExpireOp::File& file = *expire.add_files();
      file.set_parent(due[i].parent.value());
      file.set_name(due[i].name);
      file.set_inode(due[i].inode.value());
      file.set_bytes(due[i].bytes);
      file.set_by_size(due[i].by_size);
    }
    return step;
  }

  ExpiryJob& job_;
  ExpiryClock clock_;
  uint64_t limit_ = 0, used_ = 0;  // bytes, from the latest policy
  uint64_t left_ = 0, grown_ = 0;  // the bytes that the last scan kept, and those added since
  bool is_waiting_ = false;        // the last pass could not remove a file that it had chosen
  bool has_more_ = false;          // more files were due than the last scan could hold
  std::optional<Pass> pass_;
};

ExpiryJob::ExpiryJob(Source source, Environment environment)
    : RuleScheduler(std::move(source),
                    {.rest_factor = 10, .max_interval = std::chrono::minutes(10)}),
      environment_(std::move(environment)) {}

std::unique_ptr<RuleTask> ExpiryJob::MakeTask(const v1::QuotaRecord& policy) {
  return std::make_unique<Task>(*this, policy.expiry());
}

absl::StatusOr<JobStep> ExpiryJob::Step() {
  APPENDFS_ASSIGN_OR_RETURN(JobStep step, RuleScheduler::Step());
  if (step.wait != Duration()) environment_.on_idle();
  if (has_rules()) return step;
  // If the last rule was removed with its directory, the metadata still has the format for rules.
  APPENDFS_ASSIGN_OR_RETURN(const bool has_format, MayHaveExpiryRules(*source_.snapshot()));
  if (has_format) step.op.emplace().mutable_set_expiry();
  return step;
}

ExpiryScan::Options ExpiryJob::ScanOptions(uint64_t time_ns) const {
  const OpenInodes& open = environment_.open_inodes;
  return {.time_ns = time_ns,
          .is_open = [&open](InodeId inode) { return open.IsOpen(inode); },
          .is_open_to_append = [&open](InodeId log) { return open.IsOpenToAppend(log); },
          .max_candidates = environment_.max_candidates};
}

}  // namespace appendfs
