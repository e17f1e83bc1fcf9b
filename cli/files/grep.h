#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "cli/files/entry_reader.h"
#include "cli/files/file_selector.h"
#include "cli/support/local_io.h"
#include "client/appendfs.h"
#include "client/search/search_lines.h"

namespace appendfs::cli {

// The options of `appendfs grep`.
struct GrepOptions {
  LineSearch search;
  GrepSelection files;
  enum class Print { kLines, kCounts, kFilesWith, kFilesWithout, kNothing } print = Print::kLines;
  enum class Names { kIfMultipleFiles, kAlways, kNever } names = Names::kIfMultipleFiles;
  bool numbers = false;
  bool offsets = false;
  bool only_matching = false;    // print the matches instead of their lines
  bool separators = false;       // print "--" between lines that are not adjacent
  bool hide_unreadable = false;  // do not report files that are missing or may not be read
  bool timestamps = false;       // start each line with its time, in the local time zone
  bool merge = false;            // print the lines of all files in the order of their times
  bool follow = false;           // with `merge`: go on with the lines that are appended later
  uint64_t last = 0;             // with `merge`, unless 0: print only so many of the newest lines
  bool json = false;             // print a JSON object for each line, count or file
  bool colors = false;
  bool escape_names = false;  // escape file names for a terminal; scripts get the raw names
  bool whole_logs = false;    // as in SelectOptions
  bool lists_gaps = false;    // see GapReport
  std::optional<EntryRule> entries = std::nullopt;  // if set, print the entries of the matches
};

struct GrepResult {
  bool found = false;   // a line matched; as in grep(1), this also applies to kFilesWithout
  bool failed = false;  // some input could not be searched
};

// Searches several files concurrently and prints the matches in file order, unless they
// are merged. `paths` may have patterns. Warnings, and files
// that cannot be searched, are passed to `report`. Returns INVALID for a bad pattern, and any error
// from `sink`. Following ends when `stop`, polled about once a second, returns true.
absl::StatusOr<GrepResult> Grep(Client& client, const std::vector<std::string>& paths,
                                const GrepOptions& options, Sink sink,
                                const std::function<void(const absl::Status&)>& report,
                                const std::function<bool()>& stop = nullptr);

}  // namespace appendfs::cli
