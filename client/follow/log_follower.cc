#include "client/follow/log_follower.h"

#include <algorithm>
#include <set>
#include <utility>

#include "client/meta/path.h"
#include "common/interruption.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

// After the names were checked, they rest this many times as long as that took.
constexpr int kNameRestFactor = 4;
constexpr Duration kMinNameRest = std::chrono::milliseconds(20);
constexpr Duration kMaxNameRest = std::chrono::milliseconds(500);
constexpr Duration kOutageRetry = std::chrono::milliseconds(50);
constexpr Duration kIdleCheckInterval = std::chrono::seconds(1);

// Stands in for the watcher of a client that has none, and asks for everything each time.
class PollingWatcher final : public ChangeWatcher {
 public:
  explicit PollingWatcher(Client& client) : client_(client) {}

  absl::StatusOr<FileStatus> Watch(InodeId inode) override { return client_.Stat(inode); }
  absl::StatusOr<FileStatus> Follow(InodeId file) override {
    files_.insert(file);
    return client_.Stat(file);
  }
  void Forget(InodeId file) override { files_.erase(file); }
  Changes AwaitChanges(Duration wait) override {
    if (wait > Duration::zero()) SleepUnlessInterrupted(std::min(wait, kOutageRetry));
    return {.all = true};
  }
  absl::Status CatchUp() override { return absl::OkStatus(); }
  absl::Status PollFiles(std::vector<FileStatus>& changed) override {
    for (const InodeId file : files_) {
      const absl::StatusOr<FileStatus> status = client_.Stat(file);
      if (!status.ok() && !HasReason(status.status(), v1::NO_ENTRY)) return status.status();
      changed.push_back(status.value_or(FileStatus{.inode = file}));
    }
    return absl::OkStatus();
  }

 private:
  Client& client_;
  std::set<InodeId> files_;
};

std::shared_ptr<ChangeWatcher> WatcherOf(Client& client) {
  std::shared_ptr<ChangeWatcher> watcher = client.WatchChanges();
  return watcher ? watcher : std::make_shared<PollingWatcher>(client);
}

}  // namespace

bool IsTemporarilyUnavailable(const absl::Status& status) {
  // The last three mean that the remaining chunkserver does not have the data yet.
  return (IsTransient(status) && !HasReason(status, v1::INTERRUPTED)) ||
         HasReason(status, v1::STALE_EPOCH) || HasReason(status, v1::UNKNOWN_CHUNK) ||
         HasReason(status, v1::GRANT_OUTDATED);
}

LogFollower::LogFollower(Client& client, std::vector<Target> targets, FollowOptions options)
    : targets_(std::move(targets)),
      options_(std::move(options)),
      watcher_(WatcherOf(client)),
      names_(client, {.check_access = options_.check_access, .watcher = watcher_.get()}),
      shared_{client, options_, *watcher_, names_},
      is_expanded_(targets_.size(), !options_.cursor.empty()) {}

absl::StatusOr<std::unique_ptr<LogFollower>> LogFollower::Create(Client& client,
                                                                 std::vector<Target> targets,
                                                                 FollowOptions options) {
  std::unique_ptr<LogFollower> follower(
      new LogFollower(client, std::move(targets), std::move(options)));
  if (const std::string& cursor = follower->options_.cursor; !cursor.empty())
    APPENDFS_RETURN_IF_ERROR(follower->Resume(cursor));
  while (true) {
    const absl::Status started = follower->Update(Duration::zero(), /*catches_up=*/true);
    if (started.ok()) return follower;
    APPENDFS_RETURN_IF_ERROR(follower->Tolerate(started));
  }
}

absl::Status LogFollower::Resume(std::string_view text) {
  APPENDFS_ASSIGN_OR_RETURN(FollowCursor cursor, FollowCursor::Parse(text));
  if (cursor.cluster_uuid != shared_.client.cluster_uuid())
    return MakeError(v1::WRONG_CLUSTER, "the cursor was saved for another cluster");
  bool is_used = false;
  for (FollowCursor::Target& saved : cursor.targets) {
    const auto target = std::ranges::find(targets_, saved.path, &Target::path);
    if (target == targets_.end()) continue;
    is_used = true;
    for (FollowCursor::Log& log : saved.logs) {
      newest_ = std::max(newest_, log.newest);
      const std::string path = log.path;
      AddLog(static_cast<size_t>(target - targets_.begin()), path, std::move(log));
    }
  }
  if (is_used) return absl::OkStatus();
  return MakeError(v1::INVALID, StrCat("the cursor was saved for other paths, such as '",
                                       cursor.targets.empty() ? "" : cursor.targets.front().path,
                                       "': give the same paths, or use another cursor"));
}

LogFollower::Log& LogFollower::AddLog(size_t target, const std::string& path,
                                      std::optional<FollowCursor::Log> saved) {
  const auto [at, is_new] = logs_.try_emplace(path);
  Log& log = at->second;
  if (!is_new) return log;
  log.follower = std::make_unique<PathFollower>(shared_, path, std::move(saved),
                                                targets_[target].kind == Target::Kind::kPath);
  log.target = target;
  order_.push_back(&log);
  return log;
}

std::optional<std::string> LogFollower::FindRotatedLog(
    const std::string& path, const std::vector<std::string_view>& matches) const {
  const std::string_view name = LastComponent(path);
  for (const std::string& log_name : LogNamesOf(name)) {
    std::string log = StrCat(std::string_view(path).substr(0, path.size() - name.size()), log_name);
    if (logs_.contains(log) || std::ranges::binary_search(matches, std::string_view(log)))
      return log;
  }
  return std::nullopt;
}

LogFollower::Log& LogFollower::AddMatch(size_t target, const std::string& path) {
  Log& log = AddLog(
      target, path,
      is_expanded_[target] ? std::optional(FollowCursor::Log{path, newest_, {}}) : std::nullopt);
  log.matched_in = expansions_;
  return log;
}

absl::StatusOr<std::vector<PathMatch>> LogFollower::FindMatches(const Target& target) {
  if (target.kind == Target::Kind::kTree) return ListTree(names_, target.path);
  APPENDFS_ASSIGN_OR_RETURN(std::vector<PathMatch> matches,
                            ExpandPattern(names_, target.path, /*recurses=*/true));
  if (target.kind == Target::Kind::kPattern) return matches;
  std::vector<PathMatch> files;
  for (const PathMatch& match : matches) {
    APPENDFS_ASSIGN_OR_RETURN(const std::vector<PathMatch> below, ListTree(names_, match.path));
    files.insert(files.end(), below.begin(), below.end());
  }
  return files;
}

absl::Status LogFollower::Expand(size_t target) {
  const auto& [pattern, kind] = targets_[target];
  const bool is_start = !is_expanded_[target];
  std::vector<PathMatch> matches;
  if (kind != Target::Kind::kPath && (is_start || options_.follows_names)) {
    APPENDFS_ASSIGN_OR_RETURN(matches, FindMatches(targets_[target]));
  }
  std::erase_if(matches, [this](const PathMatch& match) {
    const v1::FileType type = match.entry.type;
    return (match.entry.inode && type != v1::REGULAR && type != v1::SYMLINK) ||
           (options_.includes && !options_.includes(match.path));
  });
  const auto exists = [this, target] {
    const absl::StatusOr<NameCache::Found> found =
        names_.Resolve(targets_[target].path, /*follow_last=*/true);
    return found.ok() && found->entry;
  };
  if (kind == Target::Kind::kPath || (is_start && matches.empty() && !options_.follows_names))
    AddMatch(target, pattern);
  else if (is_start && matches.empty() && !exists() && options_.on_event)
    options_.on_event(pattern, FollowEvent::kMissing);
  std::vector<std::string_view> paths;
  paths.reserve(matches.size());
  for (const PathMatch& match : matches) paths.emplace_back(match.path);
  std::ranges::sort(paths);
  std::multimap<InodeId, std::pair<Log*, std::string>> rotated;
  for (const auto& [path, entry, directory] : matches) {
    const bool may_be_rotated =
        options_.follows_names && entry.type == v1::REGULAR && !logs_.contains(path);
    const std::optional<std::string> name =
        may_be_rotated ? FindRotatedLog(path, paths) : std::nullopt;
    Log& log = AddMatch(target, name.value_or(path));
    if (!name) continue;
    shared_.matched.insert(entry.inode);
    if (is_start)
      rotated.emplace(entry.inode, std::pair(&log, path));
    else if (entry.inode > log.follower->newest() &&
             IsRotatedName(LastComponent(*name), entry.name))  // not a compressed copy
      candidates_.push_back({target, path, entry.inode});
  }
  for (auto& [inode, file] : rotated)
    file.first->follower->AddRotated(inode, std::move(file.second));
  is_expanded_[target] = true;
  return absl::OkStatus();
}

absl::Status LogFollower::CheckPaths() {
  ++expansions_;
  shared_.matched.clear();
  for (size_t target = 0; target < targets_.size(); ++target)
    APPENDFS_RETURN_IF_ERROR(Expand(target));
  for (Log* const log : order_)
    if (!log->has_failed) APPENDFS_RETURN_IF_ERROR(Fail(*log, log->follower->CheckPath()));
  for (; !candidates_.empty(); candidates_.pop_front()) {
    const auto& [target, path, inode] = candidates_.front();
    if (shared_.owners.contains(inode) || shared_.closed.contains(inode)) continue;
    Log& log = AddMatch(target, path);
    APPENDFS_RETURN_IF_ERROR(Fail(log, log.follower->CheckPath()));
  }
  return absl::OkStatus();
}

absl::Status LogFollower::Fail(Log& log, const absl::Status& status) {
  if (status.ok() || !options_.on_failure || IsTemporarilyUnavailable(status) ||
      HasReason(status, v1::INTERRUPTED))
    return status;
  log.has_failed = true;
  options_.on_failure(log.follower->path(), status);
  return absl::OkStatus();
}

void LogFollower::MarkReady(Log& log) {
  if (std::exchange(log.is_ready, true))
    log.has_update = true;
  else
    ready_.push_back(&log);
}

void LogFollower::ApplyChanges(const ChangeWatcher::Changes& changes) {
  if (changes.all) names_.DropAll();
  for (const InodeId inode : changes.inodes) names_.Drop(inode);
  shared_.names_are_due |= changes.all || !changes.inodes.empty();
}

absl::Status LogFollower::UpdateNames() {
  const Duration began = clock_.Monotonic();
  shared_.names_are_due = false;
  const absl::Status updated = CheckPaths();
  const Duration now = clock_.Monotonic();
  next_name_update_ = now + std::clamp((now - began) * kNameRestFactor, kMinNameRest, kMaxNameRest);
  shared_.names_are_due |= !updated.ok();
  APPENDFS_RETURN_IF_ERROR(updated);
  std::erase_if(order_, [this](Log* log) {
    if (!log->has_failed) log->follower->FinishResuming();
    newest_ = std::max(newest_, log->follower->newest());
    if (log->matched_in == expansions_ || log->is_ready || !log->follower->is_idle()) return false;
    logs_.erase(logs_.find(log->follower->path()));
    return true;
  });
  return absl::OkStatus();
}

absl::Status LogFollower::UpdateSizes() {
  std::vector<FileStatus> files;
  const absl::Status polled = watcher_->PollFiles(files);
  std::set<const PathFollower*> changed;
  for (const FileStatus& file : files)
    if (const auto owner = shared_.owners.find(file.inode); owner != shared_.owners.end()) {
      owner->second->OnStatus(file);
      changed.insert(owner->second);
    }
  // Many logs, as at the start, are read in the order in which the caller has named them.
  if (changed.size() * 2 > order_.size()) {
    for (Log* const log : order_)
      if (changed.contains(log->follower.get())) MarkReady(*log);
  } else {
    for (const PathFollower* const follower : changed) MarkReady(logs_.at(follower->path()));
  }
  return polled;
}

absl::Status LogFollower::Update(Duration wait, bool catches_up) {
  absl::Status status = catches_up ? watcher_->CatchUp() : absl::OkStatus();
  if (shared_.names_are_due) wait = std::min(wait, next_name_update_ - clock_.Monotonic());
  ApplyChanges(watcher_->AwaitChanges(wait));
  if (status.ok() && shared_.names_are_due &&
      (catches_up || clock_.Monotonic() >= next_name_update_))
    status = UpdateNames();
  status.Update(UpdateSizes());
  APPENDFS_RETURN_IF_ERROR(status);
  failing_since_.reset();
  if (const Duration now = clock_.Monotonic(); now >= next_idle_check_) {
    next_idle_check_ = now + std::min<Duration>(kIdleCheckInterval, options_.idle_timeout);
    for (Log* const log : order_)
      if (log->follower->CloseIdleFiles(now)) MarkReady(*log);
  }
  return absl::OkStatus();
}

absl::Status LogFollower::Tolerate(const absl::Status& status) {
  APPENDFS_RETURN_IF_ERROR(InterruptionStatus());
  if (!IsTemporarilyUnavailable(status)) return status;
  const Duration now = clock_.Monotonic();
  if (!failing_since_) failing_since_ = now;
  if (now - *failing_since_ >= options_.outage_timeout.value_or(shared_.client.options().timeout)) {
    failing_since_.reset();
    return status;
  }
  if (ready_.empty()) SleepUnlessInterrupted(kOutageRetry);
  return absl::OkStatus();
}

absl::StatusOr<std::optional<FollowedRecord>> LogFollower::NextKnown() {
  // A file must be opened before its rotation removes it, so check the names during a backlog too.
  if (!ready_.empty() && !failing_since_ && clock_.Monotonic() >= next_name_update_) {
    next_name_update_ = clock_.Monotonic() + kMinNameRest;
    ApplyChanges(watcher_->AwaitChanges(Duration::zero()));
    if (shared_.names_are_due) APPENDFS_RETURN_IF_ERROR(Tolerate(UpdateNames()));
  }
  while (!ready_.empty()) {
    Log& log = *ready_.front();
    absl::StatusOr<std::optional<FollowedRecord>> record =
        log.has_failed ? std::optional<FollowedRecord>() : log.follower->Read();
    if (record.ok() && *record) return record;
    ready_.pop_front();
    log.is_ready = false;
    const absl::Status failure = Fail(log, record.status());
    // The other logs come first, because this one may fail for long.
    if (std::exchange(log.has_update, false) || !failure.ok()) MarkReady(log);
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

absl::StatusOr<std::string> LogFollower::Cursor() {
  FollowCursor cursor{.cluster_uuid = shared_.client.cluster_uuid()};
  for (const Target& target : targets_) cursor.targets.push_back({target.path, {}});
  for (Log* const log : order_) {
    APPENDFS_ASSIGN_OR_RETURN(cursor.targets[log->target].logs.emplace_back(),
                              log->follower->Save());
  }
  return cursor.ToText();
}

FileOffset LogFollower::position() const {
  return order_.empty() ? FileOffset(0) : order_.front()->follower->position();
}

bool LogFollower::has_ended() const {
  const auto may_match = [](const Target& target) { return target.kind != Target::Kind::kPath; };
  return std::ranges::all_of(order_, &Log::has_failed) &&
         !(options_.follows_names && std::ranges::any_of(targets_, may_match));
}

}  // namespace appendfs
