#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "fuse/files/page_cache_read.h"
#include "fuse/kernel/attributes.h"
#include "fuse/kernel/caller.h"
#include "fuse/ops/deferred_reply.h"
#include "fuse/ops/follower_retry.h"
#include "fuse/ops/operations.h"
#include "fuse/ops/outage_guard.h"
#include "fuse/ops/own_remainders.h"
#include "fuse/ops/reply.h"

namespace appendfs::fuse {
namespace {

// A file can be gone although it is open: expiry ignores the opens of rotated files.
void ReplyReadError(fuse_req_t request, const absl::Status& status) {
  fuse_reply_err(request, HasReason(status, v1::NO_ENTRY) ? ESTALE : ToErrno(status));
}

// Serves a read of a handle that uses the page cache.
void FillPages(fuse_req_t request, const FileHandle& handle, uint64_t final_size, size_t size,
               off_t offset) {
  if (!StateOf(request).inodes.BeginCachedRead(handle.node(), final_size))
    return ReplyStatus(request, MakeError(v1::INPUT_OUTPUT, "the size of a sealed file changed"));
  const absl::StatusOr<Buffer> bytes =
      ReadForPageCache(handle.file(), final_size, static_cast<uint64_t>(offset), size);
  if (!bytes.ok()) return ReplyReadError(request, bytes.status());
  fuse_reply_buf(request, bytes->data(), bytes->size());
}

// Serves a read of a handle with direct I/O. Even that fills the page cache for sendfile(2),
// splice(2) and private mappings.
absl::StatusOr<Buffer> ReadDirectly(MountState& state, InodeId node, File& file, uint64_t begin,
                                    size_t size, bool fills_pages) {
  if (!fills_pages) {
    // No queued record can reach a rotated file.
    if (IsSealedNode(node) ||
        state.inodes.FindLogNode(state.offline == nullptr ? node : state.offline->NumberOf(file)))
      return file.Read(FileOffset(begin), size);
    return ReadAfterQueue(file, FileOffset(begin), size);
  }
  APPENDFS_ASSIGN_OR_RETURN(Buffer bytes, ReadToEndForPageCache(file, begin, size));
  if (bytes.size() == size || !state.inodes.HasWriter(node)) return bytes;
  // The kernel fills the rest with zeros, which writes through a log node would put inside the
  // file.
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, state.Stat(node));
  if (!status.rotated) return bytes;
  return MakeError(v1::NO_ENTRY, "the file has been rotated: open it by its new name");
}

// Prefetching the next bytes into the CPU cache between requests is not worth it: 1 MiB reads from
// memory gain a sixth, and 128 KiB reads gain nothing.
void Read(fuse_req_t request, fuse_ino_t node, size_t size, off_t offset, fuse_file_info* info) {
  const std::shared_ptr<FileHandle> handle = FileOf(request, info);
  if (absl::Status locks_status = handle->CheckLocks(); !locks_status.ok())
    return ReplyStatus(request, locks_status);
  if (handle->is_read_unchecked()) {
    if (absl::Status may = OutageGuard(request).CheckLateRead(handle->target()); !may.ok())
      return ReplyStatus(request, may);
    handle->OnReadChecked();
  }
  if (const auto final_size = handle->cached_size())
    return FillPages(request, *handle, *final_size, size, offset);
  MountState& state = StateOf(request);
  const InodeId inode = state.inodes.ToInode(node);
  const auto begin = static_cast<uint64_t>(offset);
  const InodeId id = state.inodes.ToId(node);
  const absl::StatusOr<std::shared_ptr<File>> file = state.FileToRead(id, handle);
  if (!file.ok()) return ReplyReadError(request, file.status());
  if (begin + size > (*file)->known_size()) ShowRemainder(*handle);
  const absl::StatusOr<Buffer> bytes = RetryForFollower(
      state,
      [&] {
        return ReadDirectly(state, id, **file, begin, size, /*fills_pages=*/info->lock_owner == 0);
      },
      [&] { return state.followers.IsFollowingRead(inode, info->fh, begin + size); });
  if (!bytes.ok()) return ReplyReadError(request, bytes.status());
  if (bytes->empty()) state.followers.OnEndOfFile(inode, info->fh, begin);
  if (state.offline != nullptr && !bytes->empty())
    state.offline->OnSizeReported(state.offline->NumberOf(**file), begin + bytes->size());
  fuse_reply_buf(request, bytes->data(), bytes->size());
}

// As on any filesystem, a write by an unprivileged user clears the setuid and setgid bits. With
// direct I/O, the kernel leaves that to the daemon.
absl::Status DropSetId(MountState& state, InodeId node) {
  const auto stat = [&]() -> absl::StatusOr<FileStatus> {
    APPENDFS_ASSIGN_OR_RETURN(const FileStatus own, state.Stat(node));
    // Record the current mode: once the bits are cleared, the next write needs no stat.
    return state.inodes.Observe(own).rotated ? state.StatLog(node) : own;
  };
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, stat());
  const uint32_t mode = ModeAfterWrite(status.mode);
  if (mode == status.mode) return absl::OkStatus();
  APPENDFS_RETURN_IF_ERROR(state.client.SetAttributes(status.inode, {.mode = mode}).status());
  return stat().status();
}

void Write(fuse_req_t request, fuse_ino_t node, const char* bytes, size_t size, off_t offset,
           fuse_file_info* info) {
  // Reject writeback from a shared mapping, because a dirty page also contains the unchanged bytes
  // around the modified ones.
  if (info->writepage) {
    fuse_reply_err(request, EPERM);
    return;
  }
  MountState& state = StateOf(request);
  const InodeId inode = state.inodes.ToInode(node);
  if (fuse_req_ctx(request)->uid != 0 && state.inodes.HasSetId(inode)) {
    if (absl::Status dropped = DropSetId(state, inode); !dropped.ok())
      return ReplyStatus(request, dropped);
  }
  // `flags` are the descriptor's current flags, not those of the open. The offset of an O_APPEND
  // write comes from a possibly stale size, and is ignored.
  FileHandle::WriteMode mode = {
      .append = (info->flags & O_APPEND) != 0,
      .durable = state.options.ack == Ack::kCommit || (info->flags & (O_DSYNC | O_SYNC)) != 0,
      .spooled = state.spool.active(),
      .durability = state.SyncDurability(),
      .is_whole_call = [caller = fuse_req_ctx(request)->pid, size] {
        return IsInWriteOf(caller, size);
      }};
  // O_RDWR without O_APPEND is the mode of temporary files and databases, not of logs.
  if (state.options.lines && !mode.durable &&
      (mode.append || (info->flags & O_ACCMODE) == O_WRONLY)) {
    mode.max_held_bytes = state.client.options().queue_bytes / 2;
    mode.owner = info->lock_owner;
    if (!mode.append || (info->flags & O_ACCMODE) != O_WRONLY)
      mode.observer = fuse_req_ctx(request)->pid;
  }
  // A reported size can lack records, as in an outage. RWF_APPEND then looks like an overwrite.
  if (!mode.append && state.inodes.IsLaggingEnd(inode, static_cast<uint64_t>(offset)))
    mode.append = IsInAppendingWrite(fuse_req_ctx(request)->pid);
  if (const auto log_node = mode.append ? std::nullopt : state.inodes.FindLogNode(inode))
    mode.targets_rotated_size = log_node->rotated.size == static_cast<uint64_t>(offset) &&
                                IsInPlainWrite(fuse_req_ctx(request)->pid);
  // A write at another offset usually fails, and must not be mistaken for a remote append.
  if (state.local_changes != nullptr &&
      (mode.append || static_cast<uint64_t>(offset) == state.inodes.KernelSize(inode)))
    state.local_changes->OnWrite(inode, size);
  const std::shared_ptr<FileHandle> handle = FileOf(request, info);
  QueueRemaindersBeforeWrite(request, node, *handle, info->lock_owner);
  handle->SetLastWriter(fuse_req_ctx(request)->pid);
  if (mode.observer && size > 0 && bytes[size - 1] != '\n')
    state.line_holders.Add(state.LogOf(inode), handle);
  handle->Write(
      static_cast<uint64_t>(offset), std::string_view(bytes, size), std::move(mode),
      [reply = DeferredReply(request)](const absl::StatusOr<size_t>& written) {
        reply.SendWritten(written);
      },
      {.request = RequestJournal::Current(), .interruption = Interruption::OfThisThread()});
}

void Fsync(fuse_req_t request, fuse_ino_t node, int, fuse_file_info* info) {
  const std::shared_ptr<FileHandle> handle = FileOf(request, info);
  QueueRemaindersBeforeSync(request, node, *handle);
  handle->Sync([reply = DeferredReply(request)](const absl::Status& status) { reply.Send(status); },
               StateOf(request).SyncDurability());
}

void Flush(fuse_req_t request, fuse_ino_t, fuse_file_info* info) {
  const std::shared_ptr<FileHandle> handle = FileOf(request, info);
  // Closing any descriptor releases all of the process's record locks on the file.
  const FileLock locked{.inode = handle->target(), .owner = info->lock_owner};
  MountState& state = StateOf(request);
  FileLocks& locks = state.client.locks();
  // Locks belong to the log, but reading another of its files must not release a writer's.
  const auto has_locked_here = [&](const FileHandle& other) {
    return other.TracksLock({.inode = other.target(), .owner = locked.owner}) &&
           !state.IsOtherFile(other.inode(), handle->inode()) &&
           IsSealedNode(other.node()) == IsSealedNode(handle->node());
  };
  const bool had_locks = locks.HasAny(locked) && (handle->access() != WriteAccess::kNone ||
                                                  state.files.AnyOf(has_locked_here));
  handle->ForgetRecordLocks(info->lock_owner);
  // Every child that exits closes an inherited descriptor, which must not end its parent's line.
  handle->QueueRemainder(had_locks ? std::nullopt : std::optional(info->lock_owner));
  if (!had_locks && handle->access() == WriteAccess::kNone) {
    fuse_reply_err(request, 0);
    return;
  }
  // A killed program does not wait for its writes. They continue in the background.
  const bool waits = handle->file().queued_bytes() > 0 || handle->file().spooled_bytes() > 0;
  const bool killed = waits && DiesOfSignal(fuse_req_ctx(request)->pid);
  // A process with a lock is excluded, because the next holder must see what it has written.
  if (waits && !killed && !had_locks && state.inherited != nullptr &&
      state.SyncDurability() == DurabilityLevel::kOnServers) {
    const pid_t caller = fuse_req_ctx(request)->pid;
    return state.inherited->Close(
        handle, caller, ProcessOf(caller),
        [reply = DeferredReply(request)](const absl::Status& status) { reply.Send(status); });
  }
  auto close = [handle, killed, durability = state.SyncDurability(),
                reply = DeferredReply(request)] {
    if (killed) return reply.Send(absl::OkStatus());
    handle->Close([reply](const absl::Status& status) { reply.Send(status); }, durability);
  };
  // Locks owned by the open file description are dropped at its release, which follows immediately.
  const std::vector<FileLock> tracked = handle->TrackedLocks();
  const bool unlocks =
      had_locks ||
      (killed && std::any_of(tracked.begin(), tracked.end(),
                             [&locks](const FileLock& lock) { return locks.HasAny(lock); }));
  if (unlocks) MountState::WaitToUnlock(handle->file(), state.SyncDurability(), killed);
  if (!had_locks) return close();
  locks.Unlock(locked, [close](const absl::StatusOr<LockOutcome>&) { close(); });
}

// Returns the size of the file that a handle shows, with all that this mount has written to it.
absl::StatusOr<uint64_t> SizeAfterQueue(fuse_req_t request, fuse_ino_t kernel_id,
                                        const fuse_file_info* info) {
  MountState& state = StateOf(request);
  const InodeId node = state.inodes.ToId(kernel_id);
  if (IsSealedNode(node) || state.inodes.FindLogNode(node)) {
    APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, state.Stat(node));
    return status.size;
  }
  const std::shared_ptr<FileHandle> handle = FileOf(request, info);
  ShowRemainder(*handle);
  OutageGuard(request).LimitWait();
  APPENDFS_ASSIGN_OR_RETURN(const auto file, state.FileToRead(node, handle));
  APPENDFS_RETURN_IF_ERROR(WaitForQueue(*file));
  return file->Size();
}

// Space cannot be reserved. Extending the file is rejected, and a range within the file is a no-op.
void Allocate(fuse_req_t request, fuse_ino_t node, int mode, off_t offset, off_t length,
              fuse_file_info* info) {
  if (mode != 0)
    return ReplyStatus(request, MakeError(v1::NOT_SUPPORTED, "fallocate in this mode"));
  const absl::StatusOr<uint64_t> size = SizeAfterQueue(request, node, info);
  if (!size.ok()) return ReplyStatus(request, size.status());
  const bool grows = static_cast<uint64_t>(offset) + static_cast<uint64_t>(length) > *size;
  ReplyStatus(request, grows ? MakeError(v1::NOT_PERMITTED, "only appending makes a file grow")
                             : absl::OkStatus());
}

// The kernel forwards only SEEK_DATA and SEEK_HOLE. Files have no holes.
void Seek(fuse_req_t request, fuse_ino_t node, off_t offset, int whence, fuse_file_info* info) {
  const absl::StatusOr<uint64_t> size = SizeAfterQueue(request, node, info);
  if (!size.ok()) return ReplyStatus(request, size.status());
  const off_t end = static_cast<off_t>(*size);
  if (offset < 0 || offset >= end) {
    fuse_reply_err(request, ENXIO);
  } else {
    fuse_reply_lseek(request, whence == SEEK_DATA ? offset : end);
  }
}

}  // namespace

void AddDataOperations(fuse_lowlevel_ops& operations) {
  operations.read = Read;
  operations.write = Write;
  operations.fsync = Fsync;
  operations.flush = Flush;
  operations.fallocate = Allocate;
  operations.lseek = Seek;
}

}  // namespace appendfs::fuse
