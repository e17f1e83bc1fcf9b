#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "client/file_locks.h"
#include "client/offline/offline_namespace.h"

namespace appendfs {

// Forwards lock requests with real inode numbers. A lock on a pending file waits until its path has
// been resolved, because only the master can grant it. Thread-safe.
class OfflineLocks final : public FileLocks {
 public:
  OfflineLocks(FileLocks& cluster, OfflineNamespace& local) : cluster_(cluster), local_(local) {}

  void Lock(const FileLock& lock, bool wait, std::shared_ptr<LockUser> user, Done done) override {
    absl::StatusOr<InodeId> inode = local_.AwaitRealInode(lock.inode);
    while (wait && HasReason(inode.status(), v1::TIMED_OUT))
      inode = local_.AwaitRealInode(lock.inode);
    if (!inode.ok()) return std::move(done)(inode.status());
    cluster_.Lock(WithInode(lock, *inode), wait, std::move(user), std::move(done));
  }
  void Unlock(const FileLock& lock, Done done) override {
    const absl::StatusOr<InodeId> inode = local_.RealInode(lock.inode);
    if (!inode.ok()) return std::move(done)(LockOutcome::kGranted);  // nothing can be locked yet
    cluster_.Unlock(WithInode(lock, *inode), std::move(done));
  }
  bool HasAny(const FileLock& lock) const override {
    const absl::StatusOr<InodeId> inode = local_.RealInode(lock.inode);
    return inode.ok() && cluster_.HasAny(WithInode(lock, *inode));
  }
  absl::StatusOr<std::optional<Holder>> Test(const FileLock& lock) override {
    APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, local_.AwaitRealInode(lock.inode));
    return cluster_.Test(WithInode(lock, inode));
  }

 private:
  static FileLock WithInode(FileLock lock, InodeId inode) {
    lock.inode = inode;
    return lock;
  }

  FileLocks& cluster_;
  OfflineNamespace& local_;
};

}  // namespace appendfs
