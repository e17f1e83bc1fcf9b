#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/appendfs.h"
#include "client/follow/name_cache.h"
#include "client/read/time_range.h"

namespace appendfs {

// Finds the files of logs by log id, and what is missing between them (docs/design/following.md).

inline InodeId LogOf(const FileStatus& file) { return file.log ? file.log : file.inode; }

struct LogQuery {
  InodeId log;               // unset if no log has `name` now
  bool is_rotated = true;    // false if the caller knows that the log has only one file
  uint64_t from_offset = 0;  // leaves out the rotated files that end at or before it
  std::string name;          // if set, adds the former logs of this name
};

// Bytes of a log that a reader cannot get.
struct LogGap {
  InodeId log;                  // or a rotated file that a follower reads without its log
  uint64_t begin = 0, end = 0;  // offsets in the log
  bool may_be_longer = false;   // the log's final length is unknown; `end` may equal `begin`
  uint64_t after_ns = 0, until_ns = 0;  // bounds of their arrivals; 0 if unknown
  bool precedes_reader = false;         // the bytes were gone when the reader first started
  enum class Cause {
    kLostFile,
    kFormerPath,    // the log exists, but a directory or symlink on its path has changed
    kDeniedTarget,  // likewise, but the user may not follow it, so the log and bytes are unknown
    kForgotten,     // the master does not know which logs have lost a name before `until_ns`
  } cause = Cause::kLostFile;
  uint64_t copied_bytes = 0;   // of these, the reader gets at least so many from compressed copies
  uint32_t delay_seconds = 0;  // by which they may have been written before `after_ns`
};

struct PathGap {
  std::string path;  // under which the log was selected
  LogGap gap;
};

struct LogFiles {
  // The files of former logs and then the log's own, oldest first, each once and with its status.
  // The current file is among them only if the log was rotated, and its size may be too low. Some
  // files may be outside the time range.
  std::vector<DirectoryEntry> files;
  std::vector<LogGap> lost_ends;  // of the former logs whose current file is gone
};

// Returns the files in `directory` for each query, with one request for a thousand logs. The caller
// checks the modes of the files.
//
// A former log has had the query's name, until it was removed or logrotate renamed it. One that was
// renamed otherwise goes by its new name, and adds only the rotated files that have kept the old.
// In a time range, its other files are a gap.
absl::StatusOr<std::vector<LogFiles>> ListLogFiles(NameCache& names, InodeId directory,
                                                   const std::vector<LogQuery>& queries,
                                                   const TimeRange& times = {});

// Returns the lowest sequence of a lost name that can concern the time range. It is never 0.
uint64_t FirstLostSequence(const TimeRange& times);

// Returns the names in `directory` that no file has now, but whose former logs may have files.
absl::StatusOr<std::set<std::string>> ListVacantNames(NameCache& names, InodeId directory,
                                                      const TimeRange& times);

// Returns what is missing before `file`. `previous` is the nearest earlier file of its log, or
// null.
std::optional<LogGap> GapBefore(const FileStatus& file, const FileStatus* previous);
bool OverlapsTimes(const LogGap& gap, const TimeRange& times);
// Returns the gaps that may have had lines of the time range.
std::vector<LogGap> FindGaps(const LogFiles& log, const TimeRange& times);
// Returns a message that names the bytes and their times, to follow the log's path.
std::string DescribeGap(const LogGap& gap);

}  // namespace appendfs
