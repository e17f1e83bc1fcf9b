#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cli/files/selected_log.h"
#include "cli/support/local_io.h"
#include "cli/support/read_source.h"
#include "client/read/time_range.h"

namespace appendfs::cli {

// Returns true if the file has nothing from `since_ns` on, and the user may read it.
bool IsOlderThan(const SelectedFile& file, uint64_t since_ns);

// Opens the file by its inode. Errors: those of OpenListedFile.
absl::StatusOr<ReadSource> OpenSelectedFile(Client& client, const SelectedFile& file);

// Consecutive bytes of one file of a log.
struct LogPart {
  ReadSource source;           // LogReader::Next reports its `end_unknown`
  ByteRange range;             // empty only if `is_encoded`
  bool is_encoded = false;     // see IsEncoded; `range` is then not aligned to lines
  bool is_fragment = false;    // the start of a line that continues in the next part
  std::string late_warning;    // if set, the bytes come from a late range; print it with them
  uint64_t copy_mtime_ns = 0;  // if set, the file is a copy, and its append times are the copying's
};

// Passes the bytes of a range to `sink`.
absl::Status CopyRange(const ReadSource& source, ByteRange range, Sink sink);

// Finds the bytes of a log that belong to a time range. It opens each file when it gets there. Not
// thread-safe.
class LogReader {
 public:
  // A line counts as appended with its last record, even if that is in a later file.
  enum class Unit { kRecords, kLines };
  // `client` and `log` must outlive the reader.
  LogReader(Client& client, const SelectedLog& log, const TimeRange& times, Unit unit)
      : client_(client), log_(log), times_(times), unit_(unit) {}

  // Returns the parts in order, without overlaps, and then nullopt. An error names one file, and
  // the next call continues after that file.
  std::optional<absl::StatusOr<LogPart>> Next();

 private:
  bool IsAfterRange(const FileStatus& file) const;
  absl::Status QueueFile(size_t index);
  // Returns the late ranges in a file from `offset` on.
  std::vector<LogPart> FindLateParts(const ReadSource& source, uint64_t offset) const;
  absl::Status QueueLines(size_t index, LogPart part);
  // Queues what earlier files have of the first line of this one.
  absl::Status QueueLineStart(size_t index);
  bool FollowsPrevious(size_t index) const;
  const absl::StatusOr<ReadSource>& Open(size_t index);

  Client& client_;
  const SelectedLog& log_;
  const TimeRange times_;
  const Unit unit_;
  size_t next_file_ = 0;
  size_t starts_with_line_ = 0;  // a file whose predecessor ends in a newline, and may expire now
  InodeId ended_log_;            // a file of this log has had bytes from after the time range
  std::map<size_t, absl::StatusOr<ReadSource>> sources_;  // the current file and its neighbours
  std::deque<absl::StatusOr<LogPart>> queued_;
};

}  // namespace appendfs::cli
