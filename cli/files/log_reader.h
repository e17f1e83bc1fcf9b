#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cli/files/gap_warnings.h"
#include "cli/files/selected_log.h"
#include "cli/support/local_io.h"
#include "cli/support/read_source.h"
#include "client/read/time_range.h"

namespace appendfs::cli {

// Returns true if the file has nothing from `since_ns` on, and the user may read it.
bool IsOlderThan(const SelectedFile& file, uint64_t since_ns);

// Returns true if the file's attributes do not show that its lines were written after about the
// end of its predecessor. A merge must then read its times before it passes that end.
bool MayBeLate(const SelectedFile& file);

// Opens the file by its inode. Errors: those of OpenListedFile.
absl::StatusOr<ReadSource> OpenSelectedFile(Client& client, const SelectedFile& file);

// Consecutive bytes of one file of a log.
struct LogPart {
  ReadSource source;           // LogReader::Next reports its `end_unknown`
  ByteRange range;             // empty only if `is_encoded`
  bool is_encoded = false;     // see IsEncoded; `range` is then not aligned to lines
  bool is_binary = false;      // see FileFormat
  bool is_fragment = false;    // the start of a line that continues in the next part
  bool is_exact = true;        // false if it may have lines from outside the time range
  uint64_t copy_mtime_ns = 0;  // as in TimedRanges
  // With TimeDetail::kOrder: the spread of the file's times, and the earliest of all later files.
  TimeSpread times = {};
  uint64_t later_ms = UINT64_MAX;
};

// Returns the time of all lines of an encoded file. gzip and the others keep the original's mtime,
// which no line is newer than.
absl::StatusOr<AppendTime> TimeOfEncoded(const LogPart& part);

// Returns the warning for a part in which lines were found, if it needs one. `has_unknown_times`
// tells whether one of the times that are shown is not exact.
std::optional<FileWarning> WarningForLines(const LogPart& part, bool shows_times,
                                           bool has_unknown_times);

// Passes the bytes of a range to `sink`.
absl::Status CopyRange(const ReadSource& source, ByteRange range, Sink sink);

// Finds the bytes of a log that belong to a time range. It opens each file when it gets there. Not
// thread-safe.
class LogReader {
 public:
  // A line counts as appended with its last record, even if that is in a later file.
  enum class Unit { kRecords, kLines };
  // `client` and `log` must outlive the reader. `warn` gets what does not depend on the lines that
  // the caller finds.
  LogReader(Client& client, const SelectedLog& log, const TimeRange& times, Unit unit,
            WarnOfFile warn, TimeDetail detail = TimeDetail::kNone)
      : client_(client),
        log_(log),
        times_(times),
        unit_(unit),
        warn_(std::move(warn)),
        detail_(detail) {}

  // Returns the parts in order, without overlaps, and then nullopt. An error names one file, and
  // the next call continues after that file.
  std::optional<absl::StatusOr<LogPart>> Next();

 private:
  bool IsInRange(const SelectedFile& file) const;
  absl::StatusOr<TimedRanges> Select(size_t index);
  // Returns a time in milliseconds before which no line of the files after `index` was written.
  uint64_t EarliestAfter(size_t index);
  absl::Status QueueFile(size_t index);
  absl::Status QueueLines(size_t index, LogPart part);
  // Queues what earlier files have of the first line of this one.
  absl::Status QueueLineStart(size_t index);
  bool FollowsPrevious(size_t index) const;
  const absl::StatusOr<ReadSource>& Open(size_t index);

  Client& client_;
  const SelectedLog& log_;
  const TimeRange times_;
  const Unit unit_;
  const WarnOfFile warn_;
  const TimeDetail detail_;
  size_t next_file_ = 0;
  size_t starts_with_line_ = 0;  // a file whose predecessor ends in a newline, and may expire now
  std::vector<uint64_t> earliest_from_;                   // by file, for EarliestAfter
  std::map<size_t, absl::StatusOr<ReadSource>> sources_;  // the current file and its neighbours
  std::deque<absl::StatusOr<LogPart>> queued_;
};

}  // namespace appendfs::cli
