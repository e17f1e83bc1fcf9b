#include <sys/xattr.h>

#include <cerrno>
#include <string>
#include <string_view>

#include "common/str_cat.h"
#include "fuse/files/virtual_xattrs.h"
#include "fuse/ops/operations.h"
#include "fuse/ops/outage_guard.h"
#include "fuse/ops/reply.h"

namespace appendfs::fuse {
namespace {

enum class Class {
  kUser,        // user.* attributes, which the master stores
  kVirtual,     // appendfs.* attributes, which are computed and read-only
  kPrivileged,  // security.*, trusted.*: always absent, so no RPC is needed
  kOther,       // unsupported attributes, such as system.posix_acl_access
};

Class ClassOf(std::string_view name) {
  if (name.starts_with("user.")) return Class::kUser;
  if (name.starts_with(kVirtualXattrPrefix)) return Class::kVirtual;
  if (name.starts_with("security.") || name.starts_with("trusted.")) return Class::kPrivileged;
  return Class::kOther;
}

absl::Status UnsupportedError(std::string_view name) {
  return MakeError(v1::NOT_SUPPORTED, StrCat("attribute ", name, ": only user.* is supported"));
}

absl::StatusOr<std::string> Describe(MountState& state, InodeId node, std::string_view name) {
  APPENDFS_ASSIGN_OR_RETURN(FileStatus status, state.Stat(node));
  status.inode = InodeOfNode(node);
  std::vector<v1::Chunk> chunks;
  if (status.type == v1::REGULAR && DescribesChunks(name)) {
    APPENDFS_ASSIGN_OR_RETURN(chunks, state.client.Chunks(status.inode));
  }
  return GetVirtualXattr(name, status, state.client.cluster_uuid(), chunks);
}

absl::StatusOr<std::string> ValueOf(fuse_req_t request, fuse_ino_t node, std::string_view name) {
  MountState& state = StateOf(request);
  switch (ClassOf(name)) {
    case Class::kUser: {
      APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, MeantInode(request, MeantNode(request, node)));
      APPENDFS_RETURN_IF_ERROR(OutageGuard(request).CheckAccess(inode, kMayRead));
      return state.client.GetXattr(inode, name);
    }
    case Class::kVirtual: {
      const InodeId meant = MeantNode(request, node);
      APPENDFS_RETURN_IF_ERROR(OutageGuard(request).CheckAccess(InodeOfNode(meant), kMayRead));
      return Describe(state, meant, name);
    }
    // The kernel asks for security.capability before each write, so do nothing slow for that.
    case Class::kPrivileged:
      return MakeError(v1::NO_ATTRIBUTE,
                       StrCat("inode=", state.inodes.ToInode(node), " has no ", name));
    case Class::kOther: break;
  }
  return UnsupportedError(name);
}

// Replies with `bytes`. A buffer size of 0 is a query for the required size.
void ReplyBytes(fuse_req_t request, const std::string& bytes, size_t buffer_size) {
  if (buffer_size == 0) {
    fuse_reply_xattr(request, bytes.size());
  } else if (bytes.size() > buffer_size) {
    fuse_reply_err(request, ERANGE);
  } else {
    fuse_reply_buf(request, bytes.data(), bytes.size());
  }
}

void GetXattr(fuse_req_t request, fuse_ino_t node, const char* name, size_t buffer_size) {
  const absl::StatusOr<std::string> value = ValueOf(request, node, name);
  if (!value.ok()) return ReplyInodeStatus(request, value.status());
  ReplyBytes(request, *value, buffer_size);
}

// Lists only the attributes that can be set, because cp -a and rsync -X copy everything listed.
void ListXattrs(fuse_req_t request, fuse_ino_t node, size_t buffer_size) {
  MountState& state = StateOf(request);
  const absl::StatusOr<InodeId> inode = MeantInode(request, MeantNode(request, node));
  if (!inode.ok()) return ReplyInodeStatus(request, inode.status());
  const absl::StatusOr<std::vector<std::string>> names = state.client.ListXattrs(*inode);
  if (!names.ok()) return ReplyInodeStatus(request, names.status());
  std::string list;
  for (const std::string& name : *names) list.append(name).push_back('\0');
  ReplyBytes(request, list, buffer_size);
}

// Returns the inode on which the attribute may be set or removed.
absl::StatusOr<InodeId> CheckSettable(fuse_req_t request, fuse_ino_t node, std::string_view name) {
  if (ClassOf(name) == Class::kVirtual)
    return MakeError(v1::NOT_PERMITTED, StrCat("attribute ", name, " can only be read"));
  if (ClassOf(name) != Class::kUser) return UnsupportedError(name);
  APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, InodeToChange(request, MeantNode(request, node)));
  const OutageGuard guard(request);
  // The kernel has checked the permissions of the log's current file.
  if (const auto log_node = StateOf(request).inodes.FindLogNode(inode))
    APPENDFS_RETURN_IF_ERROR(guard.Require(inode, ToKnownNode(log_node->rotated), kMayWrite));
  guard.LimitWait();
  APPENDFS_RETURN_IF_ERROR(guard.CheckXattrChange(inode));
  return inode;
}

void SetXattr(fuse_req_t request, fuse_ino_t node, const char* name, const char* value, size_t size,
              int flags) {
  MountState& state = StateOf(request);
  const KernelLeases::LocalMutationScope local_mutation(state.leases);
  const absl::StatusOr<InodeId> inode = CheckSettable(request, node, name);
  if (!inode.ok()) return ReplyInodeStatus(request, inode.status());
  ReplyInodeStatus(request, state.client.SetXattr(*inode, name, std::string_view(value, size),
                                                  {.create = (flags & XATTR_CREATE) != 0,
                                                   .replace = (flags & XATTR_REPLACE) != 0}));
}

void RemoveXattr(fuse_req_t request, fuse_ino_t node, const char* name) {
  MountState& state = StateOf(request);
  const KernelLeases::LocalMutationScope local_mutation(state.leases);
  const absl::StatusOr<InodeId> inode = CheckSettable(request, node, name);
  if (!inode.ok()) return ReplyInodeStatus(request, inode.status());
  ReplyInodeStatus(request, state.client.RemoveXattr(*inode, name));
}

}  // namespace

void AddXattrOperations(fuse_lowlevel_ops& operations) {
  operations.getxattr = GetXattr;
  operations.setxattr = SetXattr;
  operations.listxattr = ListXattrs;
  operations.removexattr = RemoveXattr;
}

}  // namespace appendfs::fuse
