#include "cli/copy/local_target.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <optional>
#include <random>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/str_format.h"
#include "cli/support/format.h"
#include "common/os/mount_table.h"
#include "common/os/unique_fd.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

// Bytes of the file name that a temporary name keeps; leaves space for the suffix.
constexpr size_t kMaxLocalNamePrefix = 200;
constexpr int kMaxSymlinkDepth = 40;  // the kernel's symlink limit; see path_resolution(7)
constexpr mode_t kSecretMode = 0600;

// Returns the stat of the entry without following a symlink, or nullopt on failure.
std::optional<struct stat> StatOf(const LocalEntry& entry) {
  struct stat st {};
  if (fstatat(entry.directory.get(), entry.name.c_str(), &st, AT_SYMLINK_NOFOLLOW) != 0)
    return std::nullopt;
  return st;
}

// Returns true if another user has put the entry into a shared directory like /tmp. This is the
// kernel's rule for fs.protected_symlinks, which does not cover links that a program resolves
// itself.
bool IsPlanted(const LocalEntry& entry, const struct stat& st) {
  struct stat directory {};
  return fstat(entry.directory.get(), &directory) == 0 && (directory.st_mode & S_ISVTX) != 0 &&
         (directory.st_mode & S_IWOTH) != 0 && st.st_uid != geteuid() &&
         st.st_uid != directory.st_uid;
}

absl::Status RefusePlanted(const LocalEntry& entry, const struct stat& st) {
  if (S_ISREG(st.st_mode) || !IsPlanted(entry, st)) return absl::OkStatus();
  return MakeError(v1::NOT_PERMITTED,
                   StrCat(PrintableName(entry.path), ": another user (uid ", st.st_uid,
                          ") has put it into this shared directory; remove it, or choose another "
                          "name"));
}

// Follows symlinks at `name` and returns the path of the file that a write would go to.
absl::StatusOr<std::string> ResolveSymlinks(const std::string& name) {
  std::filesystem::path path = name;
  for (int links = 0; links <= kMaxSymlinkDepth; ++links) {
    const absl::StatusOr<LocalEntry> entry = OpenParent({.top = path.string()});
    const std::optional<struct stat> st = entry.ok() ? StatOf(*entry) : std::nullopt;
    if (!st) return path.string();
    APPENDFS_RETURN_IF_ERROR(RefusePlanted(*entry, *st));
    if (!S_ISLNK(st->st_mode)) return path.string();
    std::error_code error;
    const std::filesystem::path target = std::filesystem::read_symlink(path, error);
    if (error) return ErrnoError("readlink", path.string(), error.value());
    path = path.parent_path() / target;
  }
  return ErrnoError("open", name, ELOOP);
}

bool IsInMount(int fd) {
  struct statfs file_system {};
  struct stat st {};
  if (fstatfs(fd, &file_system) != 0 || file_system.f_type != FUSE_SUPER_MAGIC ||
      fstat(fd, &st) != 0)
    return false;
  const absl::StatusOr<std::vector<MountEntry>> table = ReadMountTable();
  const std::string device = StrCat(major(st.st_dev), ":", minor(st.st_dev));
  return table.ok() && std::ranges::find(*table, device, &MountEntry::device) != table->end();
}

absl::Status ExistsError(const std::string& path) {
  return MakeError(v1::ENTRY_EXISTS,
                   StrCat(PrintableName(path), ": already exists; 'get -f' replaces it"));
}

absl::Status ExistsInMountError(const std::string& path) {
  return MakeError(v1::ENTRY_EXISTS,
                   StrCat(PrintableName(path),
                          ": file exists, and files in a mount are never overwritten; rm it first, "
                          "or choose another name"));
}

// Like rename(2) within one directory, but fails with EEXIST if the target exists. Returns the
// errno, or 0.
int RenameToFreeName(int at, const char* from, const char* to) {
  if (renameat2(at, from, at, to, RENAME_NOREPLACE) == 0) return 0;
  if (errno != EINVAL && errno != ENOSYS) return errno;
  // The filesystem lacks RENAME_NOREPLACE. Try a hard link, which does not replace the target
  // either.
  if (linkat(at, from, at, to, 0) == 0) return unlinkat(at, from, 0) == 0 ? 0 : errno;
  struct stat st {};
  if (errno == EEXIST || fstatat(at, to, &st, AT_SYMLINK_NOFOLLOW) == 0) return EEXIST;
  return renameat(at, from, at, to) == 0 ? 0 : errno;
}

// Like mkostemp(3), but relative to a directory descriptor. Sets `name`. On failure, returns -1 and
// sets errno.
int OpenTemporary(const LocalEntry& beside, std::string& name) {
  constexpr int kAttempts = 100;
  std::random_device random;
  for (int attempt = 1;; ++attempt) {
    name = absl::StrFormat("%s.%08x", beside.name.substr(0, kMaxLocalNamePrefix), random());
    const int fd = openat(beside.directory.get(), name.c_str(),
                          O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, kSecretMode);
    if (fd >= 0 || errno != EEXIST || attempt == kAttempts) return fd;
  }
}

}  // namespace

absl::Status CheckOverwrite(const LocalEntry& entry, OverwritePolicy overwrite) {
  const std::optional<struct stat> st = StatOf(entry);
  if (overwrite == OverwritePolicy::kAlways || !st) return absl::OkStatus();
  if (S_ISREG(st->st_mode)) {
    const UniqueFd file(
        openat(entry.directory.get(), entry.name.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
    if (IsInMount(file.get())) return ExistsInMountError(entry.path);
  }
  return overwrite == OverwritePolicy::kNever ? ExistsError(entry.path) : absl::OkStatus();
}

absl::Status CheckOverwriteInTree(const LocalEntry& entry, OverwritePolicy overwrite) {
  const std::optional<struct stat> st = StatOf(entry);
  if (!st || S_ISREG(st->st_mode) || S_ISLNK(st->st_mode)) return CheckOverwrite(entry, overwrite);
  return MakeError(v1::ENTRY_EXISTS,
                   StrCat(PrintableName(entry.path), ": already exists and is ",
                          S_ISDIR(st->st_mode) ? "a directory" : "a FIFO, socket or device",
                          "; remove it, or choose another target"));
}

bool IsStandardOutput(const std::string& path) {
  struct stat st {};
  struct stat output {};
  return path == "-" || (stat(path.c_str(), &st) == 0 && fstat(STDOUT_FILENO, &output) == 0 &&
                         st.st_dev == output.st_dev && st.st_ino == output.st_ino);
}

absl::StatusOr<LocalTarget> LocalTarget::Create(const std::string& name,
                                                const TargetOptions& options) {
  struct stat st {};
  if (IsStandardOutput(name)) {
    if (options.is_secret) APPENDFS_RETURN_IF_ERROR(MakeOutputPrivate());
    return LocalTarget(STDOUT_FILENO, "standard output");
  }
  APPENDFS_ASSIGN_OR_RETURN(const LocalEntry named, OpenParent({.top = name}, "create"));
  APPENDFS_RETURN_IF_ERROR(CheckOverwrite(named, options.overwrite));
  const bool is_special = stat(name.c_str(), &st) == 0 && !S_ISREG(st.st_mode);
  APPENDFS_ASSIGN_OR_RETURN(const std::string path, ResolveSymlinks(name));
  if (is_special) {
    const int fd = open(name.c_str(), O_WRONLY | O_CLOEXEC);
    if (fd < 0) return ErrnoError("open", name, errno);
    return LocalTarget(fd, name);
  }
  // A trailing slash names a directory, and no directory exists at this path.
  if (path.ends_with('/')) return ErrnoError("create", path, ENOENT);
  APPENDFS_ASSIGN_OR_RETURN(LocalEntry entry, OpenParent({.top = path}, "create"));
  APPENDFS_RETURN_IF_ERROR(CheckOverwrite(entry, options.overwrite));
  return CreateTemporary(std::move(entry), options);
}

absl::StatusOr<LocalTarget> LocalTarget::CreateAt(const LocalPath& path,
                                                  const TargetOptions& options) {
  if (path.below.empty()) return Create(path.top, options);
  APPENDFS_ASSIGN_OR_RETURN(LocalEntry entry, OpenParent(path, "create"));
  APPENDFS_RETURN_IF_ERROR(CheckOverwriteInTree(entry, options.overwrite));
  return CreateTemporary(std::move(entry), options);
}

absl::StatusOr<LocalTarget> LocalTarget::CreateTemporary(LocalEntry target_entry,
                                                         const TargetOptions& options) {
  const auto entry = std::make_shared<const LocalEntry>(std::move(target_entry));
  auto cleanup = std::make_unique<SignalCleanup>();
  std::string temporary;
  const int fd = OpenTemporary(*entry, temporary);
  if (fd < 0) return ErrnoError("create", entry->path, errno);
  cleanup->OnCreated([entry, temporary] {
    if (unlinkat(entry->directory.get(), temporary.c_str(), 0) == 0 || errno == ENOENT)
      return absl::OkStatus();
    return ErrnoError("remove", StrCat(temporary, " beside ", entry->path), errno);
  });
  const std::optional<struct stat> old = StatOf(*entry);
  // The owner of a planted file must not get the new contents.
  const bool inherits = old && S_ISREG(old->st_mode) && !IsPlanted(*entry, *old);
  if (inherits) SetOwner(fd, old->st_uid, old->st_gid);
  // Drop the set-user-ID and set-group-ID bits, as a write does: they were granted for the old
  // contents.
  const mode_t mode = inherits ? old->st_mode & 0777 : options.mode & ~Umask();
  fchmod(fd, options.is_secret ? kSecretMode : mode);
  absl::Status exists_error;
  if (options.overwrite == OverwritePolicy::kNever) exists_error = ExistsError(entry->path);
  if (options.overwrite != OverwritePolicy::kAlways && !old && IsInMount(fd))
    exists_error = ExistsInMountError(entry->path);
  return LocalTarget(fd, entry, std::move(temporary), std::move(exists_error), std::move(cleanup));
}

LocalTarget::LocalTarget(LocalTarget&& other) noexcept
    : fd_(std::exchange(other.fd_, -1)),
      path_(std::move(other.path_)),
      entry_(std::move(other.entry_)),
      temporary_(std::exchange(other.temporary_, "")),
      exists_error_(std::move(other.exists_error_)),
      cleanup_(std::move(other.cleanup_)) {}

LocalTarget::~LocalTarget() {
  if (fd_ > STDERR_FILENO) close(fd_);
  if (!temporary_.empty()) unlinkat(entry_->directory.get(), temporary_.c_str(), 0);
}

absl::Status LocalTarget::Sync() {
  return fsync(fd_) == 0 ? absl::OkStatus() : ErrnoError("fsync", path_, errno);
}

absl::Status LocalTarget::Commit() {
  if (fd_ <= STDERR_FILENO) return absl::OkStatus();
  if (close(std::exchange(fd_, -1)) != 0) return ErrnoError("close", path_, errno);
  if (temporary_.empty()) return absl::OkStatus();
  const int at = entry_->directory.get();
  const char *const from = temporary_.c_str(), *const to = entry_->name.c_str();
  const int error = !exists_error_.ok()               ? RenameToFreeName(at, from, to)
                    : renameat(at, from, at, to) == 0 ? 0
                                                      : errno;
  if (error == EEXIST && !exists_error_.ok()) return exists_error_;
  if (error != 0) return ErrnoError("rename to", path_, error);
  temporary_.clear();
  return absl::OkStatus();
}

absl::Status LocalTarget::SyncName() const {
  if (!entry_) return absl::OkStatus();  // a target written in place has no new directory entry
  const UniqueFd opened(openat(entry_->directory.get(), ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  return opened.get() >= 0 && fsync(opened.get()) == 0
             ? absl::OkStatus()
             : ErrnoError("fsync the directory of", path_, errno);
}

}  // namespace appendfs::cli
