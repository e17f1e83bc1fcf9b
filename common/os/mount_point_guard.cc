#include "common/os/mount_point_guard.h"

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cerrno>
#include <charconv>
#include <chrono>
#include <filesystem>
#include <thread>
#include <vector>

#include "absl/functional/function_ref.h"
#include "common/clock.h"
#include "common/os/directory_names.h"
#include "common/str_cat.h"

// After <sys/mount.h>, with which it conflicts in the other order.
#include <linux/fs.h>

namespace appendfs {
namespace {

// glibc wraps open_tree(2) only since 2.36, and the portable library must load with 2.34.
int OpenTree(int directory, const char* path, unsigned flags) {
  return static_cast<int>(syscall(SYS_open_tree, directory, path, flags));
}

constexpr char kGuardAttribute[] = "trusted.appendfs.guard";
// Limits the open descriptors and the recursion.
constexpr int kMaxGuardedDepth = 32;

bool HasGuardMark(int file) { return fgetxattr(file, kGuardAttribute, nullptr, 0) >= 0; }

bool IsImmutable(int file) {
  int flags = 0;
  return ioctl(file, FS_IOC_GETFLAGS, &flags) == 0 && (flags & FS_IMMUTABLE_FL) != 0;
}

absl::Status SetImmutableFlag(int file, const std::string& path) {
  int flags = 0;
  if (ioctl(file, FS_IOC_GETFLAGS, &flags) != 0) return ErrnoError("chattr +i", path, errno);
  if ((flags & FS_IMMUTABLE_FL) != 0) return absl::OkStatus();
  flags |= FS_IMMUTABLE_FL;
  if (ioctl(file, FS_IOC_SETFLAGS, &flags) != 0) return ErrnoError("chattr +i", path, errno);
  return absl::OkStatus();
}

// The mark is set first and removed last, so a crash never leaves an unmarked immutable inode.
absl::Status GuardInode(int file, const std::string& path, const std::string& mark) {
  int flags = 0;
  if (ioctl(file, FS_IOC_GETFLAGS, &flags) != 0) return ErrnoError("chattr +i", path, errno);
  if ((flags & FS_IMMUTABLE_FL) != 0) return absl::OkStatus();
  if (fsetxattr(file, kGuardAttribute, mark.data(), mark.size(), 0) != 0)
    return ErrnoError("setxattr", path, errno);
  absl::Status status = SetImmutableFlag(file, path);
  if (!status.ok()) fremovexattr(file, kGuardAttribute);
  return status;
}

absl::Status ReleaseInode(int file, const std::string& path) {
  if (!HasGuardMark(file)) return absl::OkStatus();
  int flags = 0;
  if (ioctl(file, FS_IOC_GETFLAGS, &flags) != 0) return ErrnoError("chattr -i", path, errno);
  flags &= ~FS_IMMUTABLE_FL;
  if (ioctl(file, FS_IOC_SETFLAGS, &flags) != 0 || fremovexattr(file, kGuardAttribute) != 0)
    return ErrnoError("chattr -i", path, errno);
  return absl::OkStatus();
}

// Returns true if the inode's ctime is later than the time in its mark. Older marks are empty.
bool HasChangedSinceGuard(int file) {
  char mark[32];
  const ssize_t length = fgetxattr(file, kGuardAttribute, mark, sizeof mark);
  int64_t limit_ns = 0;
  struct stat status = {};
  return length > 0 && std::from_chars(mark, mark + length, limit_ns).ec == std::errc() &&
         fstat(file, &status) == 0 &&
         int64_t{status.st_ctim.tv_sec} * 1'000'000'000 + status.st_ctim.tv_nsec > limit_ns;
}

// On an immutable directory, `chattr +i` changes only the ctime. The mark cannot be written after
// the flag, so it holds an upper bound for our own ctime, which has passed when this function
// returns.
absl::Status GuardTopDirectory(int directory, const std::string& path) {
  using std::chrono::milliseconds;
  constexpr milliseconds kCtimeLag(20);  // two ticks of the slowest kernel timer
  constexpr milliseconds kMaxMargin(5000);
  if (IsImmutable(directory)) return absl::OkStatus();
  for (milliseconds margin(10); margin < kMaxMargin; margin *= 4) {
    const uint64_t limit_ns = SystemClock().WallNanos() + std::chrono::nanoseconds(margin).count();
    APPENDFS_RETURN_IF_ERROR(GuardInode(directory, path, StrCat(limit_ns)));
    if (!HasChangedSinceGuard(directory)) {
      std::this_thread::sleep_for(margin + kCtimeLag);
      return absl::OkStatus();
    }
    APPENDFS_RETURN_IF_ERROR(ReleaseInode(directory, path));
  }
  return GuardInode(directory, path, "");
}

// Returns true for a file or directory that is reachable only through a directory on `device`. A
// file with a second link may be in use under its other name.
bool IsHiddenByMount(const struct stat& entry, dev_t device) {
  return entry.st_dev == device &&
         (S_ISDIR(entry.st_mode) || (S_ISREG(entry.st_mode) && entry.st_nlink == 1));
}

// Applies `change` to everything below the directory, and returns the first error. Follows no
// symbolic links, because other users may control the contents.
absl::Status ChangeContents(int directory, const std::string& path,
                            absl::FunctionRef<absl::Status(int, const std::string&)> change,
                            int depth = 0) {
  struct stat own = {};
  if (fstat(directory, &own) != 0) return ErrnoError("stat", path, errno);
  if (depth == kMaxGuardedDepth) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(
      const std::vector<std::string> names,
      ListDirectoryNames(UniqueFd(openat(directory, ".", O_RDONLY | O_CLOEXEC)), path));
  absl::Status first;
  for (const std::string& name : names) {
    struct stat entry = {};
    // The first check avoids opening devices, and the second one a race with a rename.
    if (fstatat(directory, name.c_str(), &entry, AT_SYMLINK_NOFOLLOW) != 0 ||
        !IsHiddenByMount(entry, own.st_dev))
      continue;
    const UniqueFd file(
        openat(directory, name.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC));
    if (fstat(file.get(), &entry) != 0 || !IsHiddenByMount(entry, own.st_dev)) continue;
    const std::string below = StrCat(path, "/", name);
    first.Update(change(file.get(), below));
    if (S_ISDIR(entry.st_mode)) first.Update(ChangeContents(file.get(), below, change, depth + 1));
  }
  return first;
}

}  // namespace

UniqueFd OpenMountPoint(const std::string& path) {
  return UniqueFd(open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
}

UniqueFd OpenCoveredDirectory(const std::string& path) {
  const std::filesystem::path point(path);
  // A clone of the parent's mount does not contain the mounts below it.
  const UniqueFd parent(
      OpenTree(AT_FDCWD, point.parent_path().c_str(), OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC));
  if (parent.get() < 0) return UniqueFd(-1);
  return UniqueFd(openat(parent.get(), point.filename().c_str(),
                         O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
}

absl::Status GuardMountPoint(const UniqueFd& directory, const std::string& path) {
  APPENDFS_RETURN_IF_ERROR(GuardTopDirectory(directory.get(), path));
  return ChangeContents(directory.get(), path, [](int file, const std::string& below) {
    return GuardInode(file, below, "");
  });
}

absl::StatusOr<GuardRelease> ReleaseMountPoint(const UniqueFd& directory, const std::string& path) {
  const bool has_mark = HasGuardMark(directory.get()), is_immutable = IsImmutable(directory.get());
  GuardRelease released = GuardRelease::kNothing;
  // A directory that is protected permanently may have no mark, although its contents have.
  if (!has_mark && !is_immutable) return released;
  const auto release = [&released](int file, const std::string& below) {
    if (HasGuardMark(file)) released = GuardRelease::kContents;
    return ReleaseInode(file, below);
  };
  APPENDFS_RETURN_IF_ERROR(ChangeContents(directory.get(), path, release));
  if (!has_mark || (is_immutable && HasChangedSinceGuard(directory.get()))) return released;
  // The directory comes last, so that an interrupted release is repeated.
  APPENDFS_RETURN_IF_ERROR(ReleaseInode(directory.get(), path));
  return GuardRelease::kDirectory;
}

absl::Status GuardMountPointPermanently(const UniqueFd& directory, const std::string& path) {
  struct statvfs disk = {};
  if (fstatvfs(directory.get(), &disk) == 0 && (disk.f_flag & ST_RDONLY) != 0)
    return absl::OkStatus();
  // With the mark of GuardMountPoint, the next mount would clear the flag.
  APPENDFS_RETURN_IF_ERROR(ReleaseMountPoint(directory, path).status());
  if (absl::Status status = SetImmutableFlag(directory.get(), path); !status.ok()) {
    if (fchmod(directory.get(), 0555) != 0) return ErrnoError("chmod", path, errno);
    return status;
  }
  APPENDFS_ASSIGN_OR_RETURN(
      const std::vector<std::string> names,
      ListDirectoryNames(UniqueFd(openat(directory.get(), ".", O_RDONLY | O_CLOEXEC)), path));
  if (names.empty()) return absl::OkStatus();
  return MakeError(v1::DIRECTORY_NOT_EMPTY, "the local directory has files, which the mount hides");
}

}  // namespace appendfs
