#pragma once

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"

namespace appendfs::fuse {

// Owns the handles that the kernel refers to by id (fuse_file_info::fh), from open until release,
// or until the mount ends if they are never released. Thread-safe.
template <class Handle>
class HandleSet {
 public:
  void Add(uint64_t id, std::shared_ptr<Handle> handle) {
    absl::MutexLock lock(&mutex_);
    handles_[id] = std::move(handle);
  }
  // Find and Remove return null for an unknown id.
  std::shared_ptr<Handle> Find(uint64_t id) const {
    absl::MutexLock lock(&mutex_);
    const auto found = handles_.find(id);
    return found == handles_.end() ? nullptr : found->second;
  }
  std::shared_ptr<Handle> Remove(uint64_t id) {
    absl::MutexLock lock(&mutex_);
    auto node = handles_.extract(id);
    return node.empty() ? nullptr : std::move(node.mapped());
  }
  std::vector<std::shared_ptr<Handle>> All() const {
    absl::MutexLock lock(&mutex_);
    std::vector<std::shared_ptr<Handle>> all;
    for (const auto& [id, handle] : handles_) all.push_back(handle);
    return all;
  }
  size_t size() const {
    absl::MutexLock lock(&mutex_);
    return handles_.size();
  }

 private:
  mutable absl::Mutex mutex_;
  absl::flat_hash_map<uint64_t, std::shared_ptr<Handle>> handles_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs::fuse
