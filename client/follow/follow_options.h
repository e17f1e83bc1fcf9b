#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "client/appendfs.h"
#include "client/follow/name_cache.h"
#include "client/read/time_range.h"

namespace appendfs {

enum class FollowEvent {
  kStarted,     // the records of a file that existed at the start follow, if there are any
  kMissing,     // no regular file has the path, or matches the pattern
  kAppeared,    // a file has the path after it was missing
  kReplaced,    // another file has the path
  kRenamed,     // without `follows_names`: the file has lost its path
  kUnreadable,  // `check_access` refused a file or a directory
  kSkipped,     // records are or may be missing, because a file was removed before it was read
  kRewound,     // a file no longer has the bytes that the cursor was saved after, and is read again
};

// The options of a LogFollower. All functions are optional.
struct FollowOptions {
  char delimiter = '\n';
  uint64_t max_record_bytes = 16ull << 20;  // a longer record fails with TOO_LARGE
  // If false, only the files that exist at the start are followed, as with `tail -f`.
  bool follows_names = true;
  // If nonzero, a backlog above this size is returned as one range. Only for lines.
  uint64_t range_bytes = 0;
  // When a rotated file has not grown for this time, its unterminated last record is returned with
  // a delimiter added. The file is then closed if it was removed, so that its space is freed, or if
  // it matches no pattern and `max_idle_files` newer rotated files of its log are open.
  std::chrono::milliseconds idle_timeout{30'000};
  size_t max_idle_files = 4;
  // How long an outage may last before it is reported. By default, the client's timeout.
  std::optional<std::chrono::milliseconds> outage_timeout;
  std::string cursor;  // from LogFollower::Cursor; empty for a first start

  // Called for each file that exists at a start without a cursor. Returns the offset of its first
  // record, and as the end a size that is known to be committed. Other files are read from 0.
  std::function<absl::StatusOr<ByteRange>(const std::string& path, const FileStatus&,
                                          const std::shared_ptr<File>&)>
      find_start;
  NameCache::CheckAccess check_access;  // repeated when the refused file or directory changes
  std::function<bool(const std::string& path)> includes;  // filters the matches of patterns
  // Called before the first record of a file. False skips all its records.
  std::function<absl::StatusOr<bool>(const std::string& path, File&, uint64_t size)> accepts;
  std::function<void(const std::string& path, FollowEvent)> on_event;
  // Takes the error that ends one log, while the others continue. Without it, the caller gets the
  // error, and the follower tries again.
  std::function<void(const std::string& path, const absl::Status&)> on_failure;
};

struct FollowedRecord {
  std::string_view path;  // valid until the next call of the follower
  std::shared_ptr<File> file;
  FileOffset offset;
  std::string bytes;         // with the delimiter; empty for a range
  uint64_t range_bytes = 0;  // the length of a range, which has whole lines
};

}  // namespace appendfs
