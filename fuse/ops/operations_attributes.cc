#include <algorithm>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "common/guest_mode.h"
#include "common/str_cat.h"
#include "fuse/kernel/attributes.h"
#include "fuse/kernel/caller.h"
#include "fuse/ops/follower_retry.h"
#include "fuse/ops/operations.h"
#include "fuse/ops/outage_guard.h"
#include "fuse/ops/own_remainders.h"
#include "fuse/ops/reply.h"

namespace appendfs::fuse {
namespace {

constexpr uint64_t kNanosPerSecond = 1'000'000'000;
constexpr auto kLastSecond =
    static_cast<time_t>(std::numeric_limits<uint64_t>::max() / kNanosPerSecond - 1);

// Converts a timestamp. One outside the supported range is rejected instead of clamped.
absl::StatusOr<uint64_t> ToNanos(const timespec& time) {
  if (time.tv_sec < 0 || time.tv_sec > kLastSecond)
    return MakeError(v1::INVALID, StrCat("a time of ", time.tv_sec,
                                         " seconds; only times from 1970 to 2554 are supported"));
  return static_cast<uint64_t>(time.tv_sec) * kNanosPerSecond + static_cast<uint64_t>(time.tv_nsec);
}

absl::StatusOr<AttributeChange> DecodeChange(const struct stat& requested, int fields) {
  AttributeChange change;
  if (fields & FUSE_SET_ATTR_MODE) change.mode = requested.st_mode & 07777;
  if (fields & FUSE_SET_ATTR_UID) change.uid = requested.st_uid;
  if (fields & FUSE_SET_ATTR_GID) change.gid = requested.st_gid;
  if (fields & FUSE_SET_ATTR_ATIME_NOW) {
    change.atime_now = true;
  } else if (fields & FUSE_SET_ATTR_ATIME) {
    APPENDFS_ASSIGN_OR_RETURN(change.atime_ns, ToNanos(requested.st_atim));
  }
  if (fields & FUSE_SET_ATTR_MTIME_NOW) {
    change.mtime_now = true;
  } else if (fields & FUSE_SET_ATTR_MTIME) {
    APPENDFS_ASSIGN_OR_RETURN(change.mtime_ns, ToNanos(requested.st_mtim));
  }
  return change;
}

bool ChangesAnything(const AttributeChange& change) {
  return change.mode || change.uid || change.gid || change.atime_ns || change.mtime_ns ||
         change.atime_now || change.mtime_now;
}

// Implements truncate(2) and ftruncate(2). Without a handle, opens the file temporarily. `meant` is
// the file that the caller means by the node.
absl::Status SetSize(MountState& state, InodeId inode, InodeId meant, uint64_t size,
                     FileHandle* handle) {
  if (handle != nullptr) return handle->SetSize(size);
  // The node has the size of the rotated file, which says nothing about its successor.
  if (state.IsOtherFile(inode, meant))
    return MakeError(v1::NOT_PERMITTED, "the file has been rotated");
  if (IsSealedNode(inode) || state.inodes.FindLogNode(inode)) {
    APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, state.Stat(inode));
    if (status.size == size) return absl::OkStatus();
    return MakeError(v1::NOT_PERMITTED, "the size of a rotated file cannot change");
  }
  APPENDFS_ASSIGN_OR_RETURN(const std::shared_ptr<File> file, state.client.OpenInode(inode));
  const auto temporary = std::make_shared<FileHandle>(file, WriteAccess::kExisting,
                                                      state.inodes.AddHandle(inode, file));
  absl::Status set = temporary->SetSize(size);
  state.inodes.RemoveHandle(inode);
  if (!set.ok() || state.offline == nullptr) return set;
  // After a rotation that the host has missed in an outage, the name means the successor.
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, file->Stat());
  return status.rotated ? MakeError(v1::NOT_PERMITTED, "the file has been rotated") : set;
}

// Returns the file that a change of the node's attributes applies to, and checks the change if the
// kernel may have the owner of another file.
absl::StatusOr<InodeId> ChooseFileToChange(fuse_req_t request, InodeId node,
                                           const AttributeChange& change, bool needs_check) {
  MountState& state = StateOf(request);
  const OutageGuard guard(request);
  // The kernel does not refresh a node's attributes before it changes them.
  APPENDFS_RETURN_IF_ERROR(state.CheckForRotation(node));
  const bool is_log_node = state.inodes.FindLogNode(node).has_value();
  APPENDFS_ASSIGN_OR_RETURN(const InodeId inode,
                            needs_check ? InodeToChange(request, node) : MeantInode(request, node));
  if (!needs_check) return inode;
  APPENDFS_RETURN_IF_ERROR(guard.CheckChange(inode, change));
  if (!is_log_node) return inode;
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus real,
                            inode == node ? state.Stat(node) : state.StatLog(node));
  APPENDFS_RETURN_IF_ERROR(guard.RequireChange(inode, ToKnownNode(real), change));
  return inode;
}

absl::StatusOr<FileStatus> Change(fuse_req_t request, InodeId node, const struct stat& requested,
                                  int fields, FileHandle* handle) {
  MountState& state = StateOf(request);
  APPENDFS_ASSIGN_OR_RETURN(AttributeChange change, DecodeChange(requested, fields));
  const bool truncates = (fields & FUSE_SET_ATTR_SIZE) != 0;
  if (state.offline != nullptr && !truncates)
    if (auto changed = state.offline->ChangePending(node, change)) return *std::move(changed);
  const OutageGuard guard(request);
  // Filling a gap takes long even with a healthy cluster.
  if (!truncates || guard.may_rest_on_guess()) guard.LimitWait();
  // ftruncate(2) rests on the open, and the resolver has checked that.
  APPENDFS_ASSIGN_OR_RETURN(
      const InodeId inode,
      ChooseFileToChange(request, node, change, !truncates || handle == nullptr));
  if (truncates) {
    const auto size = static_cast<uint64_t>(requested.st_size);
    if (handle != nullptr) handle->QueueRemainder();
    QueueRemainders(state, node, LineOccasion::kFileSync);
    APPENDFS_RETURN_IF_ERROR(CheckNoLineIsHeld(state, node));
    APPENDFS_RETURN_IF_ERROR(SetSize(state, node, inode, size, handle));
    // A truncate updates the mtime even if the size is unchanged.
    if (!change.mtime_ns) change.mtime_now = true;
  }
  if (!ChangesAnything(change)) return state.Stat(node);
  // Flush first, so that an earlier append does not overwrite the new mtime.
  const std::shared_ptr<File> file = state.inodes.OpenFile(node);
  if (!IsSealedNode(node) && (change.mtime_ns || change.mtime_now))
    APPENDFS_RETURN_IF_ERROR(file ? WaitForQueue(*file) : state.AwaitOwnRecords(node, nullptr));
  APPENDFS_ASSIGN_OR_RETURN(FileStatus changed, state.client.SetAttributes(inode, change));
  if (state.IsOtherFile(node, inode)) return state.Stat(node);
  changed.inode = node;
  // The library may have forgotten the new size when the temporary handle was closed.
  if (truncates && !changed.rotated)
    changed.size = std::max(changed.size, static_cast<uint64_t>(requested.st_size));
  return changed;
}

// Returns the caller's pinned copy of a symlink, if `status` shows that the symlink was removed.
std::optional<LookupPins::Pin> FindRemovedSymlink(fuse_req_t request, InodeId inode,
                                                  const absl::Status& status) {
  if (!HasReason(status, v1::NO_ENTRY)) return std::nullopt;
  std::optional<LookupPins::Pin> pin =
      StateOf(request).pins.Find(fuse_req_ctx(request)->pid, inode);
  if (pin && pin->status.type != v1::SYMLINK) pin.reset();
  return pin;
}

// Limits how long an fstat(2) of an inherited descriptor waits for the cluster. Returns the status
// to reply with if the limit is reached, or nullopt if the request has no such limit.
std::optional<FileStatus> LimitIfInherited(MountState& state, InodeId inode) {
  if (state.inherited == nullptr) return std::nullopt;
  const std::shared_ptr<File> file = state.inodes.OpenFile(inode);
  if (file == nullptr ||
      !state.inherited->IsOpenOnlyByOthers(state.HandlesOfFile(inode), CurrentCaller().process()))
    return std::nullopt;
  std::optional<FileStatus> last = state.inodes.LastStatus(inode);
  if (!last) return std::nullopt;
  last->doubtful_size = true;  // keeps the kernel from caching it for other processes
  state.inherited->LimitFstat(CallScope::Current(), *file);
  return last;
}

// Replies for the mount's root, and with its last attributes if the cluster is slow. Only a stat
// may get those, because the kernel checks permissions against them.
void GetRootAttributes(fuse_req_t request) {
  MountState& state = StateOf(request);
  const fuse_ctx& caller = *fuse_req_ctx(request);
  const auto may_fall_back = [pid = caller.pid, is_root = caller.uid == 0] {
    return (pid != 0 || is_root) && Caller(pid).MayBeInStat();
  };
  const uint64_t cache_version = state.client.DrawTicket();
  // With the option `offline`, the client has such a limit itself.
  if (state.offline == nullptr)
    state.call_timers->PostAfter(
        state.root_status.MaxWait(state.clock.Monotonic()),
        [may_fall_back, call = std::weak_ptr(CallScope::Current())] {
          if (const auto waiting = call.lock(); waiting != nullptr && may_fall_back())
            waiting->interruption.Fire(WithErrnoOf(
                v1::INPUT_OUTPUT, MakeError(v1::INTERRUPTED, "the master is not responding")));
        });
  const absl::StatusOr<FileStatus> status = RetryForFollower(
      state, [&] { return state.Stat(state.inodes.root()); },
      [&] { return IsFollowerLookup(state); });
  if (status.ok()) {
    state.root_status.Set(*status);
    return ReplyAttributes(request, *status, cache_version);
  }
  // An abort must fail the call, or a path walk would go on and block in its next request.
  const bool is_aborted = CallScope::Current()->interruption.status() == AbortedByOperator();
  if ((IsTransient(status.status()) || HasReason(status.status(), v1::INTERRUPTED)) &&
      !is_aborted && may_fall_back())
    if (const std::optional<FileStatus> last = state.root_status.Fallback(state.clock.Monotonic()))
      return ReplyAttributes(request, *last);
  ReplyInodeStatus(request, status.status());
}

// Fetches the status for a getattr request, which is how most followers poll their file.
absl::StatusOr<FileStatus> StatForCaller(MountState& state, InodeId node, bool has_handle) {
  Caller& caller = CurrentCaller();
  const InodeId inode = InodeOfNode(node);
  // A request with a handle comes from lseek(2), which holds the inode's lock. If it waited for the
  // whole outage, so would the writes to the file that a spool could take.
  const auto is_following = [&] {
    return !has_handle &&
           (state.followers.Follows(inode, caller.process()) || IsFollowerLookup(state));
  };
  absl::StatusOr<FileStatus> status = RetryForFollower(
      state, [&] { return state.Stat(node); }, is_following);
  // The holder of a lock must see the previous holder's data, so a remembered size will not do.
  if (state.offline != nullptr && status.ok() && status->doubtful_size && !status->rotated &&
      state.UsageOf(node).is_locked && (has_handle || caller.MayBeInStat())) {
    const absl::StatusOr<std::shared_ptr<File>> file = state.client.OpenToRead(inode);
    const absl::StatusOr<uint64_t> size = file.ok() ? (*file)->Size() : file.status();
    // The host may learn only now that the file was rotated and has expired.
    if (!size.ok() && !HasReason(size.status(), v1::NO_ENTRY)) return size.status();
    status->size = std::max(status->size, size.value_or(0));
  }
  if (status.ok() && state.followers.HasReaders(inode))
    state.followers.OnStat(inode, caller.process(), status->size);
  return status;
}

// A writer that has just got the size of a rotated file means the end of the log by that offset, as
// after SEEK_END. Another program's stat(2) must not turn an overwrite into an append.
void ReportRotatedEnd(MountState& state, InodeId node, uint64_t size) {
  OpenLogs::Handles writers = state.HandlesOf(node, [node](const FileHandle& handle) {
    return handle.node() == node && handle.access() != WriteAccess::kNone;
  });
  if (writers.empty()) return;
  const auto is_other = [process = CurrentCaller().process()](const auto& handle) {
    return handle->opener() != process;
  };
  const bool is_inherited = std::ranges::all_of(writers, is_other) &&
                            CurrentCaller().descriptor() == Caller::Descriptor::kWritable;
  if (!is_inherited) std::erase_if(writers, is_other);
  for (const std::shared_ptr<FileHandle>& handle : writers) handle->OnEndReported(size);
}

// Returns the attributes for a request that does not depend on the current size, if they are known.
std::optional<FileStatus> FindWithoutSize(fuse_req_t request, InodeId node, FileHandle* seeker) {
  MountState& state = StateOf(request);
  // A final size needs no request, so reads and seeks work while the master is down.
  if (seeker != nullptr)
    return seeker->cached_size() ? state.inodes.CachedFileStatus(node) : std::nullopt;
  // An open for appending needs only the permissions. The size would cost a request to the primary,
  // or a wait for the pending records.
  std::optional<FileStatus> known = state.client.AllButSize(node);
  if (known) {
    // The same holds for the open that has just created a file together with its first chunk.
    const auto is_new = [](const FileHandle& one) {
      return one.access() == WriteAccess::kFromEmpty;
    };
    const bool needs_no_size =
        CurrentCaller().CreatesOrAppends() ||
        (known->size == 0 && !state.HandlesOf(node, is_new).empty() && CurrentCaller().OpensPath());
    return needs_no_size ? std::optional(state.ObserveKnown(*known)) : std::nullopt;
  }
  if (state.offline == nullptr || IsSealedNode(node)) return std::nullopt;
  const PendingBytes pending = state.offline->FindPendingBytes(node, state.LogOf(node));
  if (pending.bytes == 0 || !pending.is_timely || MayCountPending(state.UsageOf(node), pending) ||
      !CurrentCaller().OpensToAppend())
    return std::nullopt;
  known = state.StatFromLeases(node);
  return known ? std::optional(state.ObserveKnown(*known)) : std::nullopt;
}

// Returns the status that a stat or a seek reports, before InodeMap::Observe.
absl::StatusOr<FileStatus> FetchStatus(fuse_req_t request, InodeId node, bool is_seek) {
  MountState& state = StateOf(request);
  if (const std::optional<FileStatus> status = state.StatAtOnce(node)) return *status;
  const std::optional<FileStatus> last = LimitIfInherited(state, node);
  absl::StatusOr<FileStatus> status = StatForCaller(state, node, is_seek);
  // MeantNode cannot see the descriptors of every caller.
  if (state.offline != nullptr && HasReason(status.status(), v1::NO_ENTRY))
    if (const InodeId redirect = state.offline->RedirectOf(node)) status = state.Stat(redirect);
  if (last && !status.ok() && HasReason(InterruptionStatus(), v1::SPOOLED)) {
    state.PromisePending(*last);
    return *last;
  }
  if (auto link = FindRemovedSymlink(request, node, status.status())) {
    link->status.doubtful_size = true;  // keeps the kernel from caching it
    return link->status;
  }
  return status;
}

// The kernel names a handle only when a read or a seek needs the size.
void GetAttributes(fuse_req_t request, fuse_ino_t kernel_id, fuse_file_info* info) {
  MountState& state = StateOf(request);
  if (kernel_id == InodeMap::kRootNode) return GetRootAttributes(request);
  const InodeId node = MeantNode(request, kernel_id, info);
  const std::shared_ptr<FileHandle> seeker = info == nullptr ? nullptr : FileOf(request, info);
  QueueRemaindersBeforeStat(state, node, seeker.get());
  if (const std::optional<FileStatus> known = FindWithoutSize(request, node, seeker.get()))
    return ReplyUncached(request, *known);
  if (state.inodes.IsOpen(node))
    state.open_logs.OnStat(state.LogOf(node), fuse_req_ctx(request)->pid,
                           CurrentCaller().process());
  const uint64_t cache_version = state.client.DrawTicket();
  const uint64_t seen = state.inodes.LargestSize(node);
  const absl::StatusOr<FileStatus> status = FetchStatus(request, node, seeker != nullptr);
  if (!status.ok()) return ReplyInodeStatus(request, status.status());
  if (seeker != nullptr) {
    FileStatus end = state.inodes.Observe(*status, seen);
    end.size = seeker->SeekToEnd(end, state.spool.active());
    return ReplyUncached(request, end);
  }
  if (status->rotated) ReportRotatedEnd(state, node, state.inodes.Observe(*status, seen).size);
  ReplyAttributes(request, *status, cache_version, seen);
}

void SetAttributes(fuse_req_t request, fuse_ino_t node, struct stat* requested, int fields,
                   fuse_file_info* info) {
  MountState& state = StateOf(request);
  // A later append would overwrite the mtime that `cp -p` sets before it closes a file.
  QueueRemainders(state, state.inodes.ToId(node), LineOccasion::kOwnLook);
  const KernelLeases::LocalMutationScope local_mutation(state.leases);
  const std::shared_ptr<FileHandle> handle = info == nullptr ? nullptr : FileOf(request, info);
  absl::StatusOr<FileStatus> status =
      Change(request, MeantNode(request, node, info), *requested, fields, handle.get());
  // A size limit has no room for this copy. mv(1) keeps its source only if close(2) fails too.
  if (HasReason(status.status(), v1::QUOTA_EXCEEDED))
    for (const std::shared_ptr<FileHandle>& copy : state.HandlesOf(
             state.inodes.ToId(node),
             [](const FileHandle& one) { return one.access() == WriteAccess::kFromEmpty; }))
      copy->OnLost(status.status());
  if (!status.ok()) return ReplyInodeStatus(request, status.status());
  ReplyAttributes(request, *status);
}

void ReadLink(fuse_req_t request, fuse_ino_t node) {
  MountState& state = StateOf(request);
  const InodeId inode = state.inodes.ToInode(node);
  absl::StatusOr<std::string> target = RetryForFollower(
      state, [&] { return state.client.ReadLink(inode); }, [&] { return IsFollowerLookup(state); });
  if (const auto link = FindRemovedSymlink(request, inode, target.status())) target = link->target;
  if (!target.ok()) return ReplyInodeStatus(request, target.status());
  // The link may be older than the master's check, or come from another host.
  if (state.client.has_owner() && MayLeaveMount(*target))
    return ReplyStatus(request, MakeError(v1::ACCESS_DENIED, "the symlink may leave the mount"));
  fuse_reply_readlink(request, target->c_str());
}

}  // namespace

void AddAttributeOperations(fuse_lowlevel_ops& operations) {
  operations.getattr = GetAttributes;
  operations.setattr = SetAttributes;
  operations.readlink = ReadLink;
}

}  // namespace appendfs::fuse
