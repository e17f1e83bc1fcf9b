#include "cli/support/local_io.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <utility>

#include "absl/strings/numbers.h"
#include "cli/support/format.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

constexpr uint64_t kSecondNs = 1'000'000'000;
constexpr uid_t kSameOwner = static_cast<uid_t>(-1);

timespec ToTime(uint64_t ns) {
  return {.tv_sec = static_cast<time_t>(ns / kSecondNs),
          .tv_nsec = static_cast<long>(ns % kSecondNs)};
}

}  // namespace

absl::Status MakeOutputPrivate() {
  struct stat st {};
  if (fstat(STDOUT_FILENO, &st) != 0 || !S_ISREG(st.st_mode) || (st.st_mode & 077) == 0 ||
      fchmod(STDOUT_FILENO, 0600) == 0)
    return absl::OkStatus();
  return MakeError(v1::NOT_PERMITTED,
                   "standard output is a file that other users can open, and its mode cannot be "
                   "changed: write this secret to a file of your own, or to a pipe");
}

uint32_t InvokingUser() {
  const char* const sudo = std::getenv("SUDO_UID");
  uint32_t uid = 0;
  return geteuid() == 0 && sudo != nullptr && absl::SimpleAtoi(sudo, &uid) ? uid : geteuid();
}

absl::Status WriteAll(int fd, std::string_view bytes, std::string_view thing) {
  while (!bytes.empty()) {
    ssize_t n = write(fd, bytes.data(), bytes.size());
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return ErrnoError("write", thing, errno);
    bytes.remove_prefix(static_cast<size_t>(n));
  }
  return absl::OkStatus();
}

bool HasLostReader() {
  pollfd output = {.fd = STDOUT_FILENO, .events = 0, .revents = 0};
  if (poll(&output, 1, 0) != 1 || (output.revents & (POLLERR | POLLHUP)) == 0) return false;
  raise(SIGPIPE);
  return true;
}

absl::StatusOr<std::string> ReadSome(int fd, size_t limit, std::string_view thing) {
  std::string bytes(limit, '\0');
  ssize_t n;
  do {
    n = read(fd, bytes.data(), limit);
  } while (n < 0 && errno == EINTR);
  if (n < 0) return ErrnoError("read", thing, errno);
  bytes.resize(static_cast<size_t>(n));
  return bytes;
}

void SetOwner(int fd, uint32_t uid, uint32_t gid) {
  // Only root can change the owner, but other users can still change the group to one of theirs.
  [[maybe_unused]] const bool changed =
      fchown(fd, uid, gid) == 0 || fchown(fd, kSameOwner, gid) == 0;
}

void SetMetadata(int fd, const FileMetadata& metadata) {
  SetOwner(fd, metadata.uid, metadata.gid);
  fchmod(fd, metadata.mode);  // chmod comes after chown, which may clear mode bits
  const timespec times[] = {ToTime(metadata.atime_ns), ToTime(metadata.mtime_ns)};
  futimens(fd, times);
}

void SetLinkMetadata(const LocalEntry& link, const FileMetadata& metadata) {
  const int directory = link.directory.get();
  // Use a descriptor, because the name may now refer to another file, which must keep its owner.
  const UniqueFd fd(openat(directory, link.name.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
  struct stat st {};
  if (fd.get() < 0 || fstat(fd.get(), &st) != 0 || !S_ISLNK(st.st_mode)) return;
  [[maybe_unused]] const bool changed =
      fchownat(fd.get(), "", metadata.uid, metadata.gid, AT_EMPTY_PATH) == 0 ||
      fchownat(fd.get(), "", kSameOwner, metadata.gid, AT_EMPTY_PATH) == 0;
  const timespec times[] = {ToTime(metadata.atime_ns), ToTime(metadata.mtime_ns)};
  utimensat(directory, link.name.c_str(), times, AT_SYMLINK_NOFOLLOW);
}

absl::StatusOr<LocalSource> LocalSource::OpenBelow(const LocalPath& path) {
  // Without O_NONBLOCK, a FIFO in the file's place would block the open.
  APPENDFS_ASSIGN_OR_RETURN(UniqueFd fd, OpenLocal(path, O_RDONLY | O_NONBLOCK | O_NOCTTY));
  struct stat st {};
  if (fstat(fd.get(), &st) != 0) return ErrnoError("stat", path.ToString(), errno);
  if (!S_ISREG(st.st_mode))
    return MakeError(v1::NOT_SUPPORTED,
                     StrCat(PrintableName(path.ToString()),
                            ": was replaced by something other than a file during the copy"));
  fcntl(fd.get(), F_SETFL, 0);
  return LocalSource(fd.Release(), path.ToString(), static_cast<uint64_t>(st.st_size),
                     st.st_mode & 0777);
}

absl::StatusOr<LocalSource> LocalSource::Open(const std::string& path) {
  if (path == "-") return LocalSource(STDIN_FILENO, "standard input", 0, 0644);
  int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return ErrnoError("open", path, errno);
  struct stat st {};
  if (fstat(fd, &st) != 0) st = {};
  LocalSource source(fd, path, S_ISREG(st.st_mode) ? static_cast<uint64_t>(st.st_size) : 0,
                     st.st_mode & 0777);
  if (S_ISDIR(st.st_mode)) return ErrnoError("open", path, EISDIR);
  return source;
}

LocalSource::LocalSource(LocalSource&& other) noexcept
    : fd_(std::exchange(other.fd_, -1)),
      name_(std::move(other.name_)),
      size_(other.size_),
      mode_(other.mode_) {}

LocalSource::~LocalSource() {
  if (fd_ > STDIN_FILENO) close(fd_);
}

}  // namespace appendfs::cli
