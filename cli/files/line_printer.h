#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "cli/files/grep.h"
#include "client/search/line_matcher.h"

namespace appendfs::cli {

// Formats matching lines for `appendfs grep`. Not thread-safe.
class LinePrinter {
 public:
  // Receives the formatted output in batches. Print and Flush return its error.
  using Emit = std::function<absl::Status(std::string)>;
  // `has_several` is as in Selection, and decides by default whether lines get a name.
  LinePrinter(const GrepOptions& options, bool has_several, const LineMatcher& matcher, Emit emit);

  absl::Status Print(const LogLine& line);
  absl::Status Flush();

  // Returns the output that is still buffered.
  std::string Take() { return std::exchange(text_, {}); }
  // Returns the output of -c, -l or -L for a log with `count` matching lines.
  std::string Summary(const std::string& path, uint64_t count) const;
  bool has_lines() const { return end_.has_value(); }

  // Returns the text between two groups of lines, which is empty without context options.
  static std::string_view Separator(const GrepOptions& options);

 private:
  void SetTime(const std::optional<AppendTime>& time);
  void SetName(const LogLine& line);
  // Prints `text`, which is the line without its newline, or a match in it.
  void PrintText(const LogLine& in_log, std::string_view text, bool highlight);
  void AddColored(std::string_view text);

  const GrepOptions& options_;
  const bool with_names_;
  const LineMatcher& matcher_;
  const Emit emit_;
  std::string path_, name_;  // the path before each line, and how it is displayed; may be empty
  std::string text_;
  std::optional<std::pair<InodeId, uint64_t>> end_;  // log id and offset after the previous line
  // The time of the line in RFC 3339 format, or empty if it is unknown. Only its milliseconds
  // change within `second_`.
  std::string time_;
  uint64_t second_ = 0;
};

}  // namespace appendfs::cli
