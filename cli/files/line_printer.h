#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "cli/files/grep.h"
#include "client/read/timed_line_reader.h"
#include "client/search/line_matcher.h"

namespace appendfs::cli {

// Formats the matching lines of one file for `appendfs grep`. Not thread-safe.
class LinePrinter final : public LineListener {
 public:
  // Receives the formatted output in batches. Returns false to stop the search.
  using Emit = std::function<bool(std::string)>;
  LinePrinter(const std::string& path, const GrepOptions& options, bool with_name,
              const LineMatcher& matcher, Emit emit);

  absl::Status OnLine(const FoundLine& line) override;
  absl::Status Flush() override;
  absl::Status OnDamage(const absl::Status& damage) override;
  void OnInexactTimes() override { has_inexact_times_ = true; }
  void OnEncoded() override { timed_file_ = nullptr; }

  // Sets the append time of the next lines. Without either call it is unknown.
  void SetTime(const AppendTime& time);
  // Looks up the time of each line among the first `size` bytes of `file`.
  void TakeTimesFrom(File& file, uint64_t size) {
    timed_file_ = &file;
    timed_size_ = size;
  }

  // Returns the output that is still buffered.
  std::string Take() { return std::exchange(text_, {}); }
  // Returns the per-file output of -c, -l or -L for a file with `count` matching lines.
  std::string Summary(uint64_t count) const;
  bool has_lines() const { return end_.has_value(); }
  const absl::Status& damage() const { return damage_; }
  bool has_inexact_times() const { return has_inexact_times_; }

  // Returns the text between two groups of lines, which is empty without context options.
  static std::string_view Separator(const GrepOptions& options);

 private:
  // Prints `text`, which is the line without its newline, or a match in it.
  void Print(const FoundLine& line, std::string_view text, bool highlight);
  void AddColored(std::string_view text);

  const std::string& path_;
  const GrepOptions& options_;
  const LineMatcher& matcher_;
  const Emit emit_;
  std::string name_;  // the file's name as a prefix of each line, or empty
  std::string text_;
  std::optional<uint64_t> end_;  // file offset after the previous line
  File* timed_file_ = nullptr;
  uint64_t timed_size_ = 0;
  AppendTimeCursor times_;
  std::optional<uint64_t> second_;  // the append time, if it is known
  std::string time_;                // that time in RFC 3339 format
  absl::Status damage_;
  bool has_inexact_times_ = false;
};

}  // namespace appendfs::cli
