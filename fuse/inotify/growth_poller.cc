#include "fuse/inotify/growth_poller.h"

#include <glog/logging.h>

#include <algorithm>
#include <string>

#include "absl/container/flat_hash_set.h"
#include "common/rate_limited_log.h"

namespace appendfs::fuse {
namespace {

constexpr size_t kMaxPollThreads = 8;
// The master does not announce that a tail was parked, so a file that has stopped growing is
// checked for that at this interval.
constexpr Duration kRestCheckInterval = std::chrono::seconds(10);
constexpr Duration kReconnectInterval = std::chrono::seconds(10);
// A listing gets all sizes with one message per primary. It is used for at least this many growing
// files, unless their directory has too many other names.
constexpr size_t kMinFilesForListing = 8;
constexpr size_t kMaxNamesPerListedFile = 20;

}  // namespace

bool GrowthPoller::IsAtRest(InodeId inode, std::optional<uint64_t> cache_version) const {
  return cache_version && state_.client.LeaseOfStatus(*cache_version, inode) > Duration::zero();
}

void GrowthPoller::SetFiles(PolledFiles files, std::vector<Event> name_events) {
  absl::MutexLock lock(&mutex_);
  for (Event& event : name_events) post_(std::move(event));
  absl::flat_hash_map<InodeId, Tracked> next;
  for (auto& [inode, file] : files) {
    Tracked& tracked = next[inode];
    if (const auto old = files_.find(inode); old != files_.end()) {
      tracked = std::move(old->second);
      tracked.file.name = std::move(file.name);
      tracked.file.directory_names = file.directory_names;
      continue;
    }
    if (!IsAtRest(inode, file.cache_version)) file.cache_version.reset();
    tracked.file = std::move(file);
    tracked.next_rest_check = state_.clock.Monotonic() + kRestCheckInterval;
  }
  files_ = std::move(next);
}

void GrowthPoller::Poll() {
  absl::MutexLock lock(&mutex_);
  const Duration now = state_.clock.Monotonic();
  absl::flat_hash_map<InodeId, std::vector<InodeId>> by_directory;
  for (auto& [inode, tracked] : files_) {
    if (tracked.in_flight || IsAtRest(inode, tracked.file.cache_version)) continue;
    tracked.in_flight = true;
    if (tracked.file.cache_version || now >= tracked.next_rest_check) {
      tracked.file.cache_version.reset();
      tracked.next_rest_check = now + kRestCheckInterval;
      Start({.inodes = {inode}, .checks_rest = true});
    } else {
      by_directory[tracked.file.name.directory].push_back(inode);
    }
  }
  for (auto& [directory, inodes] : by_directory) {
    if (directory && inodes.size() >= kMinFilesForListing &&
        files_[inodes[0]].file.directory_names <= inodes.size() * kMaxNamesPerListedFile) {
      Start({std::move(inodes), directory});
    } else {
      for (const InodeId inode : inodes) Start({{inode}});
    }
  }
}

void GrowthPoller::Start(Request request) {
  workers_.PostWithThreads(std::min(++unfinished_requests_, kMaxPollThreads),
                           [this, request = std::move(request)] { Run(request); });
}

void GrowthPoller::Run(const Request& request) {
  const InterruptionScope interruption(&stop_);
  if (!stop_.fired()) Execute(request);
  absl::MutexLock lock(&mutex_);
  --unfinished_requests_;
  for (const InodeId inode : request.inodes)
    if (const auto tracked = files_.find(inode); tracked != files_.end())
      tracked->second.in_flight = false;
}

// Errors are ignored, because the next poll repeats the request.
void GrowthPoller::Execute(const Request& request) {
  Client& client = request.checks_rest ? state_.client : PollingClient();
  // The listings of the mount's own client do not have the current sizes.
  if (!request.directory || &client == &state_.client) {
    std::optional<uint64_t> cache_version;
    if (request.checks_rest) cache_version = client.DrawTicket();
    for (const InodeId inode : request.inodes)
      if (const absl::StatusOr<FileStatus> status = client.Stat(inode); status.ok())
        OnStatus(*status, cache_version);
    return;
  }
  const absl::flat_hash_set<InodeId> requested(request.inodes.begin(), request.inodes.end());
  for (std::string after;;) {
    const absl::StatusOr<DirectoryPage> page =
        client.ReadDirectory(request.directory, after, kListingPageEntries, /*with_status=*/true);
    if (!page.ok()) return;
    for (const DirectoryEntry& entry : page->entries)
      if (entry.status && requested.contains(entry.inode)) OnStatus(*entry.status, std::nullopt);
    if (page->end || page->entries.empty()) return;
    after = page->entries.back().name;
  }
}

void GrowthPoller::OnStatus(const FileStatus& status, std::optional<uint64_t> cache_version) {
  absl::MutexLock lock(&mutex_);
  const auto found = files_.find(status.inode);
  if (found == files_.end()) return;
  Tracked& tracked = found->second;
  if (IsAtRest(status.inode, cache_version)) tracked.file.cache_version = cache_version;
  const uint64_t old_size = std::exchange(tracked.file.size, status.size);
  if (status.size == old_size) return;
  tracked.next_rest_check = state_.clock.Monotonic() + kRestCheckInterval;
  if (!state_.local_changes->ExplainsGrowth(status.inode, status.size - old_size))
    post_({Event::Kind::kModify, status, tracked.file.name});
}

Client& GrowthPoller::PollingClient() {
  {
    absl::MutexLock lock(&mutex_);
    if (client_ != nullptr) return *client_;
    if (state_.clock.Monotonic() < next_connect_) return state_.client;
    next_connect_ = Duration::max();  // only one thread connects
  }
  absl::StatusOr<std::unique_ptr<Client>> connected = connect_();
  absl::MutexLock lock(&mutex_);
  if (connected.ok()) return *(client_ = *std::move(connected));
  if (!stop_.fired()) {
    APPENDFS_LOG_EVERY(WARNING, 60)
        << "cannot open the session that polls for inotify events, so the "
        << "mount's own is used: " << connected.status().message();
  }
  next_connect_ = state_.clock.Monotonic() + kReconnectInterval;
  return state_.client;
}

}  // namespace appendfs::fuse
