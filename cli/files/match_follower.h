#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cli/files/file_selector.h"
#include "cli/files/follow_setup.h"
#include "cli/files/since_filter.h"
#include "cli/files/trailing_context.h"
#include "cli/files/undelivered_hosts.h"
#include "client/read/timed_line_reader.h"
#include "client/search/file_search.h"

namespace appendfs::cli {

// Finds the matching lines that are appended to a set of logs, for `grep --follow` and the
// console's live mode. Not thread-safe.
class MatchFollower {
 public:
  // What a file gains between two polls is searched on its chunkservers if it exceeds this. Pass it
  // to FileSearch::Create.
  static constexpr uint64_t kMaxReadBytes = 16 << 10;

  struct Options {
    GrepSelection files;
    bool needs_times = false;
    Warn warn;
    std::function<void(const absl::Status&)> fail;  // receives the error that ends one log
    // As in FollowOptions. Without it, an outage and its end are warnings.
    std::function<void(const absl::Status&)> on_outage;
    WarnOfFile warn_of_file = nullptr;  // as in FollowLinesOptions
  };
  // The search needs LineSearch::positions. It and the client must outlive the follower.
  static absl::StatusOr<std::unique_ptr<MatchFollower>> Create(
      Client& client, FileSearch& search, const std::vector<std::string>& paths, Options options);

  // Returns, once, the logs that existed at the start, limited to the lines that Poll skips.
  Selection SelectExisting(const std::vector<std::string>& paths, const SelectOptions& select);

  // Takes over the context of -A from the search of a log's existing lines.
  void ContinueContext(const std::string& path, const TrailingContext& context) {
    if (context.is_pending()) contexts_[path] = context;
  }

  // Makes Poll pass all new lines to `observe`, before it searches them. An error ends the poll.
  void ObserveRecords(std::function<absl::Status(const FollowedRecord&)> observe) {
    observe_ = std::move(observe);
  }

  using OnMatch = absl::FunctionRef<absl::Status(const LogLine&)>;
  // Waits for new lines, for about `wait`, and reports their matches. An outage is not an error.
  absl::Status Poll(std::chrono::milliseconds wait, OnMatch on_match);

 private:
  MatchFollower(Client& client, FileSearch& search, Options options)
      : client_(client),
        search_(search),
        options_(std::move(options)),
        since_(search.options().since_ns) {}

  // Searches `pending_`, and clears it unless that has to be repeated.
  absl::Status SearchPending(OnMatch on_match);
  // Adds the file and the time to a line of `pending_`. Fails only during an outage.
  absl::StatusOr<LogLine> Locate(const FoundLine& found);
  // Updates one of the two causes of an outage, and reports when the first begins or the last ends.
  void SetOutage(bool& is_failing, const absl::Status& cause);

  Client& client_;
  FileSearch& search_;
  const Options options_;
  SinceFilter since_;
  std::vector<SelectedFile> existing_;
  PlannedFollower follower_;
  std::vector<FollowTarget> targets_;
  std::optional<UndeliveredHostWatch> hosts_;  // set by SelectExisting
  std::function<absl::Status(const FollowedRecord&)> observe_;
  std::optional<FollowedRecord> pending_;
  std::string pending_path_;
  std::map<std::string, TrailingContext> contexts_;  // the pending ones, by the path of the log
  InodeId last_file_;                                // of the latest match
  std::string rotated_path_;  // of `last_file_`; empty unless it is known to be rotated
  LineTimes times_;           // of `last_file_`
  bool is_follower_failing_ = false, is_search_failing_ = false;
};

}  // namespace appendfs::cli
