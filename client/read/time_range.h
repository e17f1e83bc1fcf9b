#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "client/appendfs.h"
#include "common/stamps.h"
#include "proto/search.pb.h"

namespace appendfs {

// The records that were written from `since_ns` up to, but not including, `until_ns`. Both are
// nanoseconds since the Unix epoch, or 0 for no bound, and are rounded outwards to milliseconds. A
// range without an end also has all that arrived in it, so that a periodic search misses nothing.
struct TimeRange {
  uint64_t since_ns = 0, until_ns = 0;
  bool is_set() const { return since_ns > 0 || until_ns > 0; }
  // Returns a time before which no record of the range has arrived.
  uint64_t first_arrival_ns() const {
    const uint64_t second = since_ns / 1'000'000'000;
    return second > kMaxStampLeadSeconds ? (second - kMaxStampLeadSeconds) * 1'000'000'000
                                         : std::min<uint64_t>(since_ns, 1);
  }
  // Returns true if a record that arrived from `arrival_ns` on, with at most this delay, may have
  // been written before the end of the range.
  bool MayPrecedeEnd(uint64_t arrival_ns, uint32_t delay_seconds) const {
    return until_ns == 0 ||
           arrival_ns / 1'000'000'000 <= (until_ns - 1) / 1'000'000'000 + delay_seconds;
  }
  v1::TimeQuery ToQuery() const;
};

struct ByteRange {
  uint64_t begin = 0, end = 0;
};

// The records of one file that belong to a time range.
struct TimedRanges {
  // Continues with the selection for the chunk at `base`, up to the file offset `end`.
  void Add(const v1::TimeSelection& selection, uint64_t base, uint64_t end);

  std::vector<ByteRange> ranges;  // in file order; none is empty or touches another
  TimeSpread times = {};          // only on request
  // Unless 0: some bytes before this offset have no exact time, and may be from outside the range.
  uint64_t inexact_end = 0;
  bool omits_late = false;  // as in v1::TimeSelection
  // If set, the file is a copy, such as an import, and this is the time of all its lines.
  uint64_t copy_mtime_ns = 0;
  bool is_before = false;  // the file has nothing from the start of the range on
  bool is_after = false;   // its last byte arrived after the range
};

// What a File implements to be read by time.
class TimeSelector {
 public:
  virtual ~TimeSelector() = default;
  // Selects among the first `size` bytes. The delay in `status` may be outdated. With `with_times`,
  // the result has its TimeSpread.
  virtual absl::StatusOr<TimedRanges> SelectByTime(uint64_t size, const FileStatus& status,
                                                   const TimeRange& times, bool with_times) = 0;
};

// What a reader needs of a file besides its ranges. Each costs further requests.
enum class TimeDetail {
  kNone,
  kLineTimes,  // `copy_mtime_ns`, even without a time range
  kOrder,      // also `times`
};

// Returns the records among the first `size` bytes of the file that belong to `times`. `status` may
// be outdated. With `may_stat`, the current one is available, and copies are recognised.
absl::StatusOr<TimedRanges> FindTimedRanges(File& file, uint64_t size, const FileStatus& status,
                                            bool may_stat, const TimeRange& times,
                                            TimeDetail detail = TimeDetail::kNone);

// Returns TimedRanges::copy_mtime_ns, for a reader that has no status of the file.
absl::StatusOr<uint64_t> FindMtimeOfCopy(File& file);

// Returns the start of the first line of a range without an end, for a follower. An incomplete last
// line will be completed within the range.
struct LinesSince {
  uint64_t begin = 0;
  bool is_exact = true;
};
absl::StatusOr<LinesSince> FindLinesSince(File& file, uint64_t size, const FileStatus& status,
                                          uint64_t since_ns);

// Returns a span of a chunk's time index as the client's users see it.
AppendTime ToAppendTime(ByteRange bytes, uint64_t second, bool exact, uint64_t written_ms);

// Moves both ends of a non-empty range of records back to the start of their lines, except for an
// end at `size`. A line that was written in several records so has the time of its last one.
absl::StatusOr<ByteRange> AlignToLines(File& file, uint64_t size, ByteRange records);

// Returns the start of the line that contains `offset`, or `offset` itself if that line started
// more than 16 MiB earlier, as in a file that is not text.
absl::StatusOr<uint64_t> FindLineStart(File& file, uint64_t offset);

}  // namespace appendfs
