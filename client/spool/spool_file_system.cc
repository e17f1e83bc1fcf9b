#include "client/spool/spool_file_system.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <string_view>
#include <utility>
#include <vector>

#include "client/spool/spool_directory.h"
#include "common/os/directory_names.h"
#include "common/os/posix_file.h"
#include "common/os/unique_fd.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr mode_t kSpoolFileMode = 0600, kSpoolDirectoryMode = 0700;

class SpoolFileSystem final : public FileSystem {
 public:
  SpoolFileSystem(std::string path, UniqueFd root)
      : path_(std::move(path)), root_(std::move(root)) {}

  absl::StatusOr<std::unique_ptr<LocalFile>> Open(const std::string& path, OpenMode mode) override {
    int flags = mode == OpenMode::kRead ? O_RDONLY : O_RDWR;
    if (mode == OpenMode::kCreateOrOpen) flags |= O_CREAT;
    if (mode == OpenMode::kCreate || mode == OpenMode::kCreatePrivate) flags |= O_CREAT | O_EXCL;
    APPENDFS_ASSIGN_OR_RETURN(UniqueFd fd, OpenPath(path, flags));
    return MakePosixFile(path, std::move(fd));
  }

  absl::Status Rename(const std::string& from, const std::string& to) override {
    APPENDFS_ASSIGN_OR_RETURN(const Entry old_entry, Find(from));
    APPENDFS_ASSIGN_OR_RETURN(const Entry new_entry, Find(to));
    if (::renameat(old_entry.parent.get(), old_entry.name.c_str(), new_entry.parent.get(),
                   new_entry.name.c_str()) != 0)
      return ErrnoError("rename", StrCat(from, " to ", to), errno);
    return absl::OkStatus();
  }

  absl::Status Remove(const std::string& path) override {
    APPENDFS_ASSIGN_OR_RETURN(const Entry entry, Find(path));
    if (::unlinkat(entry.parent.get(), entry.name.c_str(), 0) == 0) return absl::OkStatus();
    if (errno == EISDIR && ::unlinkat(entry.parent.get(), entry.name.c_str(), AT_REMOVEDIR) == 0)
      return absl::OkStatus();
    return ErrnoError("remove", path, errno);
  }

  absl::Status MakeDirectory(const std::string& path) override {
    APPENDFS_ASSIGN_OR_RETURN(const Entry entry, Find(path));
    if (::mkdirat(entry.parent.get(), entry.name.c_str(), kSpoolDirectoryMode) == 0)
      return absl::OkStatus();
    if (errno != EEXIST) return ErrnoError("make directory", path, errno);
    return OpenPath(path, O_PATH | O_DIRECTORY).status();
  }

  absl::Status SyncDirectory(const std::string& path) override {
    APPENDFS_ASSIGN_OR_RETURN(const UniqueFd fd, OpenPath(path, O_RDONLY | O_DIRECTORY));
    return ::fsync(fd.get()) == 0 ? absl::OkStatus() : ErrnoError("sync directory", path, errno);
  }

  absl::StatusOr<std::vector<std::string>> List(const std::string& path) override {
    APPENDFS_ASSIGN_OR_RETURN(UniqueFd fd, OpenPath(path, O_RDONLY | O_DIRECTORY));
    return ListDirectoryNames(std::move(fd), path);
  }

  absl::StatusOr<bool> Exists(const std::string& path) override {
    absl::Status found = Stat(path).status();
    if (found.ok() || HasReason(found, v1::NO_ENTRY)) return found.ok();
    return found;
  }

  absl::StatusOr<Space> GetSpace(const std::string& path) override {
    struct statvfs info = {};
    if (Retry([&] { return ::fstatvfs(root_.get(), &info); }) != 0)
      return ErrnoError("statfs", path, errno);
    return Space{.total_bytes = info.f_blocks * info.f_frsize,
                 .available_bytes = info.f_bavail * info.f_frsize,
                 .total_inodes = info.f_files,
                 .available_inodes = info.f_favail};
  }

  absl::StatusOr<std::unique_ptr<Lock>> LockFile(const std::string& path) override {
    APPENDFS_ASSIGN_OR_RETURN(UniqueFd fd, OpenPath(path, O_RDWR | O_CREAT));
    return LockPosixFile(path, std::move(fd));
  }

  absl::StatusOr<std::unique_ptr<Lock>> LockToRead(const std::string& path) override {
    return MakeError(v1::NOT_SUPPORTED, StrCat("lock ", path, ": a spool has no shared locks"));
  }

  // A directory that is private now may still hold what another user left in it before a chown.
  absl::Status CheckEntries(const std::string& directory) {
    APPENDFS_ASSIGN_OR_RETURN(const std::vector<std::string> names, List(directory));
    for (const std::string& name : names) {
      const std::string path = StrCat(directory, "/", name);
      const absl::StatusOr<struct stat> info = Stat(path);
      // A running mount has removed the entry since the listing.
      if (HasReason(info.status(), v1::NO_ENTRY)) continue;
      APPENDFS_RETURN_IF_ERROR(info.status());
      const bool is_refused_records = path == path_ + "/refused";
      // The spool never enters subdirectories other than refused/.
      if (S_ISDIR(info->st_mode) && !is_refused_records) continue;
      if (const std::string_view problem = ProblemOf(*info); !problem.empty())
        return MakeError(v1::NOT_PERMITTED,
                         StrCat(path, " ", problem,
                                "; move it out of the spool, or correct that if you trust it"));
      if (S_ISDIR(info->st_mode)) APPENDFS_RETURN_IF_ERROR(CheckEntries(path));
    }
    return absl::OkStatus();
  }

 private:
  struct Entry {
    UniqueFd parent;
    std::string name;  // "." for the spool directory itself
  };

  static std::string_view ProblemOf(const struct stat& info) {
    if (S_ISLNK(info.st_mode)) return "is a symbolic link";
    if (!S_ISREG(info.st_mode) && !S_ISDIR(info.st_mode)) return "is not a regular file";
    if (info.st_uid != ::geteuid() && info.st_uid != 0) return "is owned by another user";
    if ((info.st_mode & S_IWOTH) != 0) return "is writable by other users";
    if (S_ISREG(info.st_mode) && info.st_nlink > 1) return "has a second hard link";
    return "";
  }

  absl::StatusOr<Entry> Find(const std::string& path) const {
    if (path != path_ && !path.starts_with(path_ + "/")) return ErrnoError("open", path, EXDEV);
    return FindIn(root_.get(), std::string_view(path).substr(path_.size()), path);
  }

  // Resolves `rest`, which is empty or begins with a slash, relative to `directory`.
  static absl::StatusOr<Entry> FindIn(int directory, std::string_view rest,
                                      const std::string& path) {
    const size_t slash = rest.find('/', 1);
    std::string name(rest.empty() ? "." : rest.substr(1, slash - 1));
    if (name == "..") return ErrnoError("open", path, EXDEV);
    const bool is_last = slash == std::string_view::npos;
    UniqueFd next(::openat(directory, is_last ? "." : name.c_str(),
                           O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    if (next.get() < 0) return ErrnoError("open", path, errno);
    if (is_last) return Entry{std::move(next), std::move(name)};
    return FindIn(next.get(), rest.substr(slash), path);
  }

  absl::StatusOr<UniqueFd> OpenPath(const std::string& path, int flags) const {
    APPENDFS_ASSIGN_OR_RETURN(const Entry entry, Find(path));
    UniqueFd fd(Retry([&] {
      return ::openat(entry.parent.get(), entry.name.c_str(), flags | O_NOFOLLOW | O_CLOEXEC,
                      kSpoolFileMode);
    }));
    if (fd.get() < 0) return ErrnoError("open", path, errno);
    return fd;
  }

  absl::StatusOr<struct stat> Stat(const std::string& path) const {
    APPENDFS_ASSIGN_OR_RETURN(const Entry entry, Find(path));
    struct stat info = {};
    if (::fstatat(entry.parent.get(), entry.name.c_str(), &info, AT_SYMLINK_NOFOLLOW) != 0)
      return ErrnoError("stat", path, errno);
    return info;
  }

  const std::string path_;
  const UniqueFd root_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<FileSystem>> OpenSpoolFileSystem(const std::string& directory,
                                                                int descriptor) {
  APPENDFS_ASSIGN_OR_RETURN(UniqueFd root, HoldSpoolDirectory(directory, descriptor));
  auto disk = std::make_unique<SpoolFileSystem>(directory, std::move(root));
  const absl::Status checked = disk->CheckEntries(directory);
  if (checked.ok()) return disk;
  return MakeError(ReasonOf(checked),
                   StrCat("spool ", directory, ": ", FromAbsl(checked.message())));
}

}  // namespace appendfs
