#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "cli/support/local_path.h"
#include "common/os/umask.h"
#include "common/status.h"

namespace appendfs::cli {

// Receives output bytes, for standard output, a local file or a test's string.
using Sink = absl::FunctionRef<absl::Status(std::string_view)>;

// Returns the user whose directories this command trusts besides root's. Under sudo, that is the
// invoking user.
uint32_t InvokingUser();

absl::Status WriteAll(int fd, std::string_view bytes, std::string_view thing);

// Call it before writing a secret to standard output. If that is a file, which the shell has
// created with the user's umask, this gives it the mode 0600, and fails if it cannot.
absl::Status MakeOutputPrivate();

// Returns true if the reader of standard output has gone. For commands that may write nothing for a
// long time. Like a write, it raises SIGPIPE in that case, so it returns true only if SIGPIPE is
// ignored.
bool HasLostReader();

// Reads up to `limit` bytes. Returns an empty string at the end of the input.
absl::StatusOr<std::string> ReadSome(int fd, size_t limit, std::string_view thing);

// The metadata that a recursive copy preserves for each file, directory and symlink.
struct FileMetadata {
  uint32_t mode = 0;  // permission bits
  uint32_t uid = 0, gid = 0;
  uint64_t atime_ns = 0, mtime_ns = 0;  // nanoseconds since the Unix epoch
  bool had_acl = false;  // the source has an ACL, and `mode` allows no more than that
};

// Changes the owner and group of an open file, as far as this user may.
void SetOwner(int fd, uint32_t uid, uint32_t gid);

// Applies the metadata to an open file or directory, or to a symlink, as far as this user and the
// filesystem allow.
void SetMetadata(int fd, const FileMetadata& metadata);
void SetLinkMetadata(const LocalEntry& link, const FileMetadata& metadata);

// A local file open for reading, or standard input for "-".
class LocalSource {
 public:
  static absl::StatusOr<LocalSource> Open(const std::string& path);
  // Opens a file from a tree listing. Fails if it is no longer a regular file.
  static absl::StatusOr<LocalSource> OpenBelow(const LocalPath& path);
  LocalSource(LocalSource&& other) noexcept;
  ~LocalSource();

  int fd() const { return fd_; }
  const std::string& name() const { return name_; }
  uint64_t size() const { return size_; }  // file size in bytes; 0 if unknown
  uint32_t mode() const { return mode_; }  // permission bits

 private:
  LocalSource(int fd, std::string name, uint64_t size, uint32_t mode)
      : fd_(fd), name_(std::move(name)), size_(size), mode_(mode) {}
  int fd_;
  std::string name_;
  uint64_t size_;
  uint32_t mode_;
};

}  // namespace appendfs::cli
