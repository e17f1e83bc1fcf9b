#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/appendfs.h"
#include "client/follow/log_files.h"
#include "client/follow/path_pattern.h"
#include "client/read/time_range.h"
#include "common/clock.h"

namespace appendfs {

// A place in a list of files.
struct LogStart {
  size_t file = 0;
  uint64_t offset = 0;
};

enum class FollowEvent {
  kStarted,     // the records of a file that existed at the start follow, if there are any
  kMissing,     // no regular file has the path, or matches the pattern
  kAppeared,    // a file has the path after it was missing
  kReplaced,    // another file has the path
  kRenamed,     // without `follows_names`: the file has lost its path
  kUnreadable,  // `check_access` refused a file or a directory
  kSkipped,     // follows FollowOptions::on_gap, unless the gap precedes the reader
  kRewound,     // a file no longer has the bytes that the cursor was saved after, and is read again
  kOutdated,    // the master has forgotten renames and removals that the follower has not seen
  kNewTarget,   // the cursor was saved without this path or pattern
};

inline constexpr std::string_view kRewoundMessage =
    "has changed before the cursor's position, as after a restore; reading it again";
inline constexpr std::string_view kOutdatedMessage =
    "the last check or cursor is older than the masters' record of renames and removals; a log "
    "that was both created and renamed or removed since then may be skipped";

// The options of a LogFollower. All functions are optional.
struct FollowOptions {
  char delimiter = '\n';
  // A longer record is returned in pieces, of which only the last has the delimiter.
  uint64_t max_record_bytes = 16ull << 20;
  // If false, only the files that exist at the start are followed, as with `tail -f`.
  bool follows_names = true;
  // If nonzero, a backlog above this size is returned as one range. Only for lines.
  uint64_t range_bytes = 0;
  // When a log that has lost its path has not grown for this time, its unterminated last record is
  // returned with a delimiter added. The follower then drops the log if it was removed, or if it
  // matches no pattern and `max_idle_files` newer logs have lost the same path.
  std::chrono::milliseconds idle_timeout{30'000};
  size_t max_idle_files = 4;
  // How long an outage may last before it is an error. By default, the client's timeout.
  std::optional<std::chrono::milliseconds> outage_timeout;
  std::string cursor;            // from LogFollower::Cursor; empty for a first start
  const Clock* clock = nullptr;  // by default, the system's
  // If set, it reads and watches the directories and opens the files, in place of the client.
  Client* start = nullptr;

  // Called for each file that exists at a start without a cursor. Returns the offset of its first
  // record, and as the end a size that is known to be committed. Other files are read from 0.
  std::function<absl::StatusOr<ByteRange>(const std::string& path, const FileStatus&,
                                          const std::shared_ptr<File>&)>
      find_start;
  // Called instead for a rotated file. True skips the file without opening it.
  std::function<bool(const std::string& path, const FileStatus&)> skips_rotated;
  // If set, a start without a cursor covers the rotated files of each log in this range. In place
  // of `find_start`, `find_log_start` then gets them, oldest first. The current file is the last,
  // if it can be read.
  std::optional<TimeRange> history;
  std::function<absl::StatusOr<LogStart>(const std::string& path, const std::vector<FileStatus>&)>
      find_log_start;
  NameCache::CheckAccess check_access;  // repeated when the refused file or directory changes
  std::function<bool(const std::string& path)> includes;  // filters the matches of patterns
  // Called before the first record of a file. False skips all its records.
  std::function<absl::StatusOr<bool>(const std::string& path, File&, uint64_t size)> accepts;
  std::function<void(const std::string& path, FollowEvent)> on_event;
  std::function<void(const std::string& path, const LogGap&)> on_gap;
  // Gets the cause when records have been out of reach for a few seconds, and OK when that ends.
  std::function<void(const absl::Status&)> on_outage;
  // Takes the error that ends one log, while the others continue. Without it, the caller gets the
  // error, and the follower tries again.
  std::function<void(const std::string& path, const absl::Status&)> on_failure;
};

struct FollowedRecord {
  std::string_view path;       // valid until the next call of the follower
  std::shared_ptr<File> file;  // may be null if the follower has added the delimiter
  FileOffset offset;
  std::string bytes;         // with the delimiter; empty for a range
  uint64_t range_bytes = 0;  // the length of a range, which has whole lines
  InodeId log;
};

}  // namespace appendfs
