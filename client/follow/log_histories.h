#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/follow/log_files.h"
#include "client/follow/path_pattern.h"

namespace appendfs {

// Decides which files have had a name during a time range, and what is missing between them. All
// readers share it: cat, grep, tail, the console and the libraries.

class FilePlanner;

// A file that will be read. Its inode identifies it, because a rotation or a rename may
// give its path to another file at any time.
struct SelectedFile {
  std::string path;  // as printed in the output
  FileStatus status;
  bool mtime_known = true;  // false if the file may have grown since the times in `status`
  std::optional<uint64_t> max_size = std::nullopt;  // the bytes after it are left to a follower
  InodeId directory;
  std::string entry_path;      // of its entry in `directory`; differs from `path` for a symlink
  std::shared_ptr<File> open;  // null unless it was opened when it was selected
  std::shared_ptr<FilePlanner> planner = {};  // if set, it may have searched the file
  bool is_in_tree = false;                    // it was selected with all files of its directory

  // Returns true if nothing was appended from the second of `time_ns` on. The mtime alone does not
  // show that, because a copy or touch(1) sets it back.
  bool HasArrivedBefore(uint64_t time_ns) const {
    return mtime_known &&
           std::max(status.mtime_ns, status.ctime_ns) < time_ns - time_ns % 1'000'000'000;
  }
  // Returns true if the file has nothing that was written from `since_ns` on.
  bool IsUnchangedSince(uint64_t since_ns) const {
    return HasArrivedBefore(TimeRange{since_ns}.first_arrival_ns());
  }
  // Returns a time before which none of its bytes arrived. The atime is that of a successor's
  // creation unless a user has set it, and `log_time_ns` may be from a wrong clock.
  uint64_t FirstArrivalNs() const {
    return status.log_offset == 0
               ? 0
               : std::min({status.atime_ns, status.mtime_ns, status.log_time_ns});
  }
  // Returns true if the file has nothing that was written before the end of the range.
  bool IsAfter(const TimeRange& times) const {
    return status.rotated && !times.MayPrecedeEnd(FirstArrivalNs(), status.delay_seconds);
  }
};

// The files of one log, or a single file that stands for itself.
struct SelectedLog {
  std::string path;
  std::vector<SelectedFile> files;  // oldest first
  bool is_rotated = false;          // `path` stands for a log that has had several files
  SelectedFile current = {};        // the one that was selected by `path`
  std::vector<LogGap> gaps = {};    // in the time range
  bool has_no_match = false;        // the filter of a search has excluded all of its files
};

struct HistoryOptions {
  TimeRange times;
  // Takes the error of a directory that cannot be listed, while the others continue.
  std::function<void(const std::string& path, const absl::Status&)> fail;
};

// Returns the names that `scopes` select and that no file has now, but whose former logs may have
// lines of the time range. Their status has no inode.
std::vector<SelectedFile> FindVacantNames(NameCache& names, const std::vector<NameScope>& scopes,
                                          const HistoryOptions& options);

// Gives each current file and each vacant name the earlier files of all logs that have had the
// name. A rotated file whose log is not selected stands for itself. Each file is in one log of the
// result, and each gap too. The log of a vacant name may have no files.
std::vector<SelectedLog> SelectHistories(NameCache& names, const std::vector<SelectedFile>& files,
                                         const HistoryOptions& options);

}  // namespace appendfs
