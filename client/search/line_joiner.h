#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>

#include "client/search/line_matcher.h"
#include "client/search/search_lines.h"
#include "proto/search.pb.h"

namespace appendfs {

// Reports the lines around the selected lines of one file, for grep's -A, -B and -C. Each line is
// reported at most once. Not thread-safe.
class ContextLines {
 public:
  ContextLines(const LineSearch& search, LineListener& listener)
      : search_(search), listener_(listener) {}

  // Takes consecutive lines that were not selected. `offset` and `number` are those of the first.
  absl::Status OnOtherLines(std::string_view lines, uint64_t offset, uint64_t number);
  // Reports the lines before a selected line, and then that line.
  absl::Status OnSelected(const FoundLine& line);
  // Forgets the previous lines, because the next line does not follow them.
  void OnGap();

  // Returns true if lines after the last selected line are still to be reported.
  bool is_pending() const { return pending_ > 0; }

 private:
  const LineSearch& search_;
  LineListener& listener_;
  uint64_t pending_ = 0;
  std::deque<std::string> before_;  // the latest lines that have not been reported
};

// Assembles the matching lines of one file from the results for its parts, in order. A result has
// either lines that a server found, or raw bytes that still need searching. Not thread-safe.
class LineJoiner {
 public:
  LineJoiner(const LineSearch& search, const LineMatcher& matcher, LineListener& listener);

  // Sets the file offset of the first bytes, which must start a line.
  void StartAt(uint64_t offset) { at_ = offset; }
  // Searches the next raw bytes of the file.
  absl::Status OnText(std::string_view text);
  // Processes a server's result for the next bytes. If it has `began_unread` set, the caller must
  // have completed the previous line.
  absl::Status OnAnswer(const v1::SearchResponse& answer, std::string_view payload);
  // Processes the end of the file.
  absl::Status Finish();
  // Drops the incomplete line and the context, because the next bytes are skipped.
  void OnGap();
  // Like OnGap, for a known number of bytes. The next line has `line_ends` newlines before it.
  void Skip(uint64_t bytes, uint64_t line_ends) {
    OnGap();
    at_ += bytes;
    line_ends_ = line_ends;
  }
  bool has_pending_context() const { return context_.is_pending(); }
  absl::Status Flush() { return listener_.Flush(); }

  // Returns TOO_LARGE if the line at `offset`, with `bytes` so far, is too long to keep in memory.
  static absl::Status CheckLength(uint64_t offset, uint64_t bytes);

  // Returns the incomplete line at the current position.
  const std::string& begun() const { return begun_; }
  // Completes the current line with its remaining bytes, `rest`, and searches it.
  absl::Status EndLine(std::string_view rest);
  void SetBegun(std::string_view begun) { begun_ = begun; }

  uint64_t line_ends() const { return line_ends_; }
  uint64_t count() const { return count_; }
  // Returns true if the limit is reached and the context of the last line has been reported.
  bool is_enough() const { return IsAtLimit() && !context_.is_pending(); }

 private:
  bool IsAtLimit() const { return search_.limit > 0 && count_ >= search_.limit; }
  // Searches whole lines; only the last one may lack its newline. `offset` is that of the first.
  absl::Status Search(std::string_view lines, uint64_t offset);
  // Processes consecutive whole lines that are all selected, or all not selected.
  absl::Status OnLines(std::string_view lines, uint64_t offset, bool selected);
  absl::Status AddToBegun(std::string_view bytes);
  // Reports a selected line. `line_ends` is the number of newlines before it in the file.
  absl::Status Emit(std::string_view line, uint64_t offset, uint64_t line_ends);

  const LineSearch& search_;
  const LineMatcher& matcher_;
  LineListener& listener_;
  const bool trusts_servers_;  // the servers' filter is exact, so their lines need no check
  ContextLines context_;

  uint64_t at_ = 0;         // file offset after the incomplete line
  uint64_t line_ends_ = 0;  // newlines before at_; counted only with LineSearch::positions
  std::string begun_;
  uint64_t count_ = 0;
};

}  // namespace appendfs
