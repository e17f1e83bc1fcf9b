#include "client/search/follow_start.h"

#include <algorithm>
#include <utility>

#include "client/follow/target_walk.h"

namespace appendfs {

class FollowStart::Watcher final : public ChangeWatcher {
 public:
  explicit Watcher(FollowStart& start)
      : plan_(start.plan_), growing_(start.growing_), watcher_(*start.watcher_) {}

  absl::StatusOr<FileStatus> Watch(InodeId inode) override {
    absl::StatusOr<FileStatus> status = watcher_.Watch(inode);
    if (plan_) plan_->DropIfChanged(status.value_or(FileStatus{.inode = inode}));
    return status;
  }
  absl::StatusOr<FileStatus> Follow(InodeId file) override {
    absl::StatusOr<FileStatus> status = watcher_.Follow(file);
    if (plan_ && status.ok() && status->growing) growing_.insert(file);
    return status;
  }
  void Forget(InodeId file) override { watcher_.Forget(file); }
  Changes AwaitChanges(Duration wait) override { return watcher_.AwaitChanges(wait); }
  absl::Status CatchUp() override { return watcher_.CatchUp(); }
  absl::Status PollFiles(std::vector<FileStatus>& changed) override {
    return watcher_.PollFiles(changed);
  }

 private:
  std::optional<DirectoryPlan>& plan_;
  std::set<InodeId>& growing_;
  ChangeWatcher& watcher_;
};

absl::StatusOr<std::unique_ptr<FollowStart>> FollowStart::Create(
    Client& client, const std::vector<FollowTarget>& targets, const FollowOptions& options,
    uint64_t text_bytes) {
  auto* const logs = dynamic_cast<LogQueries*>(&client);
  auto* const cluster = dynamic_cast<SearchQueries*>(&client);
  const auto is_path = [](const auto& target) { return target.kind == FollowTarget::Kind::kPath; };
  // Without `follows_names`, the files must be open, so that they outlast their removal.
  if (logs == nullptr || cluster == nullptr || !options.follows_names || !options.cursor.empty() ||
      std::ranges::all_of(targets, is_path))
    return nullptr;
  std::unique_ptr<FollowStart> start(new FollowStart(client, *logs, client.WatchChanges()));
  if (!start->watcher_) return nullptr;
  DirectoryPlan& plan = start->plan_.emplace(
      client, *logs, *cluster,
      DirectoryPlan::Options{.logs = TimeRange{.since_ns = SystemClock().WallNanos()}});
  APPENDFS_RETURN_IF_ERROR(plan.Fetch(targets));

  NameCache names(plan, {.check_access = options.check_access});
  std::vector<InodeId> inodes;
  std::vector<FilePlanner::Input> files;
  for (const FollowTarget& target : targets) {
    std::vector<NameScope> scopes;
    if (is_path(target)) continue;
    APPENDFS_ASSIGN_OR_RETURN(const auto matches, ExpandTarget(names, target, scopes));
    for (const auto& [path, entry, directory] : matches) {
      if (entry.type != v1::REGULAR || (entry.status && entry.status->rotated) ||
          (options.includes && !options.includes(path)))
        continue;
      inodes.push_back(entry.inode);
      files.push_back({entry.inode});
    }
  }
  start->watcher_->Prefetch(plan.directories(), std::move(inodes));
  v1::ScanRequest request;
  request.set_as_text(true);
  start->files_.emplace(*cluster, std::make_shared<SearchLoad>(), std::move(request), files,
                        text_bytes);
  return start;
}

void FollowStart::End() {
  plan_.reset();
  files_.reset();
  growing_.clear();
  constexpr size_t kOpeners = 32;
  while (openers_.size() < std::min(kOpeners, unopened_.size()))
    openers_.emplace_back([this] {
      const InterruptionScope scope(&cancellation_);
      // After a failure, the file's next read opens it, and reports the error.
      for (size_t i; (i = next_unopened_++) < unopened_.size() && !cancellation_.fired();)
        if (const auto file = unopened_[i].lock()) file->Open().IgnoreError();
    });
}

FollowStart::~FollowStart() {
  cancellation_.Fire(MakeError(v1::INTERRUPTED, "the follower has ended"));
  for (std::thread& opener : openers_) opener.join();
}

std::shared_ptr<ChangeWatcher> FollowStart::WatchChanges() {
  return std::make_shared<Watcher>(*this);
}

absl::StatusOr<std::shared_ptr<File>> FollowStart::OpenToRead(InodeId inode) {
  const auto open = [&client = client_, inode] { return client.OpenToRead(inode); };
  if (!files_) return open();
  APPENDFS_ASSIGN_OR_RETURN(std::shared_ptr<File> file, files_->Take(inode, open, /*grows=*/true));
  if (file == nullptr) return open();
  if (growing_.contains(inode)) unopened_.push_back(std::static_pointer_cast<PlannedFile>(file));
  return file;
}

}  // namespace appendfs
