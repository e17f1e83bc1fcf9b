#include "fuse/files/lookup_pins.h"

#include <chrono>
#include <utility>
#include <vector>

#include "client/meta/path.h"

namespace appendfs::fuse {
namespace {

constexpr Duration kExpiryInterval = std::chrono::seconds(1);

// The kernel looks a name up twice if its cached entry is outdated, and a path may lead through
// symlinks. The limit keeps a thread that goes on to walk a tree from opening every file in it.
size_t MaxPinnedLookups(pid_t thread) { return thread == 0 ? 1024 : 16; }

}  // namespace

LookupPins::LookupPins(Client& client, const Clock& clock, std::unique_ptr<Executor> timer,
                       std::function<bool(pid_t)> is_blocked)
    : client_(client),
      clock_(clock),
      is_blocked_(std::move(is_blocked)),
      timer_(std::move(timer)) {}

void LookupPins::BeginRetry(pid_t thread) {
  absl::MutexLock lock(&mutex_);
  Retry& retry = retries_[thread];
  retry.lookups_left = MaxPinnedLookups(thread);
  retry.last_active = clock_.Monotonic();
  if (!std::exchange(is_timer_set_, true)) ExpireLater(*timer_);
}

void LookupPins::EndRetry(pid_t thread) {
  if (thread == 0) return;  // other threads with id 0 may still be retrying
  Retry ended;
  absl::MutexLock lock(&mutex_);
  if (auto node = retries_.extract(thread)) ended = std::move(node.mapped());
}

bool LookupPins::IsRetrying(pid_t thread) const {
  absl::MutexLock lock(&mutex_);
  const auto found = retries_.find(thread);
  return found != retries_.end() && found->second.lookups_left > 0;
}

absl::StatusOr<FileStatus> LookupPins::Lookup(
    pid_t thread, absl::FunctionRef<absl::StatusOr<FileStatus>()> lookup) {
  if (!IsRetrying(thread)) return lookup();
  for (int attempt = 1;; ++attempt) {
    absl::StatusOr<FileStatus> status = lookup();
    if (!status.ok() || (status->type != v1::REGULAR && status->type != v1::SYMLINK)) return status;
    if (status->doubtful_size) return status;  // opening a guess would wait for the cluster
    absl::StatusOr<Pin> pin = MakePin(*status);
    if (HasReason(pin.status(), v1::NO_ENTRY) && attempt < kMaxLookupAttempts) continue;
    // Any other error is left to the request that needs the inode.
    if (pin.ok()) AddPin(thread, *std::move(pin));
    return status;
  }
}

absl::StatusOr<LookupPins::Pin> LookupPins::MakePin(const FileStatus& status) {
  Pin pin{.status = status};
  if (status.type == v1::SYMLINK) {
    APPENDFS_ASSIGN_OR_RETURN(pin.target, client_.ReadLink(status.inode));
  } else {
    APPENDFS_ASSIGN_OR_RETURN(pin.file, client_.OpenInode(status.inode));
  }
  return pin;
}

void LookupPins::AddPin(pid_t thread, Pin pin) {
  Pin oldest;
  absl::MutexLock lock(&mutex_);
  const auto found = retries_.find(thread);
  if (found == retries_.end()) return;
  Retry& retry = found->second;
  if (retry.lookups_left > 0) --retry.lookups_left;
  retry.last_active = clock_.Monotonic();
  retry.pins.push_back(std::move(pin));
  if (retry.pins.size() <= MaxPinnedLookups(thread)) return;
  oldest = std::move(retry.pins.front());
  retry.pins.pop_front();
}

std::optional<LookupPins::Pin> LookupPins::Find(pid_t thread, InodeId inode) const {
  absl::MutexLock lock(&mutex_);
  const auto found = retries_.find(thread);
  if (found == retries_.end()) return std::nullopt;
  for (const Pin& pin : found->second.pins)
    if (pin.status.inode == inode) return pin;
  return std::nullopt;
}

void LookupPins::ExpireLater(Executor& timer) {
  timer.PostAfter(kExpiryInterval, [this, &timer] {
    if (Expire()) ExpireLater(timer);
  });
}

bool LookupPins::Expire() {
  std::vector<pid_t> blocked;
  {
    absl::MutexLock lock(&mutex_);
    for (const auto& [thread, retry] : retries_) blocked.push_back(thread);
  }
  std::erase_if(blocked, [this](pid_t thread) { return !is_blocked_(thread); });
  std::vector<Retry> expired;
  absl::MutexLock lock(&mutex_);
  const Duration now = clock_.Monotonic();
  for (const pid_t thread : blocked)
    if (const auto found = retries_.find(thread); found != retries_.end())
      found->second.last_active = now;
  for (auto at = retries_.begin(); at != retries_.end();) {
    const auto retry = at++;
    if (now - retry->second.last_active < kIdleTimeout) continue;
    expired.push_back(std::move(retry->second));
    retries_.erase(retry);
  }
  is_timer_set_ = !retries_.empty();
  return is_timer_set_;
}

}  // namespace appendfs::fuse
