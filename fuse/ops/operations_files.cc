#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <memory>
#include <optional>
#include <utility>

#include "client/offline/deferred_file.h"
#include "client/spool/provisional_inode.h"
#include "common/log_chain.h"
#include "common/str_cat.h"
#include "fuse/kernel/caller.h"
#include "fuse/ops/open_node.h"
#include "fuse/ops/operations.h"
#include "fuse/ops/outage_guard.h"
#include "fuse/ops/own_remainders.h"
#include "fuse/ops/page_fills.h"
#include "fuse/ops/reply.h"

namespace appendfs::fuse {
namespace {

// Attribute timeout for a create reply. The kernel checks the attributes of a new file before it
// opens it, and would otherwise send a getattr. It caches the attributes from this reply even if
// they were invalidated just before, so the timeout must be very short. This saves one request in
// six: creating and closing a file takes 400-415 µs instead of 560-680, with the master's log in
// memory.
constexpr double kWhileOpeningSeconds = 0.002;

// Returns the write access for a handle opened with these flags. The open fails only for O_TRUNC on
// a non-empty file, or for a file that accepts no appends, because programs also open files for
// writing in order to sync, lock, or write at the end.
absl::StatusOr<WriteAccess> DecideAccess(File& file, int flags, bool created) {
  const bool writable = IsWritable(flags);
  if (writable) APPENDFS_RETURN_IF_ERROR(file.CheckAppendable());
  if (created) {
    if (!writable) return WriteAccess::kNone;
    return (flags & O_APPEND) ? WriteAccess::kAppend : WriteAccess::kFromEmpty;
  }
  if (flags & O_TRUNC) {
    APPENDFS_RETURN_IF_ERROR(WaitForQueue(file));
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t size, file.Size());
    if (size > 0)
      return MakeError(v1::NOT_PERMITTED,
                       StrCat("inode=", file.inode(), ": only appending is allowed"));
  }
  if (!writable) return WriteAccess::kNone;
  if (flags & O_APPEND) return WriteAccess::kAppend;
  return (flags & O_TRUNC) ? WriteAccess::kFromEmpty : WriteAccess::kExisting;
}

// Creates the handle and fills in `info` for the kernel. The page cache is bypassed, because the
// file may grow at any time and a cached last page would show zeros in place of the new bytes.
// The kernel drops that page when it sees a larger size, but a concurrent read can find the page
// before that and check the size afterwards. With one writer, three readers and 2,000 appends, 4
// reads returned zeros, and 1 still did when the mount invalidated the page before reporting the
// size.
void AddHandle(fuse_req_t request, InodeId node, std::shared_ptr<File> file, WriteAccess access,
               fuse_file_info* info) {
  MountState& state = StateOf(request);
  std::shared_ptr<InodeWriteState> write_state = state.inodes.AddHandle(
      node, AsDeferred(*file) ? nullptr : file, access == WriteAccess::kNone);
  info->fh = state.next_handle++;
  std::optional<HandleJournal> journal;
  if (state.journal != nullptr) journal.emplace(*state.journal, info->fh);
  const auto handle =
      std::make_shared<FileHandle>(std::move(file), access, std::move(write_state), journal);
  handle->SetOpener(CurrentCaller().process(),
                    (info->flags & (O_ACCMODE | O_APPEND)) == (O_WRONLY | O_APPEND),
                    fuse_req_ctx(request)->uid);
  if (IsSealedNode(node)) handle->SetSealed();
  if (state.IsOtherFile(node, handle->inode())) handle->SetOpenedThroughLog(node);
  if (state.offline != nullptr) {
    const InodeId target = state.offline->NumberOf(handle->file());
    const bool is_guess =
        AsDeferred(handle->file()) != nullptr || IsProvisional(target) || IsProvisional(node) ||
        (MayOpenOffline(state, info->flags) && state.offline->OutageAge() > Duration::zero());
    handle->SetOpenedOffline(target,
                             is_guess && (AccessFor(info->flags) & kMayRead) != 0 &&
                                 !CredentialsOf(request).Has(UserCredentials::kDacOverride));
  }
  state.AddHandle(info->fh, handle);
  info->direct_io = 1;
  // To drop the pages, the kernel would make a logger wait for those that a reader has locked.
  info->keep_cache = (info->flags & O_ACCMODE) == O_WRONLY;
  // Request a flush for every close(2), even of a read-only file, because it releases the process's
  // record locks.
  info->noflush = 0;
}

// Switches a new handle to the kernel's page cache if its file can never grow, and no write can
// pass through its node. A read through the page cache cannot wait for the end of an outage, so a
// handle that is opened in one keeps direct I/O.
absl::Status UsePageCacheIfFinal(MountState& state, fuse_file_info* info) {
  const std::shared_ptr<FileHandle> handle = state.files.Find(info->fh);
  if (AsDeferred(handle->file()) != nullptr) return absl::OkStatus();
  const bool is_sealed = IsSealedNode(handle->node());
  std::optional<uint64_t> final_size = handle->file().final_size();
  // The kernel's size of a redirected node changes between those of two files.
  if (!is_sealed &&
      (!final_size || (state.offline != nullptr && state.offline->RedirectOf(handle->inode()))))
    return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(FileStatus status, handle->file().Stat());
  if (status.rotated != is_sealed) return absl::OkStatus();
  // A File that has been open since before the rotation does not know its final size.
  if (!final_size) final_size = status.size;
  status.inode = handle->node();
  const InodeMap::CacheMode mode = state.inodes.ChooseCacheMode(status, *final_size);
  if (mode != InodeMap::CacheMode::kKeep) handle->write_state().filled_bytes = 0;
  if (mode == InodeMap::CacheMode::kDirect || !CanFillPromptly(state, *handle, *final_size))
    return absl::OkStatus();
  // Cached reads stop at the kernel's size, which may date from before the last append.
  if (mode == InodeMap::CacheMode::kReload)
    state.invalidate_attributes(state.inodes.ToNode(handle->node()));
  handle->UsePageCache(*final_size);
  info->direct_io = 0;
  info->keep_cache = mode == InodeMap::CacheMode::kKeep;
  return absl::OkStatus();
}

// Records which process has opened the handle in `info`, and saves the handle for the next daemon.
void RecordOpener(fuse_req_t request, InodeId inode, const fuse_file_info* info) {
  MountState& state = StateOf(request);
  const std::shared_ptr<FileHandle> handle = FileOf(request, info);
  const pid_t process = handle->opener();
  if (handle->access() == WriteAccess::kNone) state.followers.OnOpen(inode, info->fh, process);
  if (!handle->journal()) return;
  handle->journal()->SaveOpened({.inode = inode,
                                 .file = handle->target(),
                                 .request = RequestJournal::Current(),
                                 .access = static_cast<uint64_t>(handle->access()),
                                 .process = process,
                                 .has_set_id = state.inodes.HasSetId(inode),
                                 .cached_size = handle->cached_size(),
                                 .is_read_unchecked = handle->is_read_unchecked(),
                                 .is_sealed = IsSealedNode(handle->node()),
                                 .is_through_log = handle->is_through_log(),
                                 .is_append_only = handle->is_append_only(),
                                 .uid = handle->opener_uid()});
}

void RemoveHandle(MountState& state, InodeId node, fuse_file_info* info) {
  const std::shared_ptr<FileHandle> handle = state.files.Find(info->fh);
  if (handle == nullptr) return;
  handle->QueueRemainder();
  state.RemoveHandle(info->fh);
  state.followers.OnRelease(InodeOfNode(node), info->fh);
  // Each process released its record locks when it closed the file. The remaining locks belong to
  // the open file description. The kernel may have given its owner id to a newer one already, whose
  // F_OFD_SETLK locks must stay.
  for (const FileLock& lock : handle->TrackedLocks())
    if (state.locks().HasAny(lock) &&
        (lock.whole_file ||
         state.HandlesOf(node, [&lock](const FileHandle& other) { return other.TracksLock(lock); })
             .empty()))
      state.locks().Unlock(lock, [](const absl::StatusOr<LockOutcome>&) {});
  if (handle->journal()) handle->journal()->Erase();
  // close(2) has already waited for the queued writes, unless its process was killed.
  if (!IsSealedNode(node))
    (void)(state.options.ack == Ack::kSpool
               ? WaitForQueue(handle->file(), DurabilityLevel::kInSpool)
               : state.AwaitOwnRecords(node, &handle->file()));
  if (state.offline != nullptr && handle->access() != WriteAccess::kNone)
    state.offline->OnSizeReported(handle->target(), handle->file().known_size());
  state.inodes.RemoveHandle(node, handle->access() == WriteAccess::kNone);
}

// Updates the mtime for O_TRUNC: `: > file` must do so even if the file was already empty.
void Touch(MountState& state, InodeId inode) {
  const KernelLeases::LocalMutationScope local_mutation(state.leases);
  const absl::StatusOr<FileStatus> touched = state.client.SetAttributes(inode, {.mtime_now = true});
  if (touched.ok()) state.inodes.Observe(*touched);
}

// Replies to an open that DecideAccess has refused. If the file was rotated since the kernel's
// lookup, ESTALE makes the kernel find the successor. It retries only once.
void RefuseOpen(fuse_req_t request, const absl::Status& why) {
  if (!IsRotatedError(why)) return ReplyInodeStatus(request, why);
  LookupPins& pins = StateOf(request).pins;
  const pid_t caller = fuse_req_ctx(request)->pid;
  if (!pins.IsRetrying(caller)) return ReplyStale(request);
  pins.EndRetry(caller);
  ReplyStatus(request, why);
}

// Waits at the CreationGate, and returns true if the caller must look the name up again. A writer
// never waits for a watcher.
bool NeedsNewEntry(fuse_req_t request, InodeId inode, int flags) {
  const MountState& state = StateOf(request);
  const pid_t caller = fuse_req_ctx(request)->pid;
  return state.creation_gate != nullptr && !IsWritable(flags) && !state.pins.IsRetrying(caller) &&
         state.creation_gate->AwaitAnnouncement(inode) && !IsOpenForExec(flags) &&
         CurrentCaller().OpensPath();
}

// A rotation can leave a file smaller than a size that has counted pending records. A new reader
// must then get the successor, which has those records. Call it after adding the reader's handle,
// so that no further stat counts them without waiting.
absl::Status CheckPromisedSize(fuse_req_t request, InodeId node) {
  MountState& state = StateOf(request);
  if (state.inodes.LargestSize(node) >= state.inodes.PromisedSize(node) ||
      state.pins.IsRetrying(fuse_req_ctx(request)->pid))
    return absl::OkStatus();
  const absl::StatusOr<FileStatus> status = state.Stat(node);
  if (!status.ok() || !status->rotated || !state.inodes.HasWriter(node)) return absl::OkStatus();
  state.inodes.SetHasName(node, false);
  return MakeError(v1::NO_ENTRY, StrCat("inode=", node, " has a new node"));
}

void Open(fuse_req_t request, fuse_ino_t kernel_id, fuse_file_info* info) {
  MountState& state = StateOf(request);
  const InodeId node = state.inodes.ToId(kernel_id), inode = InodeOfNode(node);
  if (NeedsNewEntry(request, inode, info->flags)) return ReplyStale(request);
  state.inodes.Adopt(node);
  if ((info->flags & O_TRUNC) != 0)
    if (absl::Status held = CheckNoLineIsHeld(state, node); !held.ok())
      return ReplyStatus(request, held);
  // `touch` opens with O_NONBLOCK and writes nothing.
  if (IsWritable(info->flags) && (info->flags & (O_APPEND | O_NONBLOCK)) == 0)
    QueueRemainders(state, node, LineOccasion::kOffsetOpen);
  // In `: > log; job > log`, the second open creates the log as much as the first.
  const bool is_new = (AccessFor(info->flags) & kMayWrite) != 0 &&
                      MayCreateOffline(state, info->flags) &&
                      IsProvisional(state.offline->RealInodeOr(node)) &&
                      state.offline->FindPendingBytes(node, node).bytes == 0;
  absl::StatusOr<std::shared_ptr<File>> file =
      OpenNode(request, node, is_new ? O_WRONLY | O_APPEND : info->flags);
  if (!file.ok()) return ReplyInodeStatus(request, file.status());
  const absl::StatusOr<WriteAccess> access = DecideAccess(**file, info->flags, is_new);
  if (!access.ok()) return RefuseOpen(request, access.status());
  if ((info->flags & O_TRUNC) != 0 && !is_new) Touch(state, inode);
  AddHandle(request, node, *std::move(file), *access, info);
  absl::Status ready =
      IsWritable(info->flags) ? absl::OkStatus() : CheckPromisedSize(request, node);
  if (ready.ok()) ready = UsePageCacheIfFinal(state, info);
  if (!ready.ok()) {
    RemoveHandle(state, node, info);
    return ReplyInodeStatus(request, ready);
  }
  state.pins.EndRetry(fuse_req_ctx(request)->pid);
  RecordOpener(request, inode, info);
  if (state.kernel_names != nullptr) state.kernel_names->OnOpen(node);
  if (fuse_reply_open(request, info) == -ENOENT) RemoveHandle(state, node, info);
}

// Checks the open of a file that another client created between the kernel's lookup and this
// create. The kernel has checked only the directory's permissions, and replies of ESTALE leave the
// rest to it. Returns false if it has replied.
bool CheckOpenOfExisting(fuse_req_t request, const FileStatus& status, int flags) {
  const fuse_ctx& caller = *fuse_req_ctx(request);
  // Allow what the caller may do in any group. On a host that maps all users to one owner, the bits
  // of the group and of others show that owner's rights.
  if (MayAccess({caller.uid, status.gid, {}}, status, AccessFor(flags)) &&
      MayAccess({caller.uid, ~status.gid, {}}, status, AccessFor(flags)))
    return true;
  if (!StateOf(request).pins.IsRetrying(caller.pid)) {
    ReplyStale(request);
    return false;
  }
  // The kernel retries only once.
  if (MayAccess(CredentialsOf(request), status, AccessFor(flags))) return true;
  ReplyStatus(request, MakeError(v1::ACCESS_DENIED, "permission denied"));
  return false;
}

void Create(fuse_req_t request, fuse_ino_t parent, const char* name, mode_t mode,
            fuse_file_info* info) {
  MountState& state = StateOf(request);
  const KernelLeases::LocalMutationScope local_mutation(state.leases);
  if (absl::Status bad = CheckName(name); !bad.ok()) return ReplyStatus(request, bad);
  const fuse_ctx* caller = fuse_req_ctx(request);
  const bool exclusive = (info->flags & O_EXCL) != 0;
  const uint64_t cache_version = state.client.DrawTicket();
  LocalChanges::Scope change(state.local_changes.get(), state.inodes.ToInode(parent), name);
  const InodeId directory = state.inodes.ToInode(parent);
  const NodeSpec spec{.mode = mode & 07777,
                      .uid = caller->uid,
                      .gid = caller->gid,
                      .exclusive = exclusive,
                      .open = true,
                      .appends = IsWritable(info->flags)};
  const bool may_be_offline = MayCreateOffline(state, info->flags);
  const OutageGuard guard(request);
  if (!may_be_offline) {
    guard.LimitWait();
    if (absl::Status may = guard.CheckAccess(directory, kMayWrite | kMaySearch); !may.ok())
      return ReplyInodeStatus(request, may);
  }
  absl::StatusOr<Client::Made> made =
      may_be_offline ? state.offline->MakeNodeAs(directory, name, spec, guard.caller())
                     : state.client.MakeNode(directory, name, spec);
  // Another object has taken the name in the meantime, or the parent is gone. ESTALE makes the
  // kernel repeat the lookup.
  if (!exclusive && HasReason(made.status(), v1::ENTRY_EXISTS)) return ReplyStale(request);
  if (!made.ok()) return ReplyInodeStatus(request, made.status());
  FileStatus& status = made->status;
  if (status.type != v1::REGULAR || status.rotated) return ReplyStale(request);
  absl::StatusOr<std::shared_ptr<File>> file =
      may_be_offline ? state.offline->OpenToAppendAs(status.inode, guard.caller(),
                                                     /*already_registered=*/true)
                     : state.client.OpenInode(status.inode, /*already_registered=*/true);
  if (!file.ok()) return ReplyInodeStatus(request, file.status());
  if (!made->created && !CheckOpenOfExisting(request, status, info->flags)) return;
  const absl::StatusOr<WriteAccess> access = DecideAccess(**file, info->flags, made->created);
  if (!access.ok()) return RefuseOpen(request, access.status());

  AddHandle(request, status.inode, *std::move(file), *access, info);
  state.pins.EndRetry(caller->pid);
  // The kernel emits IN_CREATE even if another client has won the race to create the file.
  change.Created(status);
  if (state.kernel_names != nullptr) state.kernel_names->OnOpen(status.inode);
  state.inodes.AddLookups(status.inode);
  const FileStatus reported = state.ObserveKnown(status);
  RecordOpener(request, status.inode, info);
  fuse_entry_param entry = MakeEntry(state, reported);
  int sent = 0;
  {
    KernelLeases::ReplyScope reply_scope(state.leases);
    entry.attr_timeout =
        std::min(state.LeaseAttributes(reply_scope, cache_version, reported, /*with_name=*/true),
                 kWhileOpeningSeconds);
    sent = fuse_reply_create(request, &entry, info);
  }
  if (sent == -ENOENT) {
    RemoveHandle(state, status.inode, info);
    state.inodes.Forget(status.inode, 1);
  }
}

void Release(fuse_req_t request, fuse_ino_t node, fuse_file_info* info) {
  MountState& state = StateOf(request);
  RemoveHandle(state, state.inodes.ToId(node), info);
  fuse_reply_err(request, 0);
}

}  // namespace

void AddFileOperations(fuse_lowlevel_ops& operations) {
  operations.open = Open;
  operations.create = Create;
  operations.release = Release;
}

}  // namespace appendfs::fuse
