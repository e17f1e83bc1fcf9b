#include "master/rotation/rotation_driver.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "common/escape.h"
#include "common/str_cat.h"
#include "common/utf8.h"
#include "common/util/plural.h"
#include "common/wait.h"
#include "master/base/problems.h"
#include "master/chunks/tail_lengths.h"
#include "master/state/paths.h"
#include "master/state/reads.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr Duration kRotationRetry = std::chrono::seconds(10);
constexpr Duration kStopCheckInterval = std::chrono::milliseconds(100);
constexpr int kMaxRotationProblems = 5;

}  // namespace

RotationDriver::RotationDriver(RotationContext context, const OpenInodes& open_inodes,
                               ClusterEvents& events, std::unique_ptr<Executor> executor)
    : context_(std::move(context)),
      open_inodes_(open_inodes),
      events_(events),
      job_(context_.clock, {.snapshot = [this] { return context_.log.Snapshot(); },
                            .scan_options = [this] { return ScanOptions(); },
                            .may_rotate =
                                [this] {
                                  return !stopped_ && open_inodes_.IsComplete() &&
                                         context_.chunks.CheckMetadataIsCurrent().ok();
                                }}),
      executor_(std::move(executor)) {
  executor_->Post([this, &work = *executor_] { Tick(work); });
}

RotationScan::Options RotationDriver::ScanOptions() const {
  return {.time_ns = RotationTimeNs(context_),
          .is_open_to_append =
              [this](InodeId log) {
                return open_inodes_.HasReportedWriter(log) || open_inodes_.HasOlderWriter(log);
              },
          .has_older_writer = [this](InodeId log) { return open_inodes_.HasOlderWriter(log); },
          .tail_lengths =
              [this](const auto& tails) { return QueryTailLengths(context_.chunks, tails); }};
}

void RotationDriver::Tick(Executor& executor) {
  const absl::StatusOr<RotationJob::Action> action = job_.Step();
  if (action.ok()) {
    if (action->report) Publish(*action->report);
    RotateOrWarn(action->rotations);
  } else {
    LOG(ERROR) << "rotation cannot read the metadata: " << action.status().message();
  }
  executor.PostAfter(action.ok() ? action->wait : kRotationRetry,
                     [this, &executor] { Tick(executor); });
}

std::vector<absl::StatusOr<v1::RotatedFile>> RotationDriver::Rotate(
    const std::vector<v1::RotateOp>& ops) {
  // The callbacks can outlive this object, and a log that has lost the leadership drops them.
  struct Results {
    absl::Mutex mutex;
    std::vector<absl::StatusOr<v1::RotatedFile>> files;
    size_t pending = 0;
    bool IsComplete() const { return pending == 0; }
  };
  const auto results = std::make_shared<Results>();
  results->files.assign(
      ops.size(),
      MakeError(v1::IN_DOUBT, "the leader has changed, and the file may have been rotated"));
  results->pending = ops.size();
  for (size_t i = 0; i < ops.size(); ++i)
    RotateFile(context_, ops[i], [results, i](absl::StatusOr<v1::RotatedFile> file) {
      absl::MutexLock lock(&results->mutex);
      results->files[i] = std::move(file);
      --results->pending;
    });
  absl::MutexLock lock(&results->mutex);
  while (!results->IsComplete() && !stopped_)
    Await(results->mutex, absl::Condition(std::as_const(results).get(), &Results::IsComplete),
          kStopCheckInterval);
  for (const absl::StatusOr<v1::RotatedFile>& file : results->files)
    if (file.ok() && file->successor() != 0) ++rotations_;
  return results->files;
}

void RotationDriver::RotateOrWarn(const std::vector<v1::RotateOp>& ops) {
  const std::vector<absl::StatusOr<v1::RotatedFile>> results = Rotate(ops);
  for (size_t i = 0; i < results.size(); ++i)
    LOG_IF(WARNING, !results[i].ok())
        << "inode=" << ops[i].inode()
        << " was not rotated, and the next scan tries again: " << results[i].status().message();
}

void RotationDriver::Publish(const RotationJob::Report& report) {
  {
    absl::MutexLock lock(&mutex_);
    const RotationJob::Report before = std::exchange(reports_[report.directory], report);
    if (report.blocked.count == 0 || before.blocked.count != 0) return;
  }
  const std::unique_ptr<KeyValueReader> tables = context_.log.Snapshot();
  const auto rule = NearestRotationRule(*tables, report.directory);
  if (!rule.ok() || !*rule) return;
  const absl::StatusOr<v1::RotationInfo> info = Describe(*tables, **rule);
  if (info.ok() && info->state() == v1::RotationInfo::BLOCKED)
    events_.Emit({"rotation-blocked", ClusterEvent::Level::kWarning, info->problem()});
}

absl::StatusOr<v1::RotationInfo> RotationDriver::Describe(const KeyValueReader& tables,
                                                          const DirectoryRotation& rule) const {
  v1::RotationInfo info;
  APPENDFS_ASSIGN_OR_RETURN(const std::string path, PathOfDirectory(tables, rule.directory));
  info.set_path(path.empty() ? "/" : path);
  info.set_every_seconds(rule.rule.every_seconds());
  info.set_above_bytes(rule.rule.above_bytes());
  *info.mutable_match() = rule.rule.match();
  const auto set_problem = [&info](v1::RotationInfo::State state, const std::string& text) {
    info.set_state(state);
    info.set_problem(ToValidUtf8(EscapeControls(StrCat("rotation of ", info.path(), text))));
  };
  RotationJob::Report report;
  {
    absl::MutexLock lock(&mutex_);
    if (const auto found = reports_.find(rule.directory); found != reports_.end())
      report = found->second;
  }
  APPENDFS_ASSIGN_OR_RETURN(const bool paused, IsRulePaused(tables, rule.rule));
  if (paused) {
    set_problem(v1::RotationInfo::PAUSED,
                " is paused, because the metadata was restored or recovered: check the rule, and "
                "run 'appendfs rotate --resume'");
    return info;
  }
  if (report.rule_id != rule.rule.id()) {
    info.set_state(v1::RotationInfo::WAITING);
    return info;
  }
  info.set_logs(report.logs);
  info.set_blocked_logs(report.blocked.count);
  if (const BlockedLogs& blocked = report.blocked; blocked.count != 0)
    set_problem(v1::RotationInfo::BLOCKED,
                StrCat(" is blocked for ", Counted(blocked.count, "log"), ", such as ",
                       PathOfDirectory(tables, InodeId(blocked.first.parent())).value_or(path), "/",
                       blocked.first.name(), ": ", FromAbsl(blocked.why.message())));
  return info;
}

absl::StatusOr<v1::ListRotationResponse> RotationDriver::List(std::string_view path) const {
  const std::unique_ptr<KeyValueReader> tables = context_.log.Snapshot();
  std::vector<DirectoryRotation> rules;
  if (path.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(rules, AllRules<v1::RotationRule>(*tables));
  } else {
    APPENDFS_ASSIGN_OR_RETURN(const InodeId directory, DirectoryAt(*tables, path));
    APPENDFS_ASSIGN_OR_RETURN(auto nearest, NearestRotationRule(*tables, directory));
    if (nearest) rules.push_back(*std::move(nearest));
  }
  v1::ListRotationResponse response;
  for (const DirectoryRotation& rule : rules) {
    APPENDFS_ASSIGN_OR_RETURN(*response.add_directories(), Describe(*tables, rule));
  }
  std::ranges::sort(*response.mutable_directories(), {}, &v1::RotationInfo::path);
  return response;
}

absl::Status RotationDriver::FillStatus(v1::GetStatusResponse& status) const {
  APPENDFS_ASSIGN_OR_RETURN(const v1::ListRotationResponse rules, List(""));
  v1::RotationStatus& rotation = *status.mutable_rotation();
  rotation.set_rules(static_cast<uint32_t>(rules.directories_size()));
  rotation.set_rotations(rotations_);
  int listed = 0;
  for (const v1::RotationInfo& rule : rules.directories()) {
    if (rule.problem().empty()) continue;
    rotation.set_blocked_logs(rotation.blocked_logs() + rule.blocked_logs());
    if (rule.state() == v1::RotationInfo::PAUSED)
      rotation.set_paused_rules(rotation.paused_rules() + 1);
    if (++listed <= kMaxRotationProblems)
      problems::Add(status, problems::kRotation, rule.problem());
  }
  return absl::OkStatus();
}

}  // namespace appendfs
