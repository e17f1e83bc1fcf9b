#include "master/expiry/expiry_monitor.h"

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
#include "master/state/retention.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr Duration kMaxClockLag = std::chrono::hours(24);
constexpr Duration kRemovalEventInterval = std::chrono::minutes(10);
constexpr int kMaxExpiryReasons = 5, kMaxListedAtLimit = 100;

std::string DescribeTotal(const ExpiryPlan::Total& total) {
  return StrCat(Counted(total.files, "file"), " (", BytesToString(total.bytes), ")");
}

// Shows the limits that the rule inherits like its own.
absl::Status FillInheritedLimits(const KeyValueReader& tables, const DirectoryExpiry& rule,
                                 v1::ExpiryInfo& info) {
  for (const ExpiryLimit limit : {ExpiryLimit::kAge, ExpiryLimit::kSize}) {
    if (!InheritsLimit(rule.rule, limit)) continue;
    APPENDFS_ASSIGN_OR_RETURN(const auto found, FindLimit(tables, rule.directory, limit));
    if (!found) continue;
    APPENDFS_ASSIGN_OR_RETURN(std::string path, PathOfDirectory(tables, found->rule.directory));
    if (path.empty()) path = "/";
    if (limit == ExpiryLimit::kAge) {
      info.set_after_seconds(found->rule.rule.after_seconds());
      info.set_age_from(path);
    } else {
      info.set_above_bytes(found->rule.rule.above_bytes());
      info.set_each_bytes(found->rule.rule.each_bytes());
      info.set_size_from(path);
    }
  }
  return absl::OkStatus();
}

}  // namespace

void ExpiryMonitor::OnRemoved(const ExpiryCandidate& file) {
  LOG(INFO) << "inode=" << file.inode << " expired by " << (file.by_size ? "size" : "age") << ": '"
            << EscapeControls(file.name) << "' in directory " << file.parent;
  ExpiryPlan::Total& total = file.by_size ? by_size_ : by_age_;
  ++total.files;
  total.bytes += file.bytes;
  absl::MutexLock lock(&mutex_);
  if (file.by_size) {
    removed_.set_files_by_size(removed_.files_by_size() + 1);
    removed_.set_bytes_by_size(removed_.bytes_by_size() + file.bytes);
  } else {
    removed_.set_files_by_age(removed_.files_by_age() + 1);
    removed_.set_bytes_by_age(removed_.bytes_by_age() + file.bytes);
  }
}

void ExpiryMonitor::LogRemovals() {
  if (by_age_.files + by_size_.files == 0) return;
  const Duration time = context_.clock.Monotonic();
  if (logged_at_ != Duration() && time - logged_at_ < kRemovalEventInterval) return;
  logged_at_ = time;
  context_.events.Emit({"files-expired", ClusterEvent::Level::kInfo,
                        StrCat("expiry has removed ", DescribeTotal(by_age_), " by age and ",
                               DescribeTotal(by_size_), " by size")});
  by_age_ = by_size_ = {};
}

void ExpiryMonitor::Publish(const ExpiryJob::Report& report) {
  const ExpiryJob::Report before = reports_.Replace(report);
  const bool blocks = (!report.failure.ok() && before.failure.ok()) ||
                      (report.is_blocked && !before.is_blocked) ||
                      (report.not_rotated.files > 0 && before.not_rotated.files == 0);
  const bool lags = std::chrono::abs(report.clock_lag) > kMaxClockLag &&
                    std::chrono::abs(before.clock_lag) <= kMaxClockLag;
  if (!blocks && !lags) return;
  const std::unique_ptr<KeyValueReader> tables = context_.log.Snapshot();
  const auto rule = NearestExpiryRule(*tables, report.directory);
  if (!rule.ok() || !*rule) return;
  const absl::StatusOr<v1::ExpiryInfo> info = Describe(*tables, **rule);
  if (!info.ok() || info->problem().empty()) return;
  context_.events.Emit({info->state() == v1::ExpiryInfo::BLOCKED ? "expiry-blocked" : "clock-leapt",
                        ClusterEvent::Level::kWarning, info->problem()});
}

absl::StatusOr<v1::ExpiryInfo> ExpiryMonitor::Describe(const KeyValueReader& tables,
                                                       const DirectoryExpiry& rule) const {
  v1::ExpiryInfo info;
  APPENDFS_ASSIGN_OR_RETURN(const std::string path, PathOfDirectory(tables, rule.directory));
  info.set_path(path.empty() ? "/" : path);
  info.set_after_seconds(rule.rule.after_seconds());
  info.set_above_bytes(rule.rule.above_bytes());
  info.set_each_bytes(rule.rule.each_bytes());
  APPENDFS_RETURN_IF_ERROR(FillInheritedLimits(tables, rule, info));
  const auto set_problem = [&info](v1::ExpiryInfo::State state, const std::string& text) {
    info.set_state(state);
    info.set_problem(StrCat("expiry of ", EscapeControls(info.path()), text));
  };
  const ExpiryJob::Report report = reports_.Of(rule.directory);
  APPENDFS_ASSIGN_OR_RETURN(const bool paused, IsRulePaused(tables, rule.rule));
  if (paused) {
    set_problem(v1::ExpiryInfo::PAUSED,
                " is paused, because the metadata was restored or recovered: check the rule, and "
                "run 'appendfs expire --resume'");
  } else if (report.rule_id != rule.rule.id()) {
    info.set_state(v1::ExpiryInfo::WAITING);
    return info;
  } else if (!report.failure.ok()) {
    set_problem(v1::ExpiryInfo::BLOCKED,
                StrCat(" cannot read the metadata: ", FromAbsl(report.failure.message())));
  } else if (report.is_blocked) {
    const ExpiryPlan::FullDirectory* const part =
        rule.rule.each_bytes() == 0 ? nullptr : &report.full.front();
    set_problem(
        v1::ExpiryInfo::BLOCKED,
        StrCat(" cannot meet its limit of ", BytesToString(OwnLimit(rule.rule, ExpiryLimit::kSize)),
               part ? StrCat(" in ", EscapeControls(PathOfDirectory(tables, part->inode)
                                                        .value_or("a removed directory")))
                    : "",
               ": ", DescribeTotal(part ? part->open : report.open), " in use, ",
               DescribeTotal(part ? part->retained : report.retained),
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
  } else if (std::chrono::abs(report.clock_lag) > kMaxClockLag) {
    const auto lag = std::chrono::duration_cast<std::chrono::seconds>(report.clock_lag);
    set_problem(
        v1::ExpiryInfo::CLOCK_BEHIND,
        StrCat(" is ", DurationToString(static_cast<uint64_t>(std::abs(lag.count())) * 1000),
               lag.count() > 0 ? " behind" : " ahead of",
               " the cluster's time, after an outage or a clock jump: if that "
               "time is right, run 'appendfs expire --resume'"));
  }
  info.set_files(report.left.files + report.not_uploaded.files);
  info.set_bytes(report.left.bytes + report.not_uploaded.bytes);
  if (paused) return info;
  info.set_at_limit_count(report.full.size());
  for (const ExpiryPlan::FullDirectory& directory : report.full) {
    if (info.at_limit_size() == kMaxListedAtLimit) break;
    // It may have been removed since the scan.
    if (const auto full = PathOfDirectory(tables, directory.inode); full.ok())
      info.add_at_limit(*full);
  }
  return info;
}

absl::StatusOr<v1::ListExpiryResponse> ExpiryMonitor::List(std::string_view path) const {
  GrowthQuery query;
  const auto describe = [&](const KeyValueReader& tables,
                            const DirectoryExpiry& rule) -> absl::StatusOr<v1::ExpiryInfo> {
    APPENDFS_ASSIGN_OR_RETURN(v1::ExpiryInfo info, Describe(tables, rule));
    if (info.state() == v1::ExpiryInfo::WAITING) return info;
    for (const ExpiryPlan::GrowingChunk& growing : reports_.Of(rule.directory).growing) {
      APPENDFS_ASSIGN_OR_RETURN(const auto record, FindChunk(tables, growing.handle));
      if (record) query.Add(record->chunk(), growing.counted_bytes, {info.path()});
    }
    return info;
  };
  auto rules = DescribeRules<v1::ExpiryRule, v1::ListExpiryResponse>(*context_.log.Snapshot(), path,
                                                                     describe);
  if (!rules.ok()) return rules;
  auto growth = query.Run(context_.tail_lengths);
  for (v1::ExpiryInfo& rule : *rules->mutable_directories()) {
    rule.set_bytes(rule.bytes() + growth[rule.path()].bytes);
    rule.set_is_lower_bound(growth[rule.path()].is_lower_bound);
  }
  return rules;
}

absl::Status ExpiryMonitor::FillStatus(v1::GetStatusResponse& status) const {
  APPENDFS_ASSIGN_OR_RETURN(
      const v1::ListExpiryResponse rules,
      (DescribeRules<v1::ExpiryRule, v1::ListExpiryResponse>(
          *context_.log.Snapshot(), "", std::bind_front(&ExpiryMonitor::Describe, this))));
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
