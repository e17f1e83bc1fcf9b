#include "csi/node/kernel_mounts.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/mount.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <sys/stat.h>
#include <filesystem>

#include "absl/strings/numbers.h"
#include "common/os/unique_fd.h"
#include "common/str_cat.h"
#include "csi/base/names.h"

// Before 2.36, glibc lacks the new mount calls, and this header must follow <sys/mount.h>.
#include <linux/mount.h>

namespace appendfs::csi {

absl::StatusOr<std::string> ResolveMountPath(const std::string& path) {
  if (!IsNormalPath(path))
    return absl::InvalidArgumentError(
        StrCat("mount point '", path, "' is not an absolute, normalized path"));
  const std::filesystem::path whole(path);
  std::error_code error;
  const auto parent = std::filesystem::weakly_canonical(whole.parent_path(), error);
  if (error) return ErrnoError("resolve", path, error.value());
  return (parent / whole.filename()).string();
}

absl::StatusOr<std::optional<MountEntry>> MountAt(const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<MountEntry> table, ReadMountTable());
  return FindMount(table, path);
}

absl::StatusOr<struct statvfs> StatMount(const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<MountEntry> mount, MountAt(path));
  if (!mount) return absl::NotFoundError(StrCat("no volume is mounted at ", path));
  struct statvfs space = {};
  if (statvfs(path.c_str(), &space) != 0) return ErrnoError("statfs", path, errno);
  return space;
}

bool IsRefused(const std::string& path) {
  struct stat info = {};
  return stat(path.c_str(), &info) != 0 && errno == EACCES;
}

absl::Status GiveToGroup(const std::string& path, const std::string& group) {
  constexpr mode_t kGroupBits = S_ISGID | S_IRWXG;
  gid_t gid = 0;
  if (!absl::SimpleAtoi(group, &gid))
    return absl::InvalidArgumentError(StrCat("fsGroup '", group, "' is not a numeric group id"));
  struct stat info = {};
  if (stat(path.c_str(), &info) != 0) return ErrnoError("stat", path, errno);
  if (info.st_gid == gid && (info.st_mode & kGroupBits) == kGroupBits) return absl::OkStatus();
  if (chown(path.c_str(), static_cast<uid_t>(-1), gid) != 0 ||
      chmod(path.c_str(), (info.st_mode & ALLPERMS) | kGroupBits) != 0)
    return ErrnoError("apply fsGroup to", path, errno);
  return absl::OkStatus();
}

absl::Status BindMount(const std::string& source, const std::string& target, bool read_only) {
  const UniqueFd tree(static_cast<int>(
      syscall(SYS_open_tree, AT_FDCWD, source.c_str(), OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC)));
  if (tree.get() < 0) return ErrnoError("open_tree", source, errno);
  // If the volume has just been unmounted, the pod would get a directory on the node's own disk.
  struct statfs info = {};
  if (fstatfs(tree.get(), &info) != 0) return ErrnoError("statfs", source, errno);
  if (info.f_type != FUSE_SUPER_MAGIC)
    return absl::UnavailableError(StrCat("the volume at ", source, " was unmounted: retry"));
  // Set the flag before attaching. A later remount would change only this container's mount, and
  // leave the copy that has propagated to the node writable.
  mount_attr attributes = {.attr_set = MOUNT_ATTR_RDONLY};
  if (read_only && syscall(SYS_mount_setattr, tree.get(), "", AT_EMPTY_PATH, &attributes,
                           sizeof attributes) != 0)
    return ErrnoError("mount_setattr (needs Linux 5.12)", source, errno);
  APPENDFS_RETURN_IF_ERROR(DetachMount(target));
  if (syscall(SYS_move_mount, tree.get(), "", AT_FDCWD, target.c_str(), MOVE_MOUNT_F_EMPTY_PATH) !=
      0)
    return ErrnoError("move_mount", target, errno);
  return absl::OkStatus();
}

absl::Status DetachMount(const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<MountEntry> mount, MountAt(path));
  if (mount && umount2(path.c_str(), MNT_DETACH | UMOUNT_NOFOLLOW) != 0)
    return ErrnoError("umount", path, errno);
  return absl::OkStatus();
}

}  // namespace appendfs::csi
