#include "master/rotation/rotation_driver.h"

#include <glog/logging.h>

#include <chrono>
#include <string>
#include <utility>

#include "common/escape.h"
#include "common/str_cat.h"
#include "common/utf8.h"
#include "common/util/plural.h"
#include "common/wait.h"
#include "master/base/problems.h"
#include "master/state/paths.h"

namespace appendfs {
namespace {

constexpr Duration kStopCheckInterval = std::chrono::milliseconds(100);
constexpr int kMaxRotationProblems = 5;

}  // namespace

RotationScan::Options RotationDriver::ScanOptions() const {
  return {.time_ns = context_.clock.WallNanos(),
          .is_open_to_append = [this](InodeId log) { return open_inodes_.HasReportedWriter(log); },
          .tail_lengths = tail_lengths_};
}

absl::StatusOr<v1::RotatedFile> RotationDriver::Rotate(const v1::RotateOp& op) {
  // The callback can outlive this object, and a log that has lost the leadership drops it.
  struct Result {
    absl::Mutex mutex;
    absl::StatusOr<v1::RotatedFile> file =
        MakeError(v1::IN_DOUBT, "the leader has changed, and the file may have been rotated");
    bool is_known = false;
  };
  const auto result = std::make_shared<Result>();
  RotateFile(context_, op, [result](absl::StatusOr<v1::RotatedFile> file) {
    absl::MutexLock lock(&result->mutex);
    result->file = std::move(file);
    result->is_known = true;
  });
  absl::MutexLock lock(&result->mutex);
  while (!result->is_known && !stopped_)
    Await(result->mutex, absl::Condition(&result->is_known), kStopCheckInterval);
  if (result->file.ok() && result->file->successor() != 0) ++*rotations_;
  return result->file;
}

void RotationDriver::RotateOrWarn(const v1::RotateOp& op, std::function<void()> done) {
  RotateFile(context_, op,
             [count = rotations_, inode = op.inode(), done = std::move(done)](const auto& file) {
               LOG_IF(WARNING, !file.ok())
                   << "inode=" << inode << " was not rotated, and the next scan tries again: "
                   << file.status().message();
               if (file.ok() && file->successor() != 0) ++*count;
               done();
             });
}

void RotationDriver::Publish(const RotationJob::Report& report) {
  if (reports_.Replace(report).blocked.count != 0 || report.blocked.count == 0) return;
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
  const RotationJob::Report report = reports_.Of(rule.directory);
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
  return DescribeRules<v1::RotationRule, v1::ListRotationResponse>(
      *context_.log.Snapshot(), path, std::bind_front(&RotationDriver::Describe, this));
}

absl::Status RotationDriver::FillStatus(v1::GetStatusResponse& status) const {
  APPENDFS_ASSIGN_OR_RETURN(const v1::ListRotationResponse rules, List(""));
  v1::RotationStatus& rotation = *status.mutable_rotation();
  rotation.set_rules(static_cast<uint32_t>(rules.directories_size()));
  rotation.set_rotations(*rotations_);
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
