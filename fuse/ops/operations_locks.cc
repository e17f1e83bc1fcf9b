#include <fcntl.h>
#include <sys/file.h>

#include <cerrno>
#include <memory>
#include <utility>

#include "client/offline/deferred_file.h"
#include "common/interruption.h"
#include "common/rate_limited_log.h"
#include "fuse/ops/deferred_reply.h"
#include "fuse/ops/operations.h"
#include "fuse/ops/outage_guard.h"
#include "fuse/ops/own_remainders.h"
#include "fuse/ops/reply.h"

namespace appendfs::fuse {
namespace {

// The kernel releases a file, and with it its flock, shortly after close(2) returns. A non-blocking
// flock therefore retries a few times at this interval.
constexpr Duration kFlockRetryInterval = std::chrono::milliseconds(5);
constexpr int kFlockAttempts = 5;

LockSpan SpanOf(const struct flock& requested) {
  const auto first = static_cast<uint64_t>(requested.l_start);
  if (requested.l_len == 0) return {.first = first};
  return {.first = first, .last = first + static_cast<uint64_t>(requested.l_len) - 1};
}

FileLock RecordLock(const FileHandle& handle, const fuse_file_info& info,
                    const struct flock& requested) {
  return {.inode = handle.lock_target(),
          .owner = info.lock_owner,
          .span = SpanOf(requested),
          .mode = requested.l_type == F_WRLCK ? LockMode::kExclusive : LockMode::kShared,
          .pid = requested.l_pid};
}

// The errno alone does not tell why a file has no locks here.
int ErrnoOfFailure(const absl::Status& status) {
  if (HasReason(status, v1::NOT_SUPPORTED)) {
    APPENDFS_LOG_EVERY(WARNING, 60) << "a lock is refused: " << status.message();
  }
  return ToErrno(status);
}

int ErrnoOf(const absl::StatusOr<LockOutcome>& outcome) {
  if (!outcome.ok()) return ErrnoOfFailure(outcome.status());
  switch (*outcome) {
    case LockOutcome::kGranted: return 0;
    case LockOutcome::kCollides: return EAGAIN;
    case LockOutcome::kDeadlock: return EDEADLK;
  }
  return EIO;
}

// The master's locks belong to the log, which the client knows only of an open file. Returns false
// if it has replied with an error.
bool OpenIfDeferred(fuse_req_t request, FileHandle& handle) {
  DeferredFile* const deferred = AsDeferred(handle.file());
  if (deferred == nullptr || StateOf(request).local_locks) return true;
  absl::Status opened = OutageGuard(request).CheckLateRead(handle);
  if (opened.ok()) opened = deferred->Open(StateOf(request).client).status();
  if (!opened.ok()) ReplyStatus(request, opened);
  return opened.ok();
}

void GetLock(fuse_req_t request, fuse_ino_t, fuse_file_info* info, struct flock* requested) {
  const std::shared_ptr<FileHandle> handle = FileOf(request, info);
  if (!OpenIfDeferred(request, *handle)) return;
  const auto holder = StateOf(request).locks().Test(RecordLock(*handle, *info, *requested));
  if (!holder.ok()) {
    fuse_reply_err(request, ErrnoOfFailure(holder.status()));
    return;
  }
  struct flock answer = *requested;
  answer.l_whence = SEEK_SET;
  if (!*holder) {
    answer.l_type = F_UNLCK;
  } else {
    const FileLock& lock = (*holder)->lock;
    answer.l_type = lock.mode == LockMode::kExclusive ? F_WRLCK : F_RDLCK;
    answer.l_start = static_cast<off_t>(lock.span.first);
    answer.l_len =
        lock.span.last == UINT64_MAX ? 0 : static_cast<off_t>(lock.span.last - lock.span.first + 1);
    // Report no PID for a lock of another mount, since that process may be on another host.
    answer.l_pid = (*holder)->ours ? lock.pid : 0;
  }
  fuse_reply_lock(request, &answer);
}

void Unlock(fuse_req_t request, FileHandle& handle, const FileLock& lock) {
  handle.QueueRemainder();
  QueueSyncedLinesOfCaller(StateOf(request));
  handle.OnUnlock(lock);
  StateOf(request).WaitToUnlock(handle.file(), DurabilityLevel::kOnServers, /*killed=*/false);
  StateOf(request).locks().Unlock(
      lock, [reply = DeferredReply(request)](const absl::StatusOr<LockOutcome>& outcome) {
        reply.SendErrno(ErrnoOf(outcome));
      });
}

void Lock(fuse_req_t request, FileHandle& handle, const FileLock& lock, bool wait) {
  if (!OpenIfDeferred(request, handle)) return;
  handle.TrackLock(lock);
  StateOf(request).locks().Lock(
      lock, wait, handle.lock_user(),
      [reply = DeferredReply(request)](const absl::StatusOr<LockOutcome>& outcome) {
        reply.SendErrno(ErrnoOf(outcome));
      });
}

// Tries to take the lock without waiting for its holder. Blocks until the response arrives.
absl::StatusOr<LockOutcome> Try(FileLocks& locks, FileHandle& handle, const FileLock& lock) {
  auto pending = std::make_shared<PendingAnswer<LockOutcome>>();
  locks.Lock(lock, /*wait=*/false, handle.lock_user(),
             [pending](absl::StatusOr<LockOutcome> outcome) { pending->Set(std::move(outcome)); });
  return pending->Take();
}

void SetLock(fuse_req_t request, fuse_ino_t, fuse_file_info* info, struct flock* requested,
             int sleep) {
  const std::shared_ptr<FileHandle> handle = FileOf(request, info);
  const FileLock lock = RecordLock(*handle, *info, *requested);
  if (requested->l_type == F_UNLCK) return Unlock(request, *handle, lock);
  Lock(request, *handle, lock, sleep != 0);
}

void Flock(fuse_req_t request, fuse_ino_t, fuse_file_info* info, int operation) {
  const std::shared_ptr<FileHandle> handle = FileOf(request, info);
  const FileLock lock{
      .inode = handle->lock_target(),
      .whole_file = true,
      .owner = handle->FlockOwner(info->fh),
      .mode = (operation & LOCK_EX) != 0 ? LockMode::kExclusive : LockMode::kShared};
  if ((operation & LOCK_UN) != 0) return Unlock(request, *handle, lock);
  if ((operation & LOCK_NB) == 0) return Lock(request, *handle, lock, /*wait=*/true);
  if (!OpenIfDeferred(request, *handle)) return;
  handle->TrackLock(lock);
  FileLocks& locks = StateOf(request).locks();
  absl::StatusOr<LockOutcome> outcome = Try(locks, *handle, lock);
  for (int attempt = 1;
       attempt < kFlockAttempts && outcome.ok() && *outcome == LockOutcome::kCollides; ++attempt) {
    if (!SleepUnlessInterrupted(kFlockRetryInterval)) break;
    outcome = Try(locks, *handle, lock);
  }
  fuse_reply_err(request, ErrnoOf(outcome));
}

}  // namespace

void AddLockOperations(fuse_lowlevel_ops& operations) {
  operations.getlk = GetLock;
  operations.setlk = SetLock;
  operations.flock = Flock;
}

}  // namespace appendfs::fuse
