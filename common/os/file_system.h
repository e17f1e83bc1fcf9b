#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "common/status.h"

namespace appendfs {

// A disk writes an aligned block of this size atomically.
inline constexpr uint64_t kSectorBytes = 512;

// An open file. Written bytes are not durable until Sync has returned OK. Positional reads and
// writes may run concurrently on several threads.
class LocalFile {
 public:
  LocalFile() = default;
  LocalFile(const LocalFile&) = delete;
  virtual ~LocalFile() = default;

  // Writes all `parts` consecutively, starting at `offset`.
  virtual absl::Status Write(uint64_t offset, std::span<const std::string_view> parts) = 0;
  absl::Status Write(uint64_t offset, std::string_view bytes) {
    return Write(offset, std::span<const std::string_view>(&bytes, 1));
  }
  // Reads up to `length` bytes. Returns fewer only at the end of the file.
  virtual absl::StatusOr<size_t> Read(uint64_t offset, char* into, size_t length) const = 0;
  // Makes the written bytes, and any growth of the file, durable. May fail if the file has been
  // unlinked. After one failure every later Sync fails too, because the kernel reports a writeback
  // error only once and then drops the pages. To recover, reopen the file and write all unsynced
  // data again. The kernel reports the error only on descriptors that were open during the write,
  // so data written through a descriptor that has since been closed may be lost silently.
  absl::Status Sync();
  // Writes and syncs, using the fastest method for the size. Only one thread may call it at a time,
  // and the write must not extend the file.
  virtual absl::Status WriteDurably(uint64_t offset, std::span<const std::string_view> parts) {
    absl::Status status = Write(offset, parts);
    return status.ok() ? Sync() : status;
  }
  // Like Write, for data that will not be read soon: a long write bypasses the page cache. Only one
  // thread may call it at a time.
  virtual absl::Status WriteUncached(uint64_t offset, std::span<const std::string_view> parts) {
    return Write(offset, parts);
  }
  // Returns true if users other than the file's owner and group have any access to it.
  virtual absl::StatusOr<bool> IsOpenToOthers() const { return false; }
  // Turns off copy-on-write, so that overwriting the file later needs no additional disk space. The
  // file must be empty.
  virtual void DisableCopyOnWrite() {}
  virtual absl::StatusOr<uint64_t> Size() const = 0;
  virtual absl::Status Truncate(uint64_t length) = 0;

 protected:
  // Performs the actual sync. Called only by Sync.
  virtual absl::Status SyncOnce() = 0;

 private:
  // Serializes calls of SyncOnce. If two syncs ran concurrently, the kernel would report an error
  // that affects both to only one of them.
  absl::Mutex syncing_;
  absl::Status sync_failure_ ABSL_GUARDED_BY(syncing_);
};

// The name that the servers use for LocalFile. The client library's File is a different class, and
// no code sees both.
using File = LocalFile;

// The local filesystem on which the servers store their data. A created, renamed or removed entry
// is durable only after SyncDirectory on its directory. Unlike a file's Sync, SyncDirectory may be
// retried after ENOSPC, because entries are in the filesystem's own journal, which loses nothing
// while the filesystem stays operational. Paths are absolute or relative to the working directory.
// Errors include the path.
class FileSystem {
 public:
  virtual ~FileSystem() = default;

  enum class OpenMode {
    kRead,           // the file must exist
    kReadWrite,      // the file must exist
    kCreate,         // the file must not exist
    kCreatePrivate,  // the file must not exist, and will be readable only by its owner
    kCreateOrOpen,
  };
  virtual absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) = 0;
  virtual absl::Status Rename(const std::string& from, const std::string& to) = 0;
  virtual absl::Status Remove(const std::string& path) = 0;
  // Creates a directory. Returns OK if it already exists.
  virtual absl::Status MakeDirectory(const std::string& path) = 0;
  virtual absl::Status SyncDirectory(const std::string& path) = 0;
  // Returns the entry names (not paths), unordered and without "." and "..".
  virtual absl::StatusOr<std::vector<std::string>> List(const std::string& path) = 0;
  virtual absl::StatusOr<bool> Exists(const std::string& path) = 0;

  struct Space {
    uint64_t total_bytes = 0;
    uint64_t available_bytes = 0;
    uint64_t total_inodes = 0;  // 0 if the file system has no limit
    uint64_t available_inodes = 0;
  };
  virtual absl::StatusOr<Space> GetSpace(const std::string& path) = 0;

  // A file lock, held until this object is destroyed. Another process that tries to take it gets
  // NOT_READY, with the holder in the message.
  class Lock {
   public:
    virtual ~Lock() = default;
  };
  virtual absl::StatusOr<std::unique_ptr<Lock>> LockFile(const std::string& path) = 0;
  // Takes a shared lock for a read-only user. It writes nothing, so it also works on a read-only
  // disk. Returns null if the file does not exist, which means that no process holds the lock.
  virtual absl::StatusOr<std::unique_ptr<Lock>> LockToRead(const std::string& path) = 0;
};

// Returns the implementation that uses the operating system's filesystem.
std::unique_ptr<FileSystem> MakePosixFileSystem();

// Replaces a small file atomically, so that a crash leaves either the old or the new content. It
// writes and syncs a temporary file, renames it, and syncs the directory.
absl::Status ReplaceFile(FileSystem& fs, const std::string& path, std::string_view content);
// Like ReplaceFile, but only the owner can read the file. Concurrent calls are safe; one of them
// wins.
absl::Status ReplacePrivateFile(FileSystem& fs, const std::string& path, std::string_view content);
absl::StatusOr<std::string> ReadWholeFile(FileSystem& fs, const std::string& path);

}  // namespace appendfs
