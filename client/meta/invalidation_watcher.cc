#include "client/meta/invalidation_watcher.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "client/meta/file_status.h"
#include "common/interruption.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr Duration kWatcherTimeout = std::chrono::seconds(1);
// Open chunks are polled this often, or less often if there are thousands.
constexpr Duration kMinLengthPoll = std::chrono::milliseconds(20);
constexpr Duration kLengthPollPerChunk = std::chrono::microseconds(15);
constexpr Duration kUnsettledRetry = std::chrono::milliseconds(100);

}  // namespace

// A file at rest costs nothing, because the master invalidates it before its tail opens. The
// lengths of open chunks are polled, with one message for each primary.
class InvalidationWatcher final : public ChangeWatcher {
 public:
  explicit InvalidationWatcher(InvalidationLink& link) : link_(link) {
    absl::MutexLock lock(&link_.mutex_);
    link_.watchers_.insert(this);
  }
  ~InvalidationWatcher() override {
    absl::MutexLock lock(&link_.mutex_);
    link_.watchers_.erase(this);
  }

  void OnChanged(const std::vector<InodeId>& inodes, bool all) {
    absl::MutexLock lock(&inbox_->mutex);
    inbox_->all |= all;
    inbox_->inodes.insert(inodes.begin(), inodes.end());
  }

  absl::StatusOr<FileStatus> Watch(InodeId inode) override {
    APPENDFS_ASSIGN_OR_RETURN(const v1::Entry entry, TakeOrFetch(inode));
    watched_.insert(inode);
    return StatusAtMaster(entry);
  }
  absl::StatusOr<FileStatus> Follow(InodeId file) override {
    APPENDFS_ASSIGN_OR_RETURN(v1::Entry entry, TakeOrFetch(file));
    followed_.insert(file);
    const FileStatus status = StatusAtMaster(entry);
    Use(file, std::move(entry));
    return status;
  }
  void Forget(InodeId file) override {
    followed_.erase(file);
    stale_.erase(file);
    open_.erase(file);
  }
  void Prefetch(std::vector<InodeId> directories, std::vector<InodeId> files) override;
  Changes AwaitChanges(Duration wait) override;
  absl::Status CatchUp() override;
  absl::Status PollFiles(std::vector<FileStatus>& changed) override;

 private:
  struct Inbox {
    absl::Mutex mutex;
    bool all ABSL_GUARDED_BY(mutex) = false;
    absl::flat_hash_set<InodeId> inodes ABSL_GUARDED_BY(mutex);
    bool HasChanges() const ABSL_SHARED_LOCKS_REQUIRED(mutex) { return all || !inodes.empty(); }
  };
  struct OpenFile {
    v1::Entry entry;
    std::string primary;
    std::optional<uint64_t> length;  // of the tail, as last reported
  };

  absl::StatusOr<v1::Entry> Fetch(InodeId inode);
  absl::StatusOr<v1::Entry> TakeOrFetch(InodeId inode) {
    if (auto known = prefetched_.extract(inode)) return std::move(known.mapped());
    return Fetch(inode);
  }
  // Sorts a followed file by the state of its tail.
  void Use(InodeId inode, v1::Entry entry);
  absl::Status FetchStale();
  // Returns false if a primary has not confirmed a length. Its file is then stale.
  bool PollLengths(bool only_new);

  InvalidationLink& link_;
  const std::shared_ptr<Inbox> inbox_ = std::make_shared<Inbox>();
  absl::flat_hash_set<InodeId> watched_, followed_;
  std::set<InodeId> stale_;  // the followed files that the master must be asked about
  absl::flat_hash_map<InodeId, OpenFile> open_;
  absl::flat_hash_map<InodeId, v1::Entry> prefetched_;  // watched at the master, and unchanged
  std::vector<FileStatus> unreported_;
  Duration next_poll_{};
};

absl::StatusOr<v1::Entry> InvalidationWatcher::Fetch(InodeId inode) {
  const uint64_t refusals = link_.refusals_;
  const ClientId client = link_.session_.id();
  v1::GetAttributesRequest request;
  request.set_client_id(client.value());
  request.set_inode(inode.value());
  absl::StatusOr<v1::Entry> entry =
      link_.master_->Call(request, link_.clock_.Monotonic() + kWatcherTimeout);
  if (HasReason(entry.status(), v1::SESSION_EXPIRED)) {
    link_.session_.OnExpired(client);
    return MakeError(v1::NOT_READY, "the session has expired, and is being opened again");
  }
  // The master may not have registered the watch.
  if (entry.ok() && refusals != link_.refusals_) OnChanged({inode}, /*all=*/false);
  return entry;
}

void InvalidationWatcher::Prefetch(std::vector<InodeId> directories, std::vector<InodeId> files) {
  constexpr size_t kInodesPerRequest = 2048;
  while (!directories.empty() || !files.empty()) {
    std::vector<InodeId>& inodes = directories.empty() ? files : directories;
    v1::PlanSearchRequest request;
    request.set_client_id(link_.session_.id().value());
    request.set_skips_rotated(true);
    for (size_t i = 1; i <= std::min(inodes.size(), kInodesPerRequest); ++i)
      (directories.empty() ? request.mutable_files() : request.mutable_directories())
          ->Add(inodes[inodes.size() - i].value());
    const uint64_t refusals = link_.refusals_;
    const auto plan = link_.master_->Call(request, link_.clock_.Monotonic() + kWatcherTimeout);
    // Fetch asks for the other inodes one by one, and reports its own errors.
    if (!plan.ok() || refusals != link_.refusals_) return;
    const auto covered =
        static_cast<size_t>(std::max(plan->directories_size(), plan->files_size()));
    if (covered == 0 || covered > inodes.size()) return;
    inodes.resize(inodes.size() - covered);
    for (const v1::PlanSearchResponse::Directory& directory : plan->directories())
      if (const v1::Attributes& own = directory.attributes(); own.inode() != 0)
        *prefetched_[InodeId(own.inode())].mutable_attributes() = own;
    for (const v1::FilePlan& file : plan->files())
      if (file.has_attributes() && !file.attributes().rotated())
        prefetched_[InodeId(file.attributes().inode())] = EntryOfPlan(file);
  }
}

void InvalidationWatcher::Use(InodeId inode, v1::Entry entry) {
  open_.erase(inode);
  stale_.erase(inode);
  const v1::Chunk& tail = entry.tail();
  if (const FileStatus status = StatusAtMaster(entry); !status.growing)
    return unreported_.push_back(status);
  for (const v1::ServerAddress& replica : tail.replicas())
    if (tail.state() == v1::OPEN && replica.server_id() == tail.primary_id() &&
        !replica.address().empty()) {
      std::string primary = replica.address();
      open_[inode] = {std::move(entry), std::move(primary), std::nullopt};
      return;
    }
  stale_.insert(inode);  // the end of a recovery is not announced
}

ChangeWatcher::Changes InvalidationWatcher::AwaitChanges(Duration wait) {
  if (!open_.empty() || !stale_.empty())
    wait = std::min(wait, next_poll_ - link_.clock_.Monotonic());
  Changes changes;
  absl::flat_hash_set<InodeId> inodes;
  {
    absl::MutexLock lock(&inbox_->mutex);
    if (wait > Duration::zero() && unreported_.empty())
      AwaitUnlessInterrupted(inbox_->mutex,
                             absl::Condition(std::as_const(inbox_).get(), &Inbox::HasChanges), wait,
                             inbox_);
    changes.all = std::exchange(inbox_->all, false);
    inodes.swap(inbox_->inodes);
  }
  if (changes.all) {
    prefetched_.clear();
    watched_.clear();
    stale_.insert(followed_.begin(), followed_.end());
  }
  for (const InodeId inode : inodes) {
    prefetched_.erase(inode);
    if (watched_.erase(inode) != 0) changes.inodes.push_back(inode);
    if (followed_.contains(inode)) stale_.insert(inode);
  }
  return changes;
}

// The link delivers in order, so earlier invalidations arrive before any response.
absl::Status InvalidationWatcher::CatchUp() {
  next_poll_ = {};
  return Fetch(link_.session_.root()).status();
}

absl::Status InvalidationWatcher::FetchStale() {
  for (const InodeId inode : std::vector(stale_.begin(), stale_.end())) {
    absl::StatusOr<v1::Entry> entry = Fetch(inode);
    if (entry.ok()) {
      Use(inode, *std::move(entry));
    } else if (HasReason(entry.status(), v1::NO_ENTRY)) {
      Forget(inode);
      unreported_.push_back({.inode = inode});
    } else {
      return entry.status();
    }
  }
  return absl::OkStatus();
}

bool InvalidationWatcher::PollLengths(bool only_new) {
  const Duration deadline = link_.clock_.Monotonic() + kWatcherTimeout;
  std::vector<std::pair<InodeId, std::shared_ptr<PendingAnswer<TailLength>>>> answers;
  std::map<std::string, std::vector<LengthRequest>> by_primary;
  for (const auto& [inode, file] : open_) {
    if (only_new && file.length) continue;
    auto answer = std::make_shared<PendingAnswer<TailLength>>();
    answers.emplace_back(inode, answer);
    by_primary[file.primary].push_back(
        {Tail::Of(file.entry.tail()), deadline,
         [answer](absl::StatusOr<TailLength> length) { answer->Set(std::move(length)); }});
  }
  for (auto& [primary, requests] : by_primary)
    link_.chunks_.RequestLengths(primary, std::move(requests));
  bool are_confirmed = true;
  for (const auto& [inode, answer] : answers) {
    const absl::StatusOr<TailLength> length = answer->Take();
    OpenFile& file = open_.at(inode);
    if (!length.ok() || length->sealed) {
      stale_.insert(inode);
      are_confirmed = false;
    } else if (std::exchange(file.length, length->length) != length->length) {
      unreported_.push_back(ToFileStatus(file.entry, *length));
    }
  }
  return are_confirmed;
}

absl::Status InvalidationWatcher::PollFiles(std::vector<FileStatus>& changed) {
  const bool is_due = link_.clock_.Monotonic() >= next_poll_;
  absl::Status status = FetchStale();
  // A chunk that was parked or sealed is not announced, so ask the master at once.
  if (!PollLengths(/*only_new=*/!is_due) && status.ok()) status = FetchStale();
  for (const FileStatus& file : std::exchange(unreported_, {}))
    if (followed_.contains(file.inode) || file.type != v1::REGULAR) changed.push_back(file);
  const auto is_unknown = [](const auto& file) { return !file.second.length; };
  const auto unknown = std::ranges::find_if(open_, is_unknown);
  const bool is_settled = stale_.empty() && unknown == open_.end();
  if (is_due)
    next_poll_ = link_.clock_.Monotonic() +
                 std::max(is_settled ? kMinLengthPoll : kUnsettledRetry,
                          kLengthPollPerChunk * static_cast<int64_t>(open_.size()));
  if (!status.ok() || is_settled) return status;
  return MakeError(v1::TIMED_OUT,
                   StrCat("the size of inode=", stale_.empty() ? unknown->first : *stale_.begin(),
                          " could not be confirmed: too few of its chunkservers respond"));
}

InvalidationLink::InvalidationLink(std::unique_ptr<MasterClient> master, Session& session,
                                   ChunkClient& chunks, const Clock& clock)
    : master_(std::move(master)), session_(session), chunks_(chunks), clock_(clock) {
  master_->Watch(*this);
  master_->Adopt(session_.opening_response());
}

std::shared_ptr<ChangeWatcher> InvalidationLink::MakeWatcher() {
  return std::make_shared<InvalidationWatcher>(*this);
}

void InvalidationLink::OnChanged(const std::vector<InodeId>& inodes,
                                 absl::AnyInvocable<void() &&> ack) {
  {
    absl::MutexLock lock(&mutex_);
    for (InvalidationWatcher* const watcher : watchers_) watcher->OnChanged(inodes, /*all=*/false);
  }
  std::move(ack)();
}

void InvalidationLink::OnLost() {
  absl::MutexLock lock(&mutex_);
  for (InvalidationWatcher* const watcher : watchers_) watcher->OnChanged({}, /*all=*/true);
}

}  // namespace appendfs
