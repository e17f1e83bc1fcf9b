#include "master/expiry/expiry_driver.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "common/escape.h"
#include "common/util/plural.h"
#include "common/util/units.h"
#include "master/base/problems.h"
#include "master/state/paths.h"
#include "master/state/reads.h"
#include "master/state/retention.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr Duration kExpiryRetry = std::chrono::seconds(10);
constexpr Duration kMaxClockLag = std::chrono::hours(24);
constexpr Duration kRemovalEventInterval = std::chrono::minutes(10);
constexpr int kMaxExpiryReasons = 5;

std::string DescribeTotal(const ExpiryPlan::Total& total) {
  return StrCat(Counted(total.files, "file"), " (", BytesToString(total.bytes), ")");
}

}  // namespace

ExpiryDriver::ExpiryDriver(Context context, std::unique_ptr<Executor> executor)
    : context_(std::move(context)),
      job_(context_.clock,
           {.snapshot = [this] { return context_.log.Snapshot(); },
            .is_open = [this](InodeId inode) { return context_.open_inodes.IsOpen(inode); },
            .is_open_to_append =
                [this](InodeId inode) { return context_.open_inodes.IsOpenToAppend(inode); },
            .may_remove =
                [this] { return context_.open_inodes.IsComplete() && context_.may_delete(); }}),
      executor_(std::move(executor)) {
  executor_->Post([this, &work = *executor_] { Tick(work); });
}

void ExpiryDriver::Tick(Executor& executor) {
  absl::StatusOr<ExpiryJob::Action> action = job_.Step();
  if (!action.ok()) LOG(ERROR) << "expiry cannot read the metadata: " << action.status().message();
  if (action.ok() && action->report) Publish(*action->report);
  if (action.ok() && !action->rotations.empty()) context_.rotate(action->rotations);
  if (action.ok() && action->op) return Propose(*std::move(action->op), executor);
  LogRemovals();
  executor.PostAfter(action.ok() ? action->wait : kExpiryRetry,
                     [this, &executor] { Tick(executor); });
}

void ExpiryDriver::Propose(v1::MetaOp op, Executor& executor) {
  auto done = [this, &executor, request = op.expire()](absl::StatusOr<v1::MetaResult> result) {
    if (!result.ok()) result.emplace().mutable_error()->set_reason(v1::NOT_LEADER);
    std::vector<InodeId> changed;
    for (const uint32_t index : result->expired().removed()) {
      const v1::ExpireOp::File& file = request.files(static_cast<int>(index));
      if (std::ranges::count(changed, InodeId(file.parent())) == 0)
        changed.emplace_back(file.parent());
      changed.emplace_back(file.inode());
    }
    std::vector<ChunkHandle> garbage;
    for (const uint64_t handle : result->garbage()) garbage.emplace_back(handle);
    if (!changed.empty()) context_.on_removed(changed, std::move(garbage));
    executor.Post([this, &executor, request, applied = *std::move(result)] {
      for (const uint32_t index : applied.expired().removed()) {
        const v1::ExpireOp::File& file = request.files(static_cast<int>(index));
        LOG(INFO) << "inode=" << file.inode() << " expired by " << (file.by_size() ? "size" : "age")
                  << ": '" << EscapeControls(file.name()) << "' in directory " << file.parent();
      }
      executor.PostAfter(job_.OnResult(applied), [this, &executor] { Tick(executor); });
      absl::MutexLock lock(&mutex_);
      removed_ = job_.removed();
    });
  };
  context_.log.Propose(std::move(op), std::move(done));
}

void ExpiryDriver::LogRemovals() {
  const v1::ExpiryStatus& now = job_.removed();
  const ExpiryPlan::Total by_age{now.files_by_age() - logged_.files_by_age(),
                                 now.bytes_by_age() - logged_.bytes_by_age()};
  const ExpiryPlan::Total by_size{now.files_by_size() - logged_.files_by_size(),
                                  now.bytes_by_size() - logged_.bytes_by_size()};
  if (by_age.files + by_size.files == 0) return;
  const Duration time = context_.clock.Monotonic();
  if (logged_at_ != Duration() && time - logged_at_ < kRemovalEventInterval) return;
  logged_ = now;
  logged_at_ = time;
  context_.events.Emit({"files-expired", ClusterEvent::Level::kInfo,
                        StrCat("expiry has removed ", DescribeTotal(by_age), " by age and ",
                               DescribeTotal(by_size), " by size")});
}

void ExpiryDriver::Publish(const ExpiryJob::Report& report) {
  ExpiryJob::Report before;
  {
    absl::MutexLock lock(&mutex_);
    before = std::exchange(reports_[report.directory], report);
  }
  const bool blocks = (report.is_blocked && !before.is_blocked) ||
                      (report.not_rotated.files > 0 && before.not_rotated.files == 0);
  const bool lags = report.clock_lag > kMaxClockLag && before.clock_lag <= kMaxClockLag;
  if (!blocks && !lags) return;
  const std::unique_ptr<KeyValueReader> tables = context_.log.Snapshot();
  const auto rule = NearestExpiryRule(*tables, report.directory);
  if (!rule.ok() || !*rule) return;
  const absl::StatusOr<v1::ExpiryInfo> info = Describe(*tables, **rule);
  if (!info.ok() || info->problem().empty()) return;
  context_.events.Emit({info->state() == v1::ExpiryInfo::BLOCKED ? "expiry-blocked" : "clock-leapt",
                        ClusterEvent::Level::kWarning, info->problem()});
}

absl::StatusOr<v1::ExpiryInfo> ExpiryDriver::Describe(const KeyValueReader& tables,
                                                      const DirectoryExpiry& rule) const {
  v1::ExpiryInfo info;
  APPENDFS_ASSIGN_OR_RETURN(const std::string path, PathOfDirectory(tables, rule.directory));
  info.set_path(path.empty() ? "/" : path);
  info.set_after_seconds(rule.rule.after_seconds());
  info.set_above_bytes(rule.rule.above_bytes());
  const auto set_problem = [&info](v1::ExpiryInfo::State state, const std::string& text) {
    info.set_state(state);
    info.set_problem(StrCat("expiry of ", EscapeControls(info.path()), text));
  };
  ExpiryJob::Report report;
  {
    absl::MutexLock lock(&mutex_);
    if (const auto found = reports_.find(rule.directory); found != reports_.end())
      report = found->second;
  }
  APPENDFS_ASSIGN_OR_RETURN(const bool paused, IsRulePaused(tables, rule.rule));
  if (paused) {
    set_problem(v1::ExpiryInfo::PAUSED,
                " is paused, because the metadata was restored or recovered: check the rule, and "
                "run 'appendfs expire --resume'");
  } else if (report.rule_id != rule.rule.id()) {
    info.set_state(v1::ExpiryInfo::WAITING);
    return info;
  } else if (report.is_blocked) {
    set_problem(v1::ExpiryInfo::BLOCKED,
                StrCat(" cannot meet its limit of ", BytesToString(rule.rule.above_bytes()), ": ",
                       DescribeTotal(report.open), " in use, ", DescribeTotal(report.retained),
                       " retained; rotate the open logs (appendfs rotate), or raise the limit"));
  } else if (report.not_rotated.files > 0) {
    set_problem(v1::ExpiryInfo::BLOCKED,
                StrCat(" cannot rotate ", DescribeTotal(report.not_rotated),
                       " of quiet logs to remove their old lines: raise the file limit with "
                       "'appendfs quota', or remove files"));
  } else if (report.not_uploaded.files > 0 && context_.is_archive_failing()) {
    set_problem(v1::ExpiryInfo::BLOCKED,
                StrCat(" waits for the upload of ", DescribeTotal(report.not_uploaded),
                       ": see 'appendfs archive status'"));
  } else if (report.clock_lag > kMaxClockLag) {
    const auto lag = std::chrono::duration_cast<std::chrono::seconds>(report.clock_lag);
    set_problem(v1::ExpiryInfo::CLOCK_BEHIND,
                StrCat(" is ", DescribePeriod(static_cast<uint64_t>(lag.count())),
                       " behind the leader's clock, after an outage or a clock jump: if that "
                       "clock is right, run 'appendfs expire --resume'"));
  }
  info.set_files(report.left.files + report.not_uploaded.files);
  info.set_bytes(report.left.bytes + report.not_uploaded.bytes);
  return info;
}

absl::StatusOr<v1::ListExpiryResponse> ExpiryDriver::List(std::string_view path) const {
  const std::unique_ptr<KeyValueReader> tables = context_.log.Snapshot();
  std::vector<DirectoryExpiry> rules;
  if (path.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(rules, AllRules<v1::ExpiryRule>(*tables));
  } else {
    APPENDFS_ASSIGN_OR_RETURN(const InodeId directory, DirectoryAt(*tables, path));
    APPENDFS_ASSIGN_OR_RETURN(auto nearest, NearestExpiryRule(*tables, directory));
    if (nearest) rules.push_back(*std::move(nearest));
  }
  v1::ListExpiryResponse response;
  for (const DirectoryExpiry& rule : rules) {
    APPENDFS_ASSIGN_OR_RETURN(*response.add_directories(), Describe(*tables, rule));
  }
  std::ranges::sort(*response.mutable_directories(), {}, &v1::ExpiryInfo::path);
  return response;
}

absl::Status ExpiryDriver::FillStatus(v1::GetStatusResponse& status) const {
  APPENDFS_ASSIGN_OR_RETURN(const v1::ListExpiryResponse rules, List(""));
  v1::ExpiryStatus& expiry = *status.mutable_expiry();
  {
    absl::MutexLock lock(&mutex_);
    expiry = removed_;
  }
  expiry.set_rules(static_cast<uint32_t>(rules.directories_size()));
  int reasons = 0;
  for (const v1::ExpiryInfo& rule : rules.directories()) {
    if (rule.problem().empty()) continue;
    if (rule.state() == v1::ExpiryInfo::BLOCKED)
      expiry.set_blocked_rules(expiry.blocked_rules() + 1);
    else
      expiry.set_paused_rules(expiry.paused_rules() + 1);
    if (++reasons <= kMaxExpiryReasons) problems::Add(status, problems::kExpiry, rule.problem());
  }
  return absl::OkStatus();
}

}  // namespace appendfs
