#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "client/search/pattern_options.h"
#include "common/status.h"

namespace appendfs {

// The maximum length of a searched line, which must fit in memory.
inline constexpr size_t kMaxSearchLineBytes = 256 << 20;

// The parameters of a search.
struct LineSearch {
  std::vector<std::string> patterns;  // a line matches if any of them does
  PatternOptions syntax;
  bool invert = false;      // select the lines that do not match
  bool only_count = false;  // count the lines without reporting them
  bool positions = false;   // report offsets and line numbers
  uint64_t limit = 0;       // stop after this many lines; 0 for no limit
  // The TimeRange (client/read/time_range.h) for which files are planned and read. With `since_ns`,
  // line numbers count from the start of the range.
  uint64_t since_ns = 0, until_ns = 0;
  uint64_t lines_before = 0, lines_after = 0;  // context to report around each selected line
  std::vector<std::string> excluded;       // patterns; a line that has one of them does not match
  std::vector<std::string> required = {};  // patterns; a line must also match each of them
  // With `positions`: chunkservers may count lines instead, see LineListener::OnCounted.
  bool counts_seconds = false;

  bool HasContext() const { return !only_count && (lines_before > 0 || lines_after > 0); }
};

struct FoundLine {
  std::string_view bytes;   // the line, including its newline if it has one
  uint64_t offset = 0;      // file offset of the line; valid only with LineSearch::positions
  uint64_t number = 0;      // line number, from 1; valid only with LineSearch::positions
  bool is_context = false;  // the line was not selected, but is near one that was
};

// Receives the lines that a search finds, in file order, on the searching thread.
class LineListener {
 public:
  virtual ~LineListener() = default;
  // An error stops the search and becomes its result.
  virtual absl::Status OnLine(const FoundLine& line) = 0;
  // Stands for `count` lines that were written in `second`. Only with LineSearch::counts_seconds.
  virtual void OnCounted(uint64_t /*second*/, uint64_t /*count*/) {}
  // Called before the search waits for more data. A listener that buffers lines passes them on.
  virtual absl::Status Flush() { return absl::OkStatus(); }
  // Called after the last readable line of a compressed file that is damaged. Return OK to get the
  // number of lines found as the search's result.
  virtual absl::Status OnDamage(const absl::Status& damage) { return damage; }
  // Called before the first line if the file is neither text nor in a known format.
  virtual void OnBinary() {}
};

}  // namespace appendfs
