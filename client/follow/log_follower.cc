#include "client/follow/log_follower.h"

#include <algorithm>
#include <set>
#include <utility>

#include "common/interruption.h"
#include "common/invariants.h"

namespace appendfs {
namespace {

// After the names were checked, they rest this many times as long as that took.
constexpr int kNameRestFactor = 4;
constexpr Duration kMinNameRest = std::chrono::milliseconds(20);
constexpr Duration kMaxNameRest = std::chrono::milliseconds(500);
constexpr Duration kOutageRetry = std::chrono::milliseconds(50);
constexpr Duration kIdleCheckInterval = std::chrono::seconds(1);
// A cut network sends no error, so a follower asks the master for a sign of life this often.
constexpr Duration kMasterProbeInterval = std::chrono::seconds(2);
// A failover or a restart takes less, and needs no message.
constexpr Duration kOutageNoticeDelay = std::chrono::seconds(5);

}  // namespace

LogFollower::LogFollower(Client& client, std::shared_ptr<ChangeWatcher> watcher,
                         std::vector<Target> targets, FollowOptions options)
    : options_(std::move(options)),
      watcher_(std::move(watcher)),
      names_(options_.start != nullptr ? *options_.start : client,
             {.check_access = options_.check_access, .watcher = watcher_.get()}),
      context_{client, options_, *watcher_, names_, clock_},
      logs_(context_, std::move(targets)) {}

absl::StatusOr<std::unique_ptr<LogFollower>> LogFollower::Create(Client& client,
                                                                 std::vector<Target> targets,
                                                                 FollowOptions options) {
  std::shared_ptr<ChangeWatcher> watcher =
      (options.start != nullptr ? *options.start : client).WatchChanges();
  if (!watcher) return MakeError(v1::NOT_SUPPORTED, "this client cannot follow logs");
  std::unique_ptr<LogFollower> follower(
      new LogFollower(client, std::move(watcher), std::move(targets), std::move(options)));
  if (const std::string& cursor = follower->options_.cursor; !cursor.empty())
    APPENDFS_RETURN_IF_ERROR(follower->logs_.Resume(cursor));
  while (true) {
    const absl::Status started = follower->Update(Duration::zero(), /*catches_up=*/true);
    if (started.ok()) return follower;
    APPENDFS_RETURN_IF_ERROR(follower->Tolerate(started));
  }
}

void LogFollower::MarkReady(PathFollower& path) {
  if (std::exchange(path.schedule().is_ready, true))
    path.schedule().has_update = true;
  else
    ready_.push_back(&path);
}

absl::Status LogFollower::UpdateNames() {
  const Duration began = clock_.Monotonic();
  context_.names_are_due = false;
  may_have_changes_ = true;
  const auto lag = names_current_at_ ? std::optional(began - *names_current_at_) : std::nullopt;
  absl::StatusOr<bool> needs_names = logs_.Update(lag);
  if (needs_names.value_or(false)) needs_names = logs_.Update(lag);
  const Duration now = clock_.Monotonic();
  next_name_update_ = now + std::clamp((now - began) * kNameRestFactor, kMinNameRest, kMaxNameRest);
  context_.names_are_due |= needs_names.value_or(true);
  return needs_names.status();
}

absl::Status LogFollower::UpdateSizes(std::set<PathFollower*>& changed) {
  std::vector<FileStatus> files;
  absl::Status polled = watcher_->PollFiles(files);
  for (const FileStatus& file : files)
    if (const auto found = context_.watched.find(file.inode); found != context_.watched.end()) {
      changed.insert(found->second->whereabouts().path);
      found->second->OnStatus(file);
    }
  return polled;
}

absl::Status LogFollower::Update(Duration wait, bool catches_up) {
  const Duration began = clock_.Monotonic();
  const uint64_t began_ns = clock_.WallNanos();
  absl::Status status;
  if (catches_up || began >= next_probe_) {
    status = watcher_->CatchUp();
    next_probe_ = status.ok() ? began + kMasterProbeInterval : Duration();
  }
  if (context_.names_are_due) wait = std::min(wait, next_name_update_ - clock_.Monotonic());
  context_.names_are_due |= context_.AwaitChanges(may_have_changes_ ? Duration::zero() : wait);
  if (status.ok() && context_.names_are_due &&
      (catches_up || outage_since_ || clock_.Monotonic() >= next_name_update_))
    status = UpdateNames();
  std::set<PathFollower*> changed;
  status.Update(UpdateSizes(changed));
  // A file that has turned out to be rotated or gone leads to other files, or to a gap.
  if (status.ok() && catches_up && context_.names_are_due) {
    status = UpdateNames();
    status.Update(UpdateSizes(changed));
  }

  const auto take_change = [this](PathFollower* path) {
    if (std::ranges::count_if(path->logs(), &FollowedLog::TakeChange) > 0) MarkReady(*path);
  };
  // Many logs, as at the start, are read in the order in which the caller has named them.
  if (std::exchange(may_have_changes_, false) || changed.size() * 2 > logs_.paths().size())
    std::ranges::for_each(logs_.paths(), take_change);
  else
    std::ranges::for_each(changed, take_change);

  // Not from `began`: a request also times out if this process is suspended meanwhile.
  TrackOutage(status, clock_.Monotonic());
  APPENDFS_RETURN_IF_ERROR(status);
  failing_since_.reset();
  context_.polled_ns = began_ns;
  if (!context_.names_are_due) names_current_at_ = began;
  if (const Duration now = clock_.Monotonic(); now >= next_idle_check_) CheckIdleLogs(now);
  return absl::OkStatus();
}

absl::Status LogFollower::UpdateDuringBacklog() {
  next_name_update_ = clock_.Monotonic() + kMinNameRest;
  context_.names_are_due |= context_.AwaitChanges(Duration::zero());
  if (context_.names_are_due) APPENDFS_RETURN_IF_ERROR(UpdateNames());
  if (!context_.closes_idle_files || clock_.Monotonic() < next_backlog_poll_)
    return absl::OkStatus();
  std::set<PathFollower*> changed;
  absl::Status polled = UpdateSizes(changed);
  may_have_changes_ |= !changed.empty();
  next_backlog_poll_ = clock_.Monotonic() + kMaxNameRest;
  return polled;
}

void LogFollower::CheckIdleLogs(Duration now) {
  next_idle_check_ = now + std::min<Duration>(kIdleCheckInterval, options_.idle_timeout);
  std::vector<FollowedLog*> done;
  for (PathFollower* const path : logs_.paths())
    if (path->CheckIdleLogs(now, done)) MarkReady(*path);
  for (FollowedLog* const log : done) logs_.Retire(*log);
}

void LogFollower::TrackOutage(const absl::Status& status, Duration began) {
  if (status.ok()) {
    const auto is_blocked = [](PathFollower* path) { return path->schedule().is_blocked; };
    if (!outage_since_ || std::ranges::any_of(ready_, is_blocked)) return;
    outage_since_.reset();
    if (!std::exchange(is_outage_reported_, false)) return;
  } else {
    if (!IsTemporarilyUnavailable(status)) return;
    if (!outage_since_) outage_since_ = began;
    const Duration delay =
        std::min<Duration>(kOutageNoticeDelay, context_.client.options().timeout);
    if (clock_.Monotonic() - *outage_since_ < delay || std::exchange(is_outage_reported_, true))
      return;
  }
  if (options_.on_outage) options_.on_outage(status);
}

absl::Status LogFollower::Tolerate(const absl::Status& status) {
  APPENDFS_RETURN_IF_ERROR(InterruptionStatus());
  if (!IsTemporarilyUnavailable(status)) return status;
  const Duration now = clock_.Monotonic();
  if (!failing_since_) failing_since_ = now;
  if (now - *failing_since_ >=
      options_.outage_timeout.value_or(context_.client.options().timeout)) {
    failing_since_.reset();
    return status;
  }
  if (ready_.empty()) SleepUnlessInterrupted(kOutageRetry);
  return absl::OkStatus();
}

absl::StatusOr<std::optional<FollowedRecord>> LogFollower::NextKnown() {
  const Duration began = clock_.Monotonic();
  if (!ready_.empty() && !failing_since_ && began >= next_name_update_)
    APPENDFS_RETURN_IF_ERROR(Tolerate(UpdateDuringBacklog()));
  while (!ready_.empty()) {
    PathFollower& path = *ready_.front();
    PathFollower::Schedule& schedule = path.schedule();
    absl::StatusOr<std::optional<FollowedRecord>> record = path.Read();
    schedule.is_blocked = !record.ok() && IsTemporarilyUnavailable(record.status());
    if (record.ok() && *record) return record;
    if (schedule.is_blocked) TrackOutage(record.status(), began);
    ready_.pop_front();
    schedule.is_ready = false;
    const absl::Status failure = path.Fail(record.status());
    // The other logs come first, because this one may fail for long.
    if (std::exchange(schedule.has_update, false) || !failure.ok()) MarkReady(path);
    APPENDFS_RETURN_IF_ERROR(failure);
  }
  return std::optional<FollowedRecord>();
}

absl::StatusOr<std::optional<FollowedRecord>> LogFollower::Next(std::chrono::milliseconds wait) {
  const Duration deadline = clock_.Monotonic() + wait;
  for (bool has_caught_up = false;;) {
    absl::StatusOr<std::optional<FollowedRecord>> record = NextKnown();
    // Otherwise one log that cannot be read would keep the others from being noticed.
    if (!record.ok() && IsTemporarilyUnavailable(record.status()))
      Update(Duration::zero(), /*catches_up=*/false).IgnoreError();
    if (!record.ok() || *record || has_caught_up || has_ended()) return record;
    APPENDFS_RETURN_IF_ERROR(InterruptionStatus());
    const Duration left = deadline - clock_.Monotonic();
    const bool catches_up = left <= Duration::zero();
    const absl::Status updated = Update(std::min(left, kIdleCheckInterval), catches_up);
    APPENDFS_RETURN_IF_ERROR(Tolerate(updated));
    has_caught_up = catches_up && updated.ok();
  }
}

FileOffset LogFollower::position() const {
  const FollowedLog* const log = logs_.paths().empty() ? nullptr : logs_.paths().front()->current();
  return FileOffset(log != nullptr && log->last_file() != nullptr ? log->last_file()->offset() : 0);
}

bool LogFollower::has_ended() const {
  return std::ranges::all_of(logs_.paths(), &PathFollower::has_failed) && !logs_.may_get_paths();
}

absl::Status LogFollower::CheckInvariants() const {
  for (PathFollower* const path : logs_.paths()) {
    APPENDFS_INVARIANT(std::ranges::count(ready_, path) == (path->schedule().is_ready ? 1 : 0));
    APPENDFS_INVARIANT(!path->current() || std::ranges::count(path->logs(), path->current()) == 1);
    for (FollowedLog* const log : path->logs()) {
      APPENDFS_INVARIANT(log->whereabouts().path == path);
      APPENDFS_RETURN_IF_ERROR(log->CheckInvariants());
    }
  }
  return absl::OkStatus();
}

}  // namespace appendfs
