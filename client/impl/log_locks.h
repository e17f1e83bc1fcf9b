#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "client/file_locks.h"
#include "client/impl/open_files.h"

namespace appendfs {

// Applies the locks on an open file to its log, so that the writers of a rotated file and of its
// successor exclude each other. Thread-safe.
class LogLocks final : public FileLocks {
 public:
  LogLocks(FileLocks& locks, const OpenFiles& files) : locks_(locks), files_(files) {}

  void Lock(const FileLock& lock, bool wait, std::shared_ptr<LockUser> user, Done done) override {
    locks_.Lock(OnLog(lock), wait, std::move(user), std::move(done));
  }
  void Unlock(const FileLock& lock, Done done) override {
    locks_.Unlock(OnLog(lock), std::move(done));
  }
  bool HasAny(const FileLock& lock) const override { return locks_.HasAny(OnLog(lock)); }
  absl::StatusOr<std::optional<Holder>> Test(const FileLock& lock) override {
    return locks_.Test(OnLog(lock));
  }

 private:
  FileLock OnLog(FileLock lock) const {
    if (const std::shared_ptr<FileState> state = files_.Find(lock.inode)) lock.inode = state->log;
    return lock;
  }

  FileLocks& locks_;
  const OpenFiles& files_;
};

}  // namespace appendfs
