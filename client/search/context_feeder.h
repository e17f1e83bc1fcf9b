#pragma once

#include <cstdint>

#include "client/appendfs.h"
#include "client/read/time_range.h"
#include "client/search/line_joiner.h"

namespace appendfs {

// Gives a LineJoiner with context only the surroundings of the matches in a range of a file, which
// a search without context reports to it with their positions. The joiner searches that text
// itself, so its results are those of the whole range. Not thread-safe.
class ContextFeeder final : public LineListener {
 public:
  ContextFeeder(File& file, ByteRange range, uint64_t lines_before, LineJoiner& joiner)
      : file_(file),
        at_(range.begin),
        end_(range.end),
        lines_before_(lines_before),
        first_line_ends_(joiner.line_ends()),
        joiner_(joiner) {}

  // Returns CANCELLED once the joiner has enough lines.
  absl::Status OnLine(const FoundLine& match) override;
  // Continues to the end, where the context of a match in the next file may begin. `last_line` is
  // the offset after the range's last newline, and `line_ends` their number.
  absl::Status Finish(uint64_t last_line, uint64_t line_ends);

 private:
  // Feeds what the lines so far still need, and then all from the context of the line at `line` up
  // to `end`. The range has `line_ends` newlines before that line.
  absl::Status FeedAround(uint64_t line, uint64_t line_ends, uint64_t end);
  absl::Status FeedNext();

  File& file_;
  uint64_t at_;  // the joiner has had, or has skipped, all bytes before it
  const uint64_t end_, lines_before_, first_line_ends_;
  LineJoiner& joiner_;
  uint64_t run_bytes_ = 0;  // fed since the last skip
};

}  // namespace appendfs
