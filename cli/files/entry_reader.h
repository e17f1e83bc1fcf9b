#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/files/log_text.h"
#include "client/search/line_matcher.h"
#include "client/search/pattern_options.h"

namespace appendfs::cli {

// How far an entry may reach before and after a matching line.
inline constexpr uint64_t kMaxEntryReach = 1 << 20;

// Tells the first line of an entry from its continuation, such as a stack trace. Thread-safe.
class EntryRule {
 public:
  // An entry starts at a line that matches `pattern`. Without one, it starts at a line that begins
  // with "{", or has a time of day in its first 64 bytes and is not indented. Errors: those of
  // CompilePatterns.
  static absl::StatusOr<EntryRule> Create(const std::optional<std::string>& pattern,
                                          PatternOptions syntax,
                                          const std::vector<std::string>& required = {});
  bool Starts(std::string_view line) const;
  // Returns true if each of the required patterns matches one of the lines.
  bool HasRequired(std::string_view entry) const;

 private:
  std::shared_ptr<const LineMatcher> start_, exception_;  // the latter may be null
  std::vector<std::shared_ptr<const LineMatcher>> required_;
};

// The lines around a line of a log. The offsets count in the log, or in the text of a compressed
// file.
struct LogEntry {
  uint64_t begin = 0;
  std::string text;
  bool is_cut = false;   // it reaches further than kMaxEntryReach
  bool is_open = false;  // no other entry follows yet

  uint64_t end() const { return begin + text.size(); }
};

// Returns the entry that has the line at `offset`. With `grows`, it leaves out an unfinished line.
absl::StatusOr<LogEntry> ReadEntry(LogText& log, uint64_t offset, const EntryRule& rule,
                                   bool grows);

}  // namespace appendfs::cli
