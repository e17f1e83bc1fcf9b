#include "client/follow/path_follower.h"

#include <algorithm>
#include <utility>

namespace appendfs {

void PathFollower::Adopt(FollowedLog& log, const FollowedLog* next) {
  if (PathFollower* const owner = std::exchange(log.whereabouts().path, this)) owner->Release(log);
  logs_.insert(std::ranges::find(logs_, next), &log);
  log.set_path(path_);
}

void PathFollower::Release(FollowedLog& log) {
  if (current_ == &log) OnOtherFile();
  std::erase(logs_, &log);
}

void PathFollower::Notify(FollowEvent event) const {
  // Each rotation replaces the files under rotated names, which needs no message.
  if (naming_.role < Role::kRotated) context_.Notify(path_, event);
}

void PathFollower::OnFile(FollowedLog& log, InodeId file) {
  if (current_ == &log && current_file_ == file) return;
  const bool had_file = current_ != nullptr;
  OnOtherFile();
  current_ = &log;
  current_file_ = file;
  const bool is_first = !std::exchange(has_had_file_, true) && !refused_;
  if (std::exchange(is_missing_, false) || (!had_file && !is_first))
    Notify(FollowEvent::kAppeared);
  else if (had_file)
    Notify(FollowEvent::kReplaced);
}

void PathFollower::OnOtherFile() {
  if (FollowedLog* const former = std::exchange(current_, nullptr)) former->RestartIdleTimer();
  current_file_ = InodeId();
}

void PathFollower::OnMissing(FollowEvent event) {
  if (context_.options.follows_names) OnOtherFile();
  // The matches of a pattern come and go between two runs with a cursor.
  if ((has_had_file_ || naming_.is_matched) && !std::exchange(is_missing_, true)) Notify(event);
}

void PathFollower::OnUnreadable(InodeId file) {
  if (std::exchange(refused_, file) != file) context_.Notify(path_, FollowEvent::kUnreadable);
}

absl::Status PathFollower::Fail(const absl::Status& status) {
  if (status.ok() || !context_.options.on_failure || IsTemporarilyUnavailable(status) ||
      HasReason(status, v1::INTERRUPTED))
    return status;
  has_failed_ = true;
  context_.options.on_failure(path_, status);
  return absl::OkStatus();
}

absl::Status PathFollower::RefreshSizes() {
  // Fetch the sizes from the newest log to the oldest, and apply them only together. The size of an
  // older log then includes everything that was committed before the records of a newer one.
  bool newer_has_grown = false;
  for (auto log = logs_.rbegin(); log != logs_.rend(); ++log) {
    if (newer_has_grown) APPENDFS_RETURN_IF_ERROR((*log)->FetchSize());
    newer_has_grown |= (*log)->has_grown();
  }
  for (FollowedLog* const log : logs_) log->RaiseLimit(IsLive(log));
  return absl::OkStatus();
}

absl::StatusOr<std::optional<FollowedRecord>> PathFollower::Read() {
  if (has_failed_) return std::nullopt;
  if (!is_reading_) APPENDFS_RETURN_IF_ERROR(RefreshSizes());
  is_reading_ = true;
  for (FollowedLog* const log : logs_) {
    absl::StatusOr<std::optional<FollowedRecord>> record = log->Read();
    if (record.ok() && *record) (*record)->log = log->key().id;
    if (!record.ok() || *record) return record;
  }
  is_reading_ = false;
  return std::nullopt;
}

bool PathFollower::CheckIdleLogs(Duration now, std::vector<FollowedLog*>& done) {
  bool has_records = false;
  size_t newer = logs_.size() - (current_ != nullptr ? 1 : 0);  // former logs after the one at hand
  for (FollowedLog* const log : logs_) {
    log->CloseIfAtRest();
    if (log != current_) --newer;
    if (IsLive(log)) continue;
    const bool is_needed = log == current_ || log->whereabouts().is_matched;
    const bool is_idle = log->IsIdle(now);
    const bool is_surplus = is_idle && (log->last_file()->status().nlink == 0 ||
                                        (!is_needed && newer >= context_.options.max_idle_files));
    if (is_idle && log->EndLastRecord())
      has_records = true;
    else if (is_surplus || (log->is_finished() && !is_needed) ||
             (naming_.role == Role::kCompressed && !schedule_.is_ready))
      done.push_back(log);
  }
  return has_records;
}

absl::Status PathFollower::Save(std::vector<FollowCursor::Log>& logs) {
  if (naming_.role == Role::kCompressed) return absl::OkStatus();
  FollowCursor::Log saved{.path = path_, .newest = naming_.tracker.newest()};
  for (FollowedLog* const log : logs_) {
    if (log->is_finished() && !log->whereabouts().is_matched) continue;
    APPENDFS_RETURN_IF_ERROR(log->Save(IsLive(log), saved.files));
    saved.directory = log->whereabouts().last_directory;
  }
  if (naming_.is_matched || !saved.files.empty()) logs.push_back(std::move(saved));
  return absl::OkStatus();
}

}  // namespace appendfs
