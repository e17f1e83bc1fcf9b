#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "cli/files/entry_reader.h"
#include "cli/files/gap_warnings.h"
#include "cli/files/merge_by_time.h"
#include "client/follow/follow_options.h"

namespace appendfs::cli {

// Implements --entries: replaces each matching line by the lines of its entry, and prints none of
// them twice. It reads only the surroundings of the matches, so all searches stay as they are. Not
// thread-safe.
class EntryPrinter {
 public:
  struct Options {
    const EntryRule* rule = nullptr;  // if null, Print passes the lines on as they are
    bool follows = false;
    WarnOfFile warn;
    // Gets the error of an entry that cannot be read, of which only the match is printed.
    std::function<void(const absl::Status&)> fail;
  };
  // The search needs LineSearch::positions. It and the client must outlive the printer.
  EntryPrinter(Client& client, const FileSearch& search, Options options)
      : client_(client), search_(search), options_(std::move(options)) {}

  // Returns only the errors of `print`.
  absl::Status Print(const LogLine& match, PrintLine print);
  // Prints what a followed log has added to its last entry, if that has a match.
  absl::Status Continue(const FollowedRecord& record, PrintLine print);
  // Call before a long wait, because an open file does not expire.
  void CloseFiles() { texts_.clear(); }

 private:
  // An entry that may still grow.
  struct OpenEntry {
    std::string log_path, path;
    LogLine match;  // its views have ended
    uint64_t end = 0;
  };
  struct Log {
    // The latest entries, from offset to offset. Late lines come out of order in a merge.
    std::map<uint64_t, uint64_t> printed;
    std::optional<OpenEntry> open;
  };

  absl::StatusOr<LogEntry> Read(const LogLine& line);
  // Returns the end of the last printed entry that begins at or before the line.
  uint64_t PrintedEnd(const LogLine& line);
  absl::Status PrintEntry(const LogEntry& entry, const LogLine& match, PrintLine print);

  Client& client_;
  const FileSearch& search_;
  const Options options_;
  std::map<InodeId, Log> logs_;
  std::map<InodeId, LogText> texts_;  // by file
};

}  // namespace appendfs::cli
