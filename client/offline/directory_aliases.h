#pragma once

#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "client/appendfs.h"

namespace appendfs {

// The directories that were made during an outage and that the kernel still knows by their
// provisional number. They keep that number until the kernel forgets it. With another number the
// kernel would take the directory for removed, which breaks getcwd(3) and detaches mounts on it.
//
// Also passes the cluster's invalidations on to a Leaseholder, under both numbers. Thread-safe.
class DirectoryAliases final : public Client::Leaseholder {
 public:
  void Add(InodeId node, InodeId inode) {
    absl::MutexLock lock(&mutex_);
    if (nodes_.try_emplace(inode, node).second) inodes_[node] = inode;
  }
  void Erase(InodeId node) {
    absl::MutexLock lock(&mutex_);
    if (const auto alias = inodes_.extract(node)) nodes_.erase(alias.mapped());
  }
  // Each returns its argument if that has no alias.
  InodeId NodeOf(InodeId inode) const { return Translate(&DirectoryAliases::nodes_, inode); }
  InodeId InodeOf(InodeId node) const { return Translate(&DirectoryAliases::inodes_, node); }

  // Call it while this object is not the cluster's Leaseholder.
  void ForwardTo(Leaseholder* next) { next_ = next; }
  void OnChanged(const std::vector<InodeId>& inodes, absl::AnyInvocable<void() &&> done) override {
    std::vector<InodeId> all = inodes;
    for (const InodeId inode : inodes)
      if (const InodeId node = NodeOf(inode); node != inode) all.push_back(node);
    next_->OnChanged(all, std::move(done));
  }
  void OnLost() override { next_->OnLost(); }

 private:
  using Map = absl::flat_hash_map<InodeId, InodeId>;

  InodeId Translate(Map DirectoryAliases::*map, InodeId from) const {
    absl::MutexLock lock(&mutex_);
    const auto found = (this->*map).find(from);
    return found == (this->*map).end() ? from : found->second;
  }

  Leaseholder* next_ = nullptr;
  mutable absl::Mutex mutex_;
  Map nodes_ ABSL_GUARDED_BY(mutex_), inodes_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
