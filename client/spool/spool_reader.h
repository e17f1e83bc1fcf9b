#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "common/ids.h"
#include "common/status.h"

namespace appendfs {

// Not included, because that header's File conflicts with the one in client/appendfs.h.
class FileSystem;

// A read-only snapshot of the records that are waiting in a spool directory. It needs no cluster,
// takes no lock and writes nothing, so a client may be using the spool at the same time. A batch
// that was delivered but is not marked yet counts as waiting, and so does an unfinished line. Not
// thread-safe.
class SpoolReader {
 public:
  struct PendingFile {
    InodeId inode;
    std::string path;  // the path under which the file was opened; empty if it is unknown
    uint64_t records = 0, bytes = 0;
    uint64_t oldest_ns = 0, newest_ns = 0;  // when its first and last batch entered the spool
  };
  struct RefusedFile {
    std::string name;  // the name in refused/
    uint64_t bytes = 0;
  };

  // Errors: INVALID if the directory is not a spool, VERSION_MISMATCH for a newer format.
  static absl::StatusOr<SpoolReader> Open(const std::string& directory);
  static absl::StatusOr<SpoolReader> Open(FileSystem& disk, const std::string& directory);
  SpoolReader(SpoolReader&&) noexcept;
  ~SpoolReader();

  const std::vector<PendingFile>& files() const { return files_; }  // ordered by inode
  const std::vector<RefusedFile>& refused() const { return refused_; }
  // Returns the size of the corrupt ranges found so far, whose records are missing.
  uint64_t damaged_bytes() const { return damaged_bytes_; }
  // See SpoolIdentity::HasOpenSession. True if that is unknown.
  bool has_open_session() const { return has_open_session_; }

  // Passes the batches of one of files() to `sink`, in order. Skips those that are corrupt.
  absl::Status Read(InodeId inode, absl::FunctionRef<absl::Status(std::string_view)> sink);

 private:
  struct Snapshot;

  SpoolReader();
  absl::Status ListRefused(FileSystem& disk, const std::string& directory);

  std::unique_ptr<Snapshot> snapshot_;
  std::vector<PendingFile> files_;
  std::vector<RefusedFile> refused_;
  uint64_t damaged_bytes_ = 0;
  bool has_open_session_ = true;
};

}  // namespace appendfs
