#pragma once

#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "fuse/files/file_handle.h"

namespace appendfs::fuse {

// Finds, by log id, the handles whose unfinished line a request on another handle may have to queue
// (FileHandle::RemainderObserver). Owned by MountState; thread-safe.
class LineHolders {
 public:
  // Adds a handle that may hold such a line from now until its release.
  void Add(InodeId log, const std::shared_ptr<FileHandle>& handle) {
    absl::MutexLock lock(&mutex_);
    if (logs_.emplace(handle.get(), log).second) handles_.emplace(log, handle);
  }
  void Remove(const FileHandle& handle) {
    absl::MutexLock lock(&mutex_);
    const auto log = logs_.extract(&handle);
    if (log.empty()) return;
    auto at = handles_.lower_bound(log.mapped());
    while (at->second.get() != &handle) ++at;
    handles_.erase(at);
  }
  bool empty() const {
    absl::MutexLock lock(&mutex_);
    return logs_.empty();
  }
  // Returns the handles that hold such a line now.
  std::vector<std::shared_ptr<FileHandle>> Find(InodeId log) const {
    std::vector<std::shared_ptr<FileHandle>> found;
    absl::MutexLock lock(&mutex_);
    for (auto [at, end] = handles_.equal_range(log); at != end; ++at)
      if (at->second->RemainderObserver()) found.push_back(at->second);
    return found;
  }

 private:
  mutable absl::Mutex mutex_;
  std::map<const FileHandle*, InodeId> logs_ ABSL_GUARDED_BY(mutex_);
  std::multimap<InodeId, std::shared_ptr<FileHandle>> handles_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs::fuse
