#include <linux/fs.h>

#include <cstdlib>

#include "client/spool/provisional_inode.h"
#include "fuse/kernel/attributes.h"
#include "fuse/kernel/caller.h"
#include "fuse/ops/follower_retry.h"
#include "fuse/ops/operations.h"
#include "fuse/ops/outage_guard.h"
#include "fuse/ops/own_remainders.h"
#include "fuse/ops/reply.h"

namespace appendfs::fuse {
namespace {

// Looks up "." or "..". A user of file handles, such as an NFS server, can name an inode that the
// kernel has evicted, and the kernel then uses these lookups to reconnect it to the tree.
absl::StatusOr<FileStatus> FindByHandle(MountState& state, InodeId inode, std::string_view dots) {
  if (dots == ".") {
    APPENDFS_ASSIGN_OR_RETURN(FileStatus status, state.client.Stat(InodeOfNode(inode)));
    status.inode = inode;  // a handle names one of the two nodes of a rotated file
    return status;
  }
  APPENDFS_ASSIGN_OR_RETURN(
      const DirectoryPage page,
      state.client.ReadDirectory(inode, /*after=*/"", /*limit=*/1, /*with_status=*/false));
  return state.client.Stat(page.parent);
}

void Lookup(fuse_req_t request, fuse_ino_t parent, const char* name) {
  MountState& state = StateOf(request);
  if (absl::Status bad = CheckName(name); !bad.ok()) return ReplyStatus(request, bad);
  const uint64_t cache_version = state.client.DrawTicket();
  const pid_t caller = fuse_req_ctx(request)->pid;
  const auto opens = [] { return CurrentCaller().CreatesOrAppends(); };
  const InodeId directory = state.inodes.ToInode(parent);
  const auto lookup = [&] {
    return RetryForFollower(
        state, [&] { return state.client.LookupToOpen(directory, name, opens); },
        [&] { return IsFollowerLookup(state); });
  };
  absl::StatusOr<FileStatus> status = IsDots(name)
                                          ? FindByHandle(state, state.inodes.ToId(parent), name)
                                          : state.pins.Lookup(caller, lookup);
  if (status.ok() && !IsDots(name)) status = state.inodes.ForEntry(*status);
  if (state.kernel_names != nullptr && !IsDots(name)) {
    if (status.ok()) state.kernel_names->OnLookup({directory, name}, *status);
    if (HasReason(status.status(), v1::NO_ENTRY)) state.kernel_names->Erase({directory, name});
  }
  if (!status.ok()) return ReplyStatus(request, status.status());
  // The kernel may have checked the invented mode of a directory that has turned out to exist.
  if (IsProvisional(directory) && !status->doubtful_size) {
    const OutageGuard guard(request);
    guard.LimitWait();
    if (absl::Status may = guard.CheckAccess(directory, kMaySearch); !may.ok())
      return ReplyStatus(request, may);
  }
  ReplyEntry(request, *status, cache_version);
}

void ForgetInode(MountState& state, fuse_ino_t node, uint64_t count) {
  const InodeId inode = state.inodes.ToId(node);
  state.inodes.Forget(inode, count);
  if (state.kernel_names != nullptr) state.kernel_names->OnForget(inode);
  if (state.offline != nullptr && IsProvisional(inode) && !state.inodes.Knows(inode))
    state.offline->OnForgotten(inode);
}

void Forget(fuse_req_t request, fuse_ino_t node, uint64_t count) {
  ForgetInode(StateOf(request), node, count);
  fuse_reply_none(request);
}

void ForgetMany(fuse_req_t request, size_t count, fuse_forget_data* forgets) {
  MountState& state = StateOf(request);
  for (size_t i = 0; i < count; ++i) ForgetInode(state, forgets[i].ino, forgets[i].nlookup);
  fuse_reply_none(request);
}

void Make(fuse_req_t request, fuse_ino_t parent, const char* name, NodeSpec spec) {
  MountState& state = StateOf(request);
  const KernelLeases::LocalMutationScope local_mutation(state.leases);
  if (absl::Status bad = CheckName(name); !bad.ok()) return ReplyStatus(request, bad);
  const fuse_ctx* caller = fuse_req_ctx(request);
  spec.uid = caller->uid;
  spec.gid = caller->gid;
  LocalChanges::Scope change(state.local_changes.get(), state.inodes.ToInode(parent), name);
  const InodeId directory = state.inodes.ToInode(parent);
  const OutageGuard guard(request);
  const bool may_be_offline = state.offline != nullptr && spec.type == v1::DIRECTORY;
  if (!may_be_offline) {
    guard.LimitWait();
    if (absl::Status may = guard.CheckAccess(directory, kMayWrite | kMaySearch); !may.ok())
      return ReplyInodeStatus(request, may);
  }
  absl::StatusOr<Client::Made> made =
      may_be_offline ? state.offline->MakeNodeAs(directory, name, spec, guard.caller())
                     : state.client.MakeNode(directory, name, spec);
  // NO_ENTRY can only mean that the parent is gone. ESTALE makes the kernel look it up again.
  if (!made.ok()) return ReplyInodeStatus(request, made.status());
  change.Created(made->status);
  ReplyEntry(request, made->status);
}

void MakeNode(fuse_req_t request, fuse_ino_t parent, const char* name, mode_t mode, dev_t) {
  const v1::FileType type = DecodeType(mode);
  if (type == v1::FILE_TYPE_UNSPECIFIED)
    return ReplyStatus(request, MakeError(v1::NOT_PERMITTED, "device nodes are not supported"));
  Make(request, parent, name, {.type = type, .mode = mode & 07777});
}

void MakeDirectory(fuse_req_t request, fuse_ino_t parent, const char* name, mode_t mode) {
  Make(request, parent, name, {.type = v1::DIRECTORY, .mode = mode & 07777});
}

void MakeSymlink(fuse_req_t request, const char* target, fuse_ino_t parent, const char* name) {
  Make(request, parent, name, {.type = v1::SYMLINK, .mode = 0777, .symlink_target = target});
}

void Link(fuse_req_t request, fuse_ino_t node, fuse_ino_t parent, const char* name) {
  MountState& state = StateOf(request);
  const KernelLeases::LocalMutationScope local_mutation(state.leases);
  if (absl::Status bad = CheckName(name); !bad.ok()) return ReplyStatus(request, bad);
  LocalChanges::Scope change(state.local_changes.get(), state.inodes.ToInode(parent), name);
  const OutageGuard guard(request);
  guard.LimitWait();
  QueueSyncedLinesOfCaller(state);
  absl::Status may = guard.CheckLink(state.inodes.ToInode(node));
  if (may.ok()) may = guard.CheckAccess(state.inodes.ToInode(parent), kMayWrite | kMaySearch);
  if (!may.ok()) return ReplyInodeStatus(request, may);
  const absl::StatusOr<FileStatus> status =
      state.client.Link(state.inodes.ToInode(node), state.inodes.ToInode(parent), name);
  // A pinned file that has lost its last name gives ENOENT, as on a local file system.
  if (!status.ok() && state.pins.Find(fuse_req_ctx(request)->pid, state.inodes.ToInode(node)))
    return ReplyStatus(request, status.status());
  if (!status.ok()) return ReplyInodeStatus(request, status.status());
  const FileStatus entry = state.inodes.ForEntry(*status);
  change.Created(entry);
  ReplyEntry(request, entry);
}

void Unlink(fuse_req_t request, fuse_ino_t parent, const char* name) {
  MountState& state = StateOf(request);
  const KernelLeases::LocalMutationScope local_mutation(state.leases);
  LocalChanges::Scope change(state.local_changes.get(), state.inodes.ToInode(parent), name);
  const OutageGuard guard(request);
  guard.LimitWaitOfRotation();
  QueueSyncedLinesOfCaller(state);
  absl::Status removed = guard.CheckRemove(state.inodes.ToInode(parent), name);
  if (removed.ok()) removed = state.kept_names.Unlink(state.inodes.ToInode(parent), name);
  if (removed.ok()) change.Removed();
  ReplyStatus(request, removed);
}

void RemoveDirectory(fuse_req_t request, fuse_ino_t parent, const char* name) {
  MountState& state = StateOf(request);
  const KernelLeases::LocalMutationScope local_mutation(state.leases);
  LocalChanges::Scope change(state.local_changes.get(), state.inodes.ToInode(parent), name);
  const OutageGuard guard(request);
  guard.LimitWait();
  absl::Status removed = guard.CheckRemove(state.inodes.ToInode(parent), name);
  if (removed.ok()) removed = state.client.RemoveDirectory(state.inodes.ToInode(parent), name);
  if (removed.ok()) change.Removed();
  ReplyStatus(request, removed);
}

void Rename(fuse_req_t request, fuse_ino_t parent, const char* name, fuse_ino_t new_parent,
            const char* new_name, unsigned int flags) {
  MountState& state = StateOf(request);
  const KernelLeases::LocalMutationScope local_mutation(state.leases);
  if (absl::Status bad = CheckName(new_name); !bad.ok()) return ReplyStatus(request, bad);
  if ((flags & ~(RENAME_NOREPLACE | RENAME_EXCHANGE)) != 0)
    return ReplyStatus(request, MakeError(v1::INVALID, "unknown rename flags"));
  const InodeId from = state.inodes.ToInode(parent), to = state.inodes.ToInode(new_parent);
  const bool exchange = (flags & RENAME_EXCHANGE) != 0;
  LocalChanges::Scope change(state.local_changes.get(), from, name, to, new_name);
  const OutageGuard guard(request);
  guard.LimitWaitOfRotation();
  QueueSyncedLinesOfCaller(state);
  // A program may rename a file into place before it closes it. The kernel has just looked it up.
  if (const absl::StatusOr<FileStatus> moved = state.client.Lookup(from, name); moved.ok())
    QueueRemainders(state, moved->inode, LineOccasion::kLook);
  absl::Status renamed = guard.CheckRename(from, name, to, new_name, exchange);
  if (renamed.ok())
    renamed = state.kept_names.Rename(
        from, name, to, new_name,
        {.no_replace = (flags & RENAME_NOREPLACE) != 0, .exchange = exchange});
  if (renamed.ok()) change.Renamed(exchange);
  ReplyStatus(request, renamed);
}

}  // namespace

void AddNameOperations(fuse_lowlevel_ops& operations) {
  operations.lookup = Lookup;
  operations.forget = Forget;
  operations.forget_multi = ForgetMany;
  operations.mknod = MakeNode;
  operations.mkdir = MakeDirectory;
  operations.symlink = MakeSymlink;
  operations.link = Link;
  operations.unlink = Unlink;
  operations.rmdir = RemoveDirectory;
  operations.rename = Rename;
}

}  // namespace appendfs::fuse
