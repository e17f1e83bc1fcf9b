#pragma once

#include <cstdint>

#include "client/appendfs.h"

namespace appendfs {

// The appends from `since_ns` up to, but not including, `until_ns`. Both are nanoseconds since the
// Unix epoch, or 0 for no bound, and are rounded outwards to whole seconds.
struct TimeRange {
  uint64_t since_ns = 0, until_ns = 0;
  bool is_set() const { return since_ns > 0 || until_ns > 0; }
};

struct ByteRange {
  uint64_t begin = 0, end = 0;
  // False if an end of the range falls into bytes without a time index. The range then also has
  // bytes from before or after the requested times, but misses none.
  bool exact = true;
};

// Returns the records among the first `size` bytes of the file that were appended in `times`.
absl::StatusOr<ByteRange> FindRecordRange(File& file, uint64_t size, const TimeRange& times);

struct TimedRange {
  ByteRange range;
  uint64_t copy_mtime_ns = 0;  // if set, the file is a copy, and this is the time of all its lines
};
// Like FindRecordRange, but the lines of a copy, such as an import, have its mtime instead of the
// time of the copying. This is the time of a line for all readers of logs. `status` may be
// outdated, and is null if the file's current one is unavailable.
absl::StatusOr<TimedRange> FindTimedRange(File& file, uint64_t size, const FileStatus* status,
                                          const TimeRange& times);

// Like FindRecordRange, but returns whole lines. A line that was written in several records counts
// as appended with its last one.
absl::StatusOr<ByteRange> FindLineRange(File& file, uint64_t size, const TimeRange& times);

// Moves both ends of a non-empty range of records back to the start of their lines, except for an
// end at `size`.
absl::StatusOr<ByteRange> AlignToLines(File& file, uint64_t size, ByteRange records);

// Returns the start of the line that contains `offset`, or `offset` itself if that line started
// more than 16 MiB earlier, as in a file that is not text.
absl::StatusOr<uint64_t> FindLineStart(File& file, uint64_t offset);

}  // namespace appendfs
