#pragma once

#include <algorithm>
#include <cstddef>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "common/ids.h"
#include "common/util/lru_map.h"
#include "proto/master.pb.h"

namespace appendfs {

// Predicts which small files a program opens next, so that one request opens them all. As with
// read-ahead, the window grows while the opens follow the order of a listing. Thread-safe.
class OpenAhead {
 public:
  void OnListed(const v1::ReadDirectoryResponse& page) {
    absl::MutexLock lock(&mutex_);
    InodeId previous;
    for (const v1::DirectoryEntry& file : page.entries()) {
      if (file.type() != v1::REGULAR || file.entry().attributes().sealed_bytes() > kMaxSealedBytes)
        continue;
      if (previous) next_[previous] = InodeId(file.inode());
      previous = InodeId(file.inode());
    }
  }

  // Call it for an open that needs a request. Returns the files to open together with it.
  std::vector<InodeId> FilesAfter(InodeId inode) {
    absl::MutexLock lock(&mutex_);
    const size_t* const expected = windows_.Find(inode);
    const size_t window = expected == nullptr ? 0 : *expected;
    windows_.Erase(inode);
    std::vector<InodeId> files;
    const InodeId* next = next_.Find(inode);
    for (; next != nullptr && files.size() < window; next = next_.Find(*next))
      files.push_back(*next);
    if (next != nullptr) windows_[*next] = std::clamp<size_t>(2 * window, 1, kMaxWindow);
    return files;
  }

 private:
  static constexpr uint64_t kMaxSealedBytes = 1 << 20;
  static constexpr size_t kMaxWindow = 64;

  absl::Mutex mutex_;
  LruMap<InodeId, InodeId> next_ ABSL_GUARDED_BY(mutex_){32'768};
  // For each sequence of opens: the file at which it needs its next request, and that one's window.
  LruMap<InodeId, size_t> windows_ ABSL_GUARDED_BY(mutex_){64};
};

}  // namespace appendfs
