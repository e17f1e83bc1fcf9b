#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "absl/synchronization/mutex.h"
#include "common/ids.h"
#include "common/str_cat.h"
#include "common/util/lru_map.h"

namespace appendfs {

// The names under which a client has recently seen inodes. A mount opens files by inode, and a
// spool needs their paths to label refused records. The result is only a label and may be out of
// date. Bounded in size. Thread-safe.
class PathCache {
 public:
  explicit PathCache(size_t capacity = 65'536) : names_(capacity) {}

  void Add(InodeId parent, std::string_view name, InodeId inode) {
    if (name == "." || name == "..") return;
    absl::MutexLock lock(&mutex_);
    names_[inode] = {parent, std::string(name)};
  }

  void Erase(InodeId inode) {
    absl::MutexLock lock(&mutex_);
    names_.Erase(inode);
  }

  // Returns "/web/app.log", or only its end ("app.log") if a parent directory is unknown. Returns
  // an empty string if the inode is unknown.
  std::string PathOf(InodeId inode, InodeId root) {
    constexpr int kMaxDepth = 64;  // bounds the walk, because outdated entries can form a cycle
    absl::MutexLock lock(&mutex_);
    std::string path;
    for (int depth = 0; inode != root && depth < kMaxDepth; ++depth) {
      const Name* const name = names_.Find(inode);
      if (name == nullptr) break;
      path = StrCat("/", name->name, path);
      inode = name->parent;
    }
    return inode == root || path.empty() ? path : path.substr(1);
  }

 private:
  struct Name {
    InodeId parent;
    std::string name;
  };

  absl::Mutex mutex_;
  LruMap<InodeId, Name> names_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
