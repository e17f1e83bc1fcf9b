#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/functional/function_ref.h"
#include "absl/synchronization/mutex.h"
#include "cli/console/grep_form.h"
#include "cli/console/match_histogram.h"
#include "cli/files/gap_warnings.h"
#include "cli/files/omitted_files.h"
#include "client/appendfs.h"
#include "client/search/file_search.h"
#include "common/http/loopback_server.h"
#include "common/interruption.h"

namespace appendfs::cli {

class MatchFollower;

// Runs one search on its own threads, and returns its results while it is running. The stream has
// one JSON object per line, which grep.js displays according to its "type":
//
//   match      "key" (MatchKey) and "time", which is null if it is unknown; "path" and "path_link"
//              of the file, "log" and "log_link" of its log; "label" and "link" of the line's
//              context; "parts" (LineSnippet), and for a line with escape sequences "runs"
//              (ColoredSnippet); "entry_link" for ShowEntry, if the form asks for entries
//   summary    "bars" of the histogram, and the top "files" and "directories" by matches, each with
//              a "label", a "count" and a "link" that narrows the search; the number of
//              "more_directories"; "note"; links "newest" and "older"
//   warning    "text": a file could not be searched, or not exactly in the time range; "details"
//              if the text sums up several gaps
//   progress   "text", and "outage" if no new lines can arrive; sent at least every 200 ms
//   end        "text", and "failed"; the last object, which a live search does not reach
//
// The newest matches usually come first, and the chunkservers then only count the others. But
// matches may come in any order, and the page keeps the kPageLines with the highest keys. The
// summary counts all matches. Next is called by one thread at a time.
class GrepStream final : public ResponseStream {
 public:
  // These limits keep the page responsive, and bound the memory of a stream that is not read.
  static constexpr uint64_t kPageLines = 200;
  static constexpr uint64_t kMaxWarnings = 20;
  static constexpr size_t kMaxListedFiles = 50;

  // Starts the search. `client` must outlive this object.
  GrepStream(Client& client, GrepRequest request);
  // Stops the search, also on the chunkservers.
  ~GrepStream() override;

  std::optional<std::string> Next() override;

 private:
  class MatchCollector;
  struct Match;
  // Some consecutive matches of one log.
  struct Findings;

  absl::Status Search();
  // Fills the page from the end of the time range. Returns false if it needs the whole range.
  absl::StatusOr<bool> ShowNewest(const FileSearch& search, SelectOptions select);
  void SearchLogs(Selection selection, FileSearch& search);
  // Searches the logs on several threads, and calls `on_findings` on them. Unless the search is
  // `is_final`, its progress and its problems are not shown.
  using OnFindings = absl::FunctionRef<void(const std::string& path, Findings)>;
  void Collect(std::vector<SelectedLog> logs, FileSearch& search, bool is_final,
               OnFindings on_findings);
  absl::Status Follow(MatchFollower& follower, const LineMatcher& matcher);
  void Add(const std::string& path, const Findings& findings, const LineMatcher& matcher);
  void AddToPage(const std::string& path, const Match& match, const LineMatcher& matcher)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void AddWarning(const absl::Status& warning, bool is_failure);
  void ShowGaps(const Gaps& gaps) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void ShowWarning(const absl::Status& warning, const std::vector<std::string>& details)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void SetOutage(const absl::Status& outage);
  std::string ResultEvents() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  std::string SummaryEvent() const ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  std::string ProgressEvent() const ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  std::string EndEvent(const absl::Status& result) const ABSL_SHARED_LOCKS_REQUIRED(mutex_);
  std::string DescribeResult() const ABSL_SHARED_LOCKS_REQUIRED(mutex_);

  Client& client_;
  const GrepRequest request_;
  Interruption cancellation_;

  mutable absl::Mutex mutex_;
  // The newest matches of this page, each with its event unless that has been sent.
  std::map<MatchKey, std::string> page_ ABSL_GUARDED_BY(mutex_);
  bool has_older_ ABSL_GUARDED_BY(mutex_) = false;    // a match did not fit into `page_`
  bool has_changed_ ABSL_GUARDED_BY(mutex_) = false;  // since the last summary
  MatchHistogram histogram_ ABSL_GUARDED_BY(mutex_);
  std::map<std::string, uint64_t> counts_ ABSL_GUARDED_BY(mutex_);  // by log
  Gaps file_gaps_ ABSL_GUARDED_BY(mutex_);  // shown when all files are searched
  std::string unsent_warnings_ ABSL_GUARDED_BY(mutex_);
  uint64_t lines_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t untimed_lines_ ABSL_GUARDED_BY(mutex_) = 0;
  std::optional<uint64_t> files_ ABSL_GUARDED_BY(mutex_);  // unset while they are being listed
  uint64_t searched_files_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t warnings_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t failures_ ABSL_GUARDED_BY(mutex_) = 0;  // files and directories not searched completely
  DeniedPaths denied_ ABSL_GUARDED_BY(mutex_){
      [this](const absl::Status& error) ABSL_NO_THREAD_SAFETY_ANALYSIS { ShowWarning(error, {}); }};
  bool is_following_ ABSL_GUARDED_BY(mutex_) = false;
  absl::Status outage_ ABSL_GUARDED_BY(mutex_);
  std::string recovered_at_ ABSL_GUARDED_BY(mutex_);  // when the last outage ended
  std::optional<absl::Status> result_ ABSL_GUARDED_BY(mutex_);
  bool has_ended_ ABSL_GUARDED_BY(mutex_) = false;  // the last event has been returned
  std::thread thread_;  // declared last, because it uses the other members
};

}  // namespace appendfs::cli
