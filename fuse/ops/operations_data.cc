#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "client/spool/provisional_inode.h"
#include "fuse/files/page_cache_read.h"
#include "fuse/kernel/attributes.h"
#include "fuse/kernel/caller.h"
#include "fuse/ops/deferred_reply.h"
#include "fuse/ops/follower_retry.h"
#include "fuse/ops/operations.h"
#include "fuse/ops/outage_guard.h"
#include "fuse/ops/own_remainders.h"
#include "fuse/ops/page_fills.h"
#include "fuse/ops/reply.h"

namespace appendfs::fuse {
namespace {

bool IsBlockedByQuota(MountState& state, InodeId node) {
  return state.offline != nullptr && !IsSealedNode(node) &&
         state.offline->FindPendingBytes(node, state.LogOf(node)).is_blocked;
}

// Returns true if an open or a size of the node may have come from memory. Its reads then never
// time out, because programs take a failed read for the end of the file, or fill their copy with
// zeros. Other reads must, because the chunk that they need may be lost for good. Blocks.
bool HasPromisedData(MountState& state, InodeId node) {
  if (state.offline == nullptr) return false;
  state.Stat(node).IgnoreError();  // it makes a guess if the cluster still cannot tell the size
  return state.offline->MayHaveGuessed() ||
         state.offline->FindPendingBytes(node, state.LogOf(node)).bytes > 0;
}

// Serves read(2) for a handle with direct I/O.
absl::StatusOr<Buffer> ReadDirectly(MountState& state, InodeId node, File& file,
                                    OpenLogs::Read read, size_t size) {
  const FileOffset offset(read.offset);
  // No queued record can reach a rotated file.
  if (IsSealedNode(node) ||
      state.inodes.FindLogNode(state.offline == nullptr ? node : state.offline->NumberOf(file)))
    return file.Read(offset, size);
  const InodeId log = state.LogOf(node);
  state.open_logs.BeginRead(log, read, state.clock.Monotonic());
  if (read.end == read.offset) return Buffer();
  std::optional<uint64_t> awaited_end;
  APPENDFS_ASSIGN_OR_RETURN(
      Buffer bytes, read.end ? file.Read(offset, std::min<uint64_t>(size, *read.end - read.offset))
                             : ReadAfterQueue(file, offset, size, &awaited_end));
  state.open_logs.EndRead(log, read, bytes.size(), awaited_end, state.clock.Monotonic());
  return bytes;
}

// Returns the file that a handle reads, once it can have all that this mount has written below
// `end`. If it was opened on a guess, this waits for the cluster and checks the permission again.
absl::StatusOr<std::shared_ptr<File>> PrepareRead(fuse_req_t request, InodeId node,
                                                  const std::shared_ptr<FileHandle>& handle,
                                                  uint64_t end) {
  MountState& state = StateOf(request);
  APPENDFS_RETURN_IF_ERROR(OutageGuard(request).CheckLateRead(*handle));
  APPENDFS_ASSIGN_OR_RETURN(std::shared_ptr<File> file, state.FileToRead(node, handle));
  if (end <= file->known_size() || IsBlockedByQuota(state, node)) return file;
  ShowRemainder(*handle);
  QueueRemainders(state, node, LineOccasion::kLook);
  if (state.offline != nullptr)
    APPENDFS_RETURN_IF_ERROR(state.offline->AwaitResolved(file->inode()));
  return file;
}

// Serves a request to fill the page cache.
void FillPages(fuse_req_t request, InodeId node, const std::shared_ptr<FileHandle>& handle,
               uint64_t offset, size_t size) {
  MountState& state = StateOf(request);
  ServeFill(request, handle, offset, size, [&]() -> absl::StatusOr<Buffer> {
    if (const std::optional<uint64_t> final_size = handle->cached_size()) {
      if (!state.inodes.BeginCachedRead(handle->node(), *final_size))
        return MakeError(v1::INPUT_OUTPUT, "the size of a sealed file changed");
      return ReadForPageCache(handle->file(), *final_size, offset, size);
    }
    APPENDFS_RETURN_IF_ERROR(CheckNoCopyCanFindPages(state, handle->node()));
    APPENDFS_ASSIGN_OR_RETURN(const auto file, PrepareRead(request, node, handle, offset + size));
    APPENDFS_ASSIGN_OR_RETURN(
        Buffer bytes, ReadToEndForPageCache(*file, offset, size, !IsBlockedByQuota(state, node)));
    // mmap(2) drops the cached pages, so a mapping gets all bytes below the size that its program
    // has seen, unless that size has counted lines which a rotation took.
    if (bytes.size() < size && offset + bytes.size() < state.inodes.PromisedSize(handle->node()))
      return MakeError(v1::INVALID, "the file ends below its reported size: use read(2)");
    if (state.offline != nullptr && !bytes.empty())
      state.offline->OnSizeReported(state.offline->NumberOf(*file), offset + bytes.size());
    return bytes;
  });
}

// Prefetching the next bytes into the CPU cache between requests is not worth it: 1 MiB reads from
// memory gain a sixth, and 128 KiB reads gain nothing.
void Read(fuse_req_t request, fuse_ino_t node, size_t size, off_t offset, fuse_file_info* info) {
  const std::shared_ptr<FileHandle> handle = FileOf(request, info);
  if (absl::Status locks_status = handle->CheckLocks(); !locks_status.ok())
    return ReplyStatus(request, locks_status);
  MountState& state = StateOf(request);
  const InodeId inode = state.inodes.ToInode(node), id = state.inodes.ToId(node);
  const auto begin = static_cast<uint64_t>(offset);
  if (handle->cached_size()) return FillPages(request, id, handle, begin, size);
  // Only the kernel's own requests for pages have no lock owner.
  if (info->lock_owner == 0) {
    const absl::Status may = CheckIsForMapping(*handle, info->flags);
    return may.ok() ? FillPages(request, id, handle, begin, size) : ReplyStatus(request, may);
  }
  handle->SetTriesToCopy(false);
  const auto read = [&]() -> absl::StatusOr<Buffer> {
    const bool is_blocked = IsBlockedByQuota(state, id);
    if (is_blocked && IsProvisional(state.offline->RealInodeOr(id))) return Buffer();
    APPENDFS_ASSIGN_OR_RETURN(const auto file, PrepareRead(request, id, handle, begin + size));
    if (is_blocked) return file->Read(FileOffset(begin), size);
    APPENDFS_ASSIGN_OR_RETURN(
        Buffer bytes,
        ReadDirectly(state, id, *file,
                     {handle.get(), info->lock_owner, begin, fuse_req_ctx(request)->pid}, size));
    if (state.offline != nullptr && !bytes.empty())
      state.offline->OnSizeReported(state.offline->NumberOf(*file), begin + bytes.size());
    return bytes;
  };
  const absl::StatusOr<Buffer> bytes = RetryWhile(state, read, [&] {
    return state.followers.IsFollowingRead(inode, info->fh, begin + size) ||
           HasPromisedData(state, id);
  });
  if (bytes.ok() && bytes->empty()) state.followers.OnEndOfFile(inode, info->fh, begin);
  ReplyRead(request, bytes);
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

// The kernel's request shows neither RWF_APPEND nor RWF_NOAPPEND. They matter only for an offset
// that the descriptor's own flags cannot explain.
void ApplyCallFlags(FileHandle::WriteMode& mode, const FileEnds& ends, uint64_t offset) {
  const bool is_unusual =
      mode.append ? offset != ends.current && offset != ends.last_write
      // A reported size can lack records, and RWF_APPEND then looks like an overwrite.
      : ends.rotated ? offset == *ends.rotated
                     : offset == ends.current && offset < ends.largest;
  const std::optional<bool> appends =
      is_unusual ? CurrentCaller().Appends(mode.append) : std::nullopt;
  if (!appends) return;
  mode.targets_rotated_size = !*appends && ends.rotated == offset;
  if (mode.append || !ends.rotated) mode.append = *appends;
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
        return Caller(caller).WritesExactly(size);
      }};
  // O_RDWR without O_APPEND is the mode of temporary files and databases, not of logs.
  if (state.options.lines && !mode.durable &&
      (mode.append || (info->flags & O_ACCMODE) == O_WRONLY)) {
    mode.max_held_bytes = state.client.options().queue_bytes / 2;
    mode.owner = info->lock_owner;
    if (!mode.append || (info->flags & O_ACCMODE) != O_WRONLY)
      mode.observer = fuse_req_ctx(request)->pid;
  }
  const std::shared_ptr<FileHandle> handle = FileOf(request, info);
  ApplyCallFlags(mode, handle->write_state().ends(), static_cast<uint64_t>(offset));
  // A write at another offset usually fails, and must not be mistaken for a remote append.
  if (state.local_changes != nullptr &&
      (mode.append || static_cast<uint64_t>(offset) == state.inodes.KernelSize(inode)))
    state.local_changes->OnWrite(inode, size);
  const InodeId log = IsProvisional(handle->target()) ? state.LogOf(inode) : handle->file().log();
  QueueRemaindersBeforeWrite(state, log, *handle, info->lock_owner);
  handle->SetLastWriter(fuse_req_ctx(request)->pid);
  state.open_logs.OnWrite(log, info->lock_owner);
  handle->Write(
      static_cast<uint64_t>(offset), std::string_view(bytes, size), std::move(mode),
      [reply = DeferredReply(request)](const absl::StatusOr<size_t>& written) {
        reply.SendWritten(written);
      },
      {.request = RequestJournal::Current(), .interruption = Interruption::OfThisThread()});
}

void Fsync(fuse_req_t request, fuse_ino_t, int, fuse_file_info* info) {
  MountState& state = StateOf(request);
  const std::shared_ptr<FileHandle> handle = FileOf(request, info);
  const InodeId node = handle->node();
  QueueRemainders(state, node,
                  handle->is_append_only()                 ? LineOccasion::kStreamSync
                  : handle->access() == WriteAccess::kNone ? LineOccasion::kReaderSync
                                                           : LineOccasion::kFileSync);
  const auto is_only_writer = [&] {
    const auto is_writer = [](const FileHandle& one) { return one.access() != WriteAccess::kNone; };
    // The next mount would append the line without knowing of its lock.
    return state.HandlesOf(node, is_writer).size() == 1 && !state.UsageOf(node).is_locked;
  };
  auto send = [reply = DeferredReply(request)](const absl::Status& status) { reply.Send(status); };
  if (state.synced_lines != nullptr && state.spool.active() &&
      state.synced_lines->Save(handle, is_only_writer))
    return handle->SyncQueued(std::move(send), state.SyncDurability());
  handle->Sync(std::move(send), state.SyncDurability());
}

void Flush(fuse_req_t request, fuse_ino_t, fuse_file_info* info) {
  const std::shared_ptr<FileHandle> handle = FileOf(request, info);
  // Closing any descriptor releases all of the process's record locks on the file.
  const FileLock locked{.inode = handle->lock_target(), .owner = info->lock_owner};
  MountState& state = StateOf(request);
  FileLocks& locks = state.locks();
  // Locks belong to the log, but reading another of its files must not release a writer's.
  const auto has_locked_here = [&](const std::shared_ptr<FileHandle>& other) {
    return other->TracksLock({.inode = other->lock_target(), .owner = locked.owner}) &&
           !state.IsOtherFile(other->inode(), handle->inode()) &&
           IsSealedNode(other->node()) == IsSealedNode(handle->node());
  };
  const bool had_locks = locks.HasAny(locked) &&
                         (handle->access() != WriteAccess::kNone ||
                          std::ranges::any_of(state.HandlesOf(handle->node()), has_locked_here));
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
        handle, state.HandlesOfFile(handle->inode()), caller, CurrentCaller().process(),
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
  if (unlocks) state.WaitToUnlock(handle->file(), state.SyncDurability(), killed);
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
