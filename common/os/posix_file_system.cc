#include <fcntl.h>
#include <linux/fs.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "common/os/aligned_memory.h"
#include "common/os/direct_writer.h"
#include "common/os/directory_names.h"
#include "common/os/directory_reader.h"
#include "common/os/file_system.h"
#include "common/os/posix_file.h"
#include "common/os/uncached_reader.h"
#include "common/os/unique_fd.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

absl::StatusOr<UniqueFd> OpenDescriptor(const std::string& path, int flags, mode_t mode = 0640) {
  int fd = Retry([&] { return ::open(path.c_str(), flags | O_CLOEXEC, mode); });
  if (fd < 0) return ErrnoError("open", path, errno);
  return UniqueFd(fd);
}

class PosixFile final : public LocalFile {
 public:
  PosixFile(std::string path, UniqueFd fd) : path_(std::move(path)), fd_(std::move(fd)) {}

  using LocalFile::Write;
  absl::Status Write(uint64_t offset, std::span<const std::string_view> parts) override {
    // The number of iovecs per pwritev call: below IOV_MAX, and small enough for the stack.
    constexpr size_t kMaxParts = 256;
    iovec vectors[kMaxParts];
    size_t skip = 0;  // bytes of parts.front() that are written already
    while (!parts.empty()) {
      int count = 0;
      for (std::string_view part : parts.first(std::min(parts.size(), kMaxParts))) {
        part.remove_prefix(count == 0 ? skip : 0);
        vectors[count++] = {const_cast<char*>(part.data()), part.size()};
      }
      ssize_t written =
          Retry([&] { return ::pwritev(fd_.get(), vectors, count, static_cast<off_t>(offset)); });
      if (written < 0) return ErrnoError("write", path_, errno);
      offset += static_cast<uint64_t>(written);
      size_t done = skip + static_cast<size_t>(written);
      while (!parts.empty() && done >= parts.front().size()) {
        done -= parts.front().size();
        parts = parts.subspan(1);
      }
      if (written == 0 && !parts.empty() && done == skip)
        return MakeError(v1::INPUT_OUTPUT, StrCat("write ", path_, ": nothing was written"));
      skip = done;
    }
    return absl::OkStatus();
  }

  absl::StatusOr<size_t> Read(uint64_t offset, char* into, size_t length) const override {
    size_t done = 0;
    while (done < length) {
      ssize_t read = Retry([&] {
        return ::pread(fd_.get(), into + done, length - done, static_cast<off_t>(offset + done));
      });
      if (read < 0) return ErrnoError("read", path_, errno);
      if (read == 0) break;
      done += static_cast<size_t>(read);
    }
    return done;
  }

  absl::Status SyncOnce() override {
    // Never retry fdatasync, not even after EINTR: after a failed sync, a successful one proves
    // nothing.
    if (::fdatasync(fd_.get()) != 0) return ErrnoError("sync", path_, errno);
    // An unlinked file disappears when this process exits, even if it was synced. Request only the
    // link count: after a stat of the timestamps, the next write updates them immediately instead
    // of at the next clock tick, and the next sync must then write the inode too.
    struct statx info;
    if (::statx(fd_.get(), "", AT_EMPTY_PATH, STATX_NLINK, &info) != 0)
      return ErrnoError("stat", path_, errno);
    if (info.stx_nlink == 0)
      return MakeError(v1::INPUT_OUTPUT,
                       StrCat("sync ", path_, ": the file was deleted while it was open"));
    return absl::OkStatus();
  }

  absl::Status WriteDurably(uint64_t offset, std::span<const std::string_view> parts) override {
    size_t bytes = 0;
    for (std::string_view part : parts) bytes += part.size();
    bool written = false;
    if (DirectWriter::IsShortWrite(offset, bytes)) {
      APPENDFS_ASSIGN_OR_RETURN(written, direct().WriteShort(offset, parts));
    }
    if (!written) APPENDFS_RETURN_IF_ERROR(Write(offset, parts));
    return Sync();
  }

  absl::Status WriteUncached(uint64_t offset, std::span<const std::string_view> parts) override {
    size_t bytes = 0;
    for (std::string_view part : parts) bytes += part.size();
    bool written = false;
    if (bytes >= DirectWriter::kMinLongBytes) {
      APPENDFS_ASSIGN_OR_RETURN(written, direct().WriteLong(offset, bytes, parts, *this));
    }
    return written ? absl::OkStatus() : Write(offset, parts);
  }

  absl::StatusOr<bool> IsOpenToOthers() const override {
    struct stat info;
    if (::fstat(fd_.get(), &info) != 0) return ErrnoError("stat", path_, errno);
    return (info.st_mode & S_IRWXO) != 0;
  }

  void DisableCopyOnWrite() override {
    // Only btrfs supports this flag, and only on empty files. Errors are ignored, because the flag
    // matters only when the disk is full.
    int flags = 0;
    if (::ioctl(fd_.get(), FS_IOC_GETFLAGS, &flags) != 0) return;
    flags |= FS_NOCOW_FL;
    (void)::ioctl(fd_.get(), FS_IOC_SETFLAGS, &flags);
  }

  absl::StatusOr<uint64_t> Size() const override {
    struct stat info;
    if (::fstat(fd_.get(), &info) != 0) return ErrnoError("stat", path_, errno);
    return static_cast<uint64_t>(info.st_size);
  }

  absl::Status Truncate(uint64_t length) override {
    if (Retry([&] { return ::ftruncate(fd_.get(), static_cast<off_t>(length)); }) != 0)
      return ErrnoError("truncate", path_, errno);
    return absl::OkStatus();
  }

 private:
  DirectWriter& direct() {
    if (!direct_) direct_ = std::make_unique<DirectWriter>(fd_.get(), path_);
    return *direct_;
  }

  const std::string path_;
  const UniqueFd fd_;
  std::unique_ptr<DirectWriter> direct_;  // the O_DIRECT writer; created on first use
};

// A read-only file that bypasses the page cache (O_DIRECT) and reads whole pages.
class UncachedFile final : public LocalFile {
 public:
  UncachedFile(std::string path, UniqueFd fd) : path_(std::move(path)), fd_(std::move(fd)) {}

  absl::StatusOr<size_t> Read(uint64_t offset, char* into, size_t length) const override {
    const size_t before = offset % kPageBytes;
    const size_t aligned_bytes = (before + length + kPageBytes - 1) / kPageBytes * kPageBytes;
    const std::shared_ptr<char[]> pages = AllocatePages(aligned_bytes);
    size_t done = 0;
    while (done < before + length) {
      const ssize_t read = Retry([&] {
        return ::pread(fd_.get(), pages.get() + done, aligned_bytes - done,
                       static_cast<off_t>(offset - before + done));
      });
      if (read < 0 && errno == EINVAL && DisableDirectIo()) continue;
      if (read < 0) return ErrnoError("read", path_, errno);
      done += static_cast<size_t>(read);
      if (read % kPageBytes != 0 || read == 0) break;  // a short read means the end of the file
    }
    const size_t count = std::min(length, done > before ? done - before : 0);
    std::memcpy(into, pages.get() + before, count);
    return count;
  }

  absl::StatusOr<uint64_t> Size() const override {
    struct stat info;
    if (::fstat(fd_.get(), &info) != 0) return ErrnoError("stat", path_, errno);
    return static_cast<uint64_t>(info.st_size);
  }

  using LocalFile::Write;
  absl::Status Write(uint64_t, std::span<const std::string_view>) override { return ReadOnly(); }
  absl::Status SyncOnce() override { return ReadOnly(); }
  absl::Status Truncate(uint64_t) override { return ReadOnly(); }

 private:
  absl::Status ReadOnly() const { return ErrnoError("write", path_, EBADF); }
  // Falls back to buffered reads, because some filesystems accept O_DIRECT on open but reject the
  // reads. Returns false if O_DIRECT is already off.
  bool DisableDirectIo() const {
    const int flags = ::fcntl(fd_.get(), F_GETFL);
    return (flags & O_DIRECT) != 0 && ::fcntl(fd_.get(), F_SETFL, flags & ~O_DIRECT) == 0;
  }

  const std::string path_;
  const UniqueFd fd_;
};

class PosixDirectoryReader final : public DirectoryReader {
 public:
  explicit PosixDirectoryReader(UniqueFd directory) : directory_(std::move(directory)) {}

  std::optional<std::string_view> ReadSmallFile(const char* name) override {
    // Without O_NOATIME, the first visit of each day would write the inode of every file.
    const int fd = ::openat(directory_.get(), name, O_RDONLY | O_CLOEXEC | O_NOATIME);
    if (fd < 0) return std::nullopt;
    const UniqueFd file(fd);
    const ssize_t read = ::pread(fd, buffer_.data(), buffer_.size(), 0);
    if (read < 0 || read == std::ssize(buffer_)) return std::nullopt;
    return std::string_view(buffer_.data(), static_cast<size_t>(read));
  }

  std::optional<uint64_t> SizeOf(const char* name) override {
    struct stat info;
    if (::fstatat(directory_.get(), name, &info, 0) != 0 || !S_ISREG(info.st_mode) ||
        info.st_uid != user_ || (info.st_mode & S_IRUSR) == 0)
      return std::nullopt;
    return static_cast<uint64_t>(info.st_size);
  }

 private:
  const UniqueFd directory_;
  const uid_t user_ = ::geteuid();
  std::array<char, 64 << 10> buffer_;
};

// A flock(2) lock. The kernel releases it when the process exits, even after a crash.
class PosixLock final : public FileSystem::Lock {
 public:
  explicit PosixLock(UniqueFd fd) : fd_(std::move(fd)) {}

 private:
  const UniqueFd fd_;
};

int OpenFlags(FileSystem::OpenMode mode) {
  switch (mode) {
    case FileSystem::OpenMode::kRead: return O_RDONLY;
    case FileSystem::OpenMode::kReadWrite: return O_RDWR;
    case FileSystem::OpenMode::kCreate:
    case FileSystem::OpenMode::kCreatePrivate: return O_RDWR | O_CREAT | O_EXCL;
    case FileSystem::OpenMode::kCreateOrOpen: return O_RDWR | O_CREAT;
  }
  return O_RDONLY;
}

class PosixFileSystem final : public FileSystem,
                              public UncachedReader,
                              public DirectoryReaderFactory {
 public:
  absl::StatusOr<std::unique_ptr<LocalFile>> Open(const std::string& path, OpenMode mode) override {
    APPENDFS_ASSIGN_OR_RETURN(
        UniqueFd fd,
        OpenDescriptor(path, OpenFlags(mode), mode == OpenMode::kCreatePrivate ? 0600 : 0640));
    return std::make_unique<PosixFile>(path, std::move(fd));
  }

  absl::StatusOr<std::unique_ptr<LocalFile>> OpenUncached(const std::string& path) override {
    const int fd = Retry([&] { return ::open(path.c_str(), O_RDONLY | O_DIRECT | O_CLOEXEC); });
    if (fd >= 0) return std::make_unique<UncachedFile>(path, UniqueFd(fd));
    if (errno != EINVAL) return ErrnoError("open", path, errno);
    return Open(path, OpenMode::kRead);  // O_DIRECT is not supported, as on tmpfs
  }

  std::unique_ptr<DirectoryReader> OpenDirectoryReader(const std::string& path) override {
    absl::StatusOr<UniqueFd> fd = OpenDescriptor(path, O_RDONLY | O_DIRECTORY);
    return fd.ok() ? std::make_unique<PosixDirectoryReader>(*std::move(fd)) : nullptr;
  }

  absl::Status Rename(const std::string& from, const std::string& to) override {
    if (::rename(from.c_str(), to.c_str()) != 0)
      return ErrnoError("rename", StrCat(from, " to ", to), errno);
    return absl::OkStatus();
  }

  absl::Status Remove(const std::string& path) override {
    if (std::remove(path.c_str()) != 0) return ErrnoError("remove", path, errno);
    return absl::OkStatus();
  }

  absl::Status MakeDirectory(const std::string& path) override {
    if (::mkdir(path.c_str(), 0750) == 0) return absl::OkStatus();
    int error = errno;
    struct stat info;
    if (error == EEXIST && ::stat(path.c_str(), &info) == 0 && S_ISDIR(info.st_mode))
      return absl::OkStatus();
    return ErrnoError("make directory", path, error);
  }

  absl::Status SyncDirectory(const std::string& path) override {
    APPENDFS_ASSIGN_OR_RETURN(UniqueFd fd, OpenDescriptor(path, O_RDONLY | O_DIRECTORY));
    if (::fsync(fd.get()) != 0) return ErrnoError("sync directory", path, errno);
    return absl::OkStatus();
  }

  absl::StatusOr<std::vector<std::string>> List(const std::string& path) override {
    const int fd = ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return ErrnoError("list", path, errno);
    return ListDirectoryNames(UniqueFd(fd), path);
  }

  absl::StatusOr<bool> Exists(const std::string& path) override {
    struct stat info;
    if (::lstat(path.c_str(), &info) == 0) return true;
    if (errno == ENOENT) return false;
    return ErrnoError("stat", path, errno);
  }

  absl::StatusOr<Space> GetSpace(const std::string& path) override {
    struct statvfs info;
    if (Retry([&] { return ::statvfs(path.c_str(), &info); }) != 0)
      return ErrnoError("statfs", path, errno);
    return Space{.total_bytes = info.f_blocks * info.f_frsize,
                 .available_bytes = info.f_bavail * info.f_frsize,
                 .total_inodes = info.f_files,
                 .available_inodes = info.f_favail};
  }

  absl::StatusOr<std::unique_ptr<Lock>> LockFile(const std::string& path) override {
    // Do not follow symbolic links: the file is overwritten, and root may run this in a directory
    // that the service's user owns.
    APPENDFS_ASSIGN_OR_RETURN(UniqueFd fd, OpenDescriptor(path, O_RDWR | O_CREAT | O_NOFOLLOW));
    return LockOpenFile(path, std::move(fd));
  }

  static absl::StatusOr<std::unique_ptr<Lock>> LockOpenFile(const std::string& path, UniqueFd fd) {
    APPENDFS_RETURN_IF_ERROR(Flock(fd, LOCK_EX, path));
    // The holder's pid is only for error messages. Ignore write errors, so that locking also works
    // on a full disk.
    const std::string pid = StrCat(::getpid(), "\n");
    if (::ftruncate(fd.get(), 0) == 0) (void)!::pwrite(fd.get(), pid.data(), pid.size(), 0);
    return std::make_unique<PosixLock>(std::move(fd));
  }

  absl::StatusOr<std::unique_ptr<Lock>> LockToRead(const std::string& path) override {
    absl::StatusOr<UniqueFd> fd = OpenDescriptor(path, O_RDONLY);
    if (HasReason(fd.status(), v1::NO_ENTRY)) return nullptr;
    APPENDFS_RETURN_IF_ERROR(fd.status());
    APPENDFS_RETURN_IF_ERROR(Flock(*fd, LOCK_SH, path));
    return std::make_unique<PosixLock>(*std::move(fd));
  }

 private:
  static absl::Status Flock(const UniqueFd& fd, int mode, const std::string& path) {
    if (Retry([&] { return ::flock(fd.get(), mode | LOCK_NB); }) == 0) return absl::OkStatus();
    if (errno != EWOULDBLOCK) return ErrnoError("lock", path, errno);
    return MakeError(v1::NOT_READY, StrCat("lock ", path, ": held by ", Holder(fd.get()),
                                           "; stop it or use another directory"));
  }

  // Describes the lock's holder. The file may contain the pid of an earlier holder, if the disk was
  // full when the lock was taken.
  static std::string Holder(int fd) {
    char text[32] = {};
    const ssize_t read = ::pread(fd, text, sizeof(text) - 1, 0);
    const int pid = read > 0 ? std::atoi(text) : 0;
    const bool is_alive = pid > 0 && (::kill(pid, 0) == 0 || errno == EPERM);
    return is_alive ? StrCat("process ", pid) : "another process";
  }
};

}  // namespace

std::unique_ptr<LocalFile> MakePosixFile(std::string path, UniqueFd fd) {
  return std::make_unique<PosixFile>(std::move(path), std::move(fd));
}

absl::StatusOr<std::unique_ptr<FileSystem::Lock>> LockPosixFile(const std::string& path,
                                                                UniqueFd fd) {
  return PosixFileSystem::LockOpenFile(path, std::move(fd));
}

std::unique_ptr<FileSystem> MakePosixFileSystem() { return std::make_unique<PosixFileSystem>(); }

}  // namespace appendfs
