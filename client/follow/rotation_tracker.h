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

// Returns true for a name such as "app.log.1.gz".
bool IsCompressedName(std::string_view name);

// Returns "app" for "app.log". Every rotated name starts with it.
std::string_view StemOf(std::string_view log);

// Resolves a path, and guesses which other files have had it. Not thread-safe.
//
// The guess is for what the master's lost names do not show: a symlink that was pointed at one
// dated file after the other, and renames that the master has forgotten. Such a file has a rotated
// name (IsRotatedName) in the same directory, and a higher inode number than every such file
// before, because the master allocates them in increasing order.
class RotationTracker {
 public:
  struct Location {
    InodeId directory;  // unset if the directory is missing
    std::string name;
    InodeId file;                        // unset if no regular file has the name
    bool is_rotated_by_symlink = false;  // "app.log" leads to a name such as "app.log.20250301"

    bool operator==(const Location&) const = default;
  };

  // With `requires_file`, Locate fails at first if the path names something other than a regular
  // file. Otherwise that counts as missing.
  RotationTracker(NameCache& names, std::string path, bool requires_file)
      : names_(&names), path_(std::move(path)), requires_file_(requires_file) {}

  // Makes the first FindMissed return the files with a higher inode number than `newest`.
  void Resume(InodeId newest) {
    newest_ = newest;
    is_resuming_ = true;
  }
  InodeId newest() const { return newest_; }

  absl::StatusOr<Location> Locate() const;
  // Records the result of Locate.
  void Advance(const Location& now);
  // Like Advance, and returns the files that were created and rotated since the previous call,
  // oldest first.
  absl::StatusOr<std::vector<InodeId>> FindMissed(const Location& now);

 private:
  // Returns the name from which the rotated names are derived.
  std::string_view LogName(const Location& location) const;
  // Returns the inodes of the files with a rotated name, in increasing order.
  absl::StatusOr<std::vector<InodeId>> ListRotated(const Location& location) const;

  NameCache* names_;
  std::string path_;
  bool requires_file_;
  bool is_resuming_ = false;
  std::optional<Location> last_;
  InodeId newest_;  // files up to this inode number are not reported as missed
  // The directory's version at the last listing. It is listed again only after a change.
  std::optional<uint64_t> listed_version_;
};

}  // namespace appendfs
