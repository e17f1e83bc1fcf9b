#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/follow/name_cache.h"

namespace appendfs {

// Returns true if log rotation would rename `log` to `name`. For "app.log" these are names such as
// "app.log.1", "app.log-20250301", "app.log.old", "app.1.log" and "app-2025-03-01T14-05.log".
// Compressed copies ("app.log.1.gz") and other logs ("app-error.log", "app-2.log") do not count.
bool IsRotatedName(std::string_view log, std::string_view name);

// Returns the names of the logs that may have been rotated to `name` and then perhaps compressed,
// the shortest first.
std::vector<std::string> LogNamesOf(std::string_view name);

// Finds the files that have had a path. Not thread-safe.
//
// The master keeps no history of renames, so a file that was created and rotated between two polls
// has to be recognized afterwards. It has a rotated name (IsRotatedName) in the same directory, and
// a higher inode number than every such file of the previous poll, because the master allocates
// inode numbers in increasing order and never reuses one.
class RotationTracker {
 public:
  // Symlinks in `path` are resolved again by every poll. With `requires_file`, the first poll fails
  // if the path names something other than a regular file. Otherwise that counts as missing.
  RotationTracker(NameCache& names, std::string path, bool requires_file)
      : names_(names), path_(std::move(path)), requires_file_(requires_file) {}

  // Makes the first poll that finds the directory report the rotated files that are `unfinished` or
  // have a higher inode number than `newest`.
  void Resume(InodeId newest, std::vector<InodeId> unfinished) {
    newest_ = newest;
    unfinished_ = std::move(unfinished);
  }
  InodeId newest() const { return newest_; }

  struct Files {
    std::vector<InodeId> missed;  // created and rotated since the previous poll; oldest first
    InodeId current;              // the regular file that has the path; unset if there is none
  };
  // A failed poll can be retried, and misses nothing.
  absl::StatusOr<Files> Poll();

 private:
  struct Location {
    InodeId directory;  // unset if the directory is missing
    std::string name;   // the name from which the rotated names are derived
    InodeId file;       // unset if the file is missing
    bool operator==(const Location&) const = default;
  };
  absl::StatusOr<Location> Locate();
  // Returns the inodes of the files with a rotated name, in increasing order.
  absl::StatusOr<std::vector<InodeId>> ListRotated(const Location& location);
  // Returns nullopt if the path changed during the poll, which then has to be repeated.
  absl::StatusOr<std::optional<Files>> TryPoll();
  Files OnRotation(const Location& now, const std::vector<InodeId>& rotated);

  NameCache& names_;
  const std::string path_;
  const bool requires_file_;
  std::optional<std::vector<InodeId>> unfinished_;  // from Resume
  std::optional<Location> last_;                    // the result of the previous poll
  InodeId newest_;  // files up to this inode number are not reported as missed
  // The directory's version at the last listing. It is listed again only after a change.
  std::optional<uint64_t> listed_version_;
};

}  // namespace appendfs
