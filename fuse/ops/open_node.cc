#include "fuse/ops/open_node.h"

#include <fcntl.h>

#include "client/meta/path.h"
#include "common/log_chain.h"
#include "common/permissions.h"
#include "common/str_cat.h"
#include "fuse/ops/outage_guard.h"

namespace appendfs::fuse {
namespace {

using OpenedFile = absl::StatusOr<std::shared_ptr<File>>;

absl::Status RotatedFileError(InodeId node) {
  return MakeError(v1::NOT_PERMITTED, StrCat("inode=", InodeOfNode(node), " has been rotated"));
}

OpenedFile OpenInodeAs(MountState& state, const OutageGuard& guard, InodeId inode, int flags) {
  if (MayOpenOffline(state, flags))
    return state.offline->OpenToAppendAs(inode, guard.caller(), /*already_registered=*/false);
  if (state.offline != nullptr && AccessFor(flags) == kMayRead)
    return state.offline->OpenToReadAs(inode, guard.caller());
  APPENDFS_RETURN_IF_ERROR(guard.CheckAccess(inode, AccessFor(flags)));
  if ((flags & O_ACCMODE) == O_WRONLY) return state.client.OpenToAppend(inode);
  return IsWritable(flags) ? state.client.OpenInode(inode) : state.client.OpenToRead(inode);
}

// Returns true if a rotation can explain why a writer cannot use this result.
bool MayHaveSuccessor(const OpenedFile& file) {
  return file.ok() ? IsRotatedError((*file)->CheckAppendable())
                   : HasReason(file.status(), v1::NO_ENTRY);
}

// The kernel has checked the permissions of only one of the two files behind a log node. Reads come
// from the rotated file, and writes go to the current one.
OpenedFile OpenLogNode(MountState& state, const OutageGuard& guard, InodeId node,
                       const InodeMap::LogNode& log_node, int flags) {
  const FileStatus& rotated = log_node.rotated;
  if ((AccessFor(flags) & kMayRead) != 0 && log_node.has_other_permissions)
    APPENDFS_RETURN_IF_ERROR(guard.Require(node, ToKnownNode(rotated), kMayRead));
  if ((flags & O_TRUNC) != 0) return RotatedFileError(node);
  if (!IsWritable(flags)) return OpenInodeAs(state, guard, node, flags);
  for (int attempt = 1;; ++attempt) {
    APPENDFS_ASSIGN_OR_RETURN(const FileStatus current, state.StatLog(node));
    if (Permissions::Of(current) != Permissions::Of(rotated))
      APPENDFS_RETURN_IF_ERROR(guard.Require(current.inode, ToKnownNode(current), kMayWrite));
    OpenedFile file = OpenInodeAs(state, guard, current.inode, flags);
    if (!MayHaveSuccessor(file) || attempt == kMaxLookupAttempts) return file;
  }
}

}  // namespace

bool IsWritable(int flags) { return (flags & O_ACCMODE) != O_RDONLY; }

uint32_t AccessFor(int flags) {
  return (IsWritable(flags) || (flags & O_TRUNC) != 0 ? kMayWrite : 0) |
         ((flags & O_ACCMODE) != O_WRONLY ? kMayRead : 0);
}

bool MayOpenOffline(const MountState& state, int flags) {
  return state.offline != nullptr && IsWritable(flags) &&
         (flags & (O_APPEND | O_EXCL | O_TRUNC)) == O_APPEND;
}

bool MayCreateOffline(const MountState& state, int flags) {
  // A new file is only appended to. If the name turns out to exist, nothing is truncated.
  return state.offline != nullptr && (flags & O_EXCL) == 0;
}

OpenedFile OpenNode(fuse_req_t request, InodeId node, int flags) {
  MountState& state = StateOf(request);
  if (IsSealedNode(node) && (AccessFor(flags) & kMayWrite) != 0) return RotatedFileError(node);
  const OutageGuard guard(request);
  const bool reads_beside_writer = !IsWritable(flags) && state.inodes.HasWriter(node);
  if (reads_beside_writer) APPENDFS_RETURN_IF_ERROR(state.CheckForRotation(node));
  std::optional<InodeMap::LogNode> log_node = state.inodes.FindLogNode(node);
  if (!log_node) {
    OpenedFile file = OpenInodeAs(state, guard, InodeOfNode(node), flags);
    if (!IsWritable(flags) || !MayHaveSuccessor(file)) return file;
    APPENDFS_RETURN_IF_ERROR(state.Stat(node).status());
    log_node = state.inodes.FindLogNode(node);
    if (!log_node) return file;
  }
  // A caller may have come by a name, which the kernel has cached or the notifier has moved. After
  // ESTALE it looks the name up again, and gets a node that fits.
  const bool is_retry = state.pins.IsRetrying(fuse_req_ctx(request)->pid);
  if (IsWritable(flags) ? log_node->has_name : reads_beside_writer && !is_retry) {
    state.inodes.SetHasName(node, false);
    return MakeError(v1::NO_ENTRY, StrCat("inode=", node, " has a new node"));
  }
  return OpenLogNode(state, guard, node, *log_node, flags);
}

}  // namespace appendfs::fuse
