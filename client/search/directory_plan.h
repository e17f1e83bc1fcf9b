#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "client/follow/path_pattern.h"
#include "client/log_queries.h"
#include "client/read/time_range.h"
#include "client/search/file_sifter.h"
#include "client/search/reading_client.h"
#include "client/search_queries.h"

namespace appendfs {

// Fetches the directories that patterns and trees lead through, with one request for each level and
// page, and then answers a client's questions about them (docs/design/search.md). Any other
// question goes to the cluster. A directory stays as it was fetched, so use the plan for one
// selection. Not thread-safe.
class DirectoryPlan final : public ReadingClient, public LogQueries {
 public:
  struct Options {
    // Set if a current file stands for its log.
    std::optional<TimeRange> logs;
    // With `logs`: ReadDirectory may leave out the rotated files of a current file that have
    // nothing of the time range.
    bool skips_old_files = false;
    // Returns false for a directory of a tree that the caller will not enter.
    std::function<bool(const std::string& name)> enters;
    // If set, the plan finds the files without a match. It may then leave them out of a tree.
    std::optional<FileFilter> filter = std::nullopt;
  };
  // The three references are the same client.
  DirectoryPlan(Client& client, LogQueries& logs, SearchQueries& cluster, Options options)
      : ReadingClient(client), logs_(logs), cluster_(cluster), options_(std::move(options)) {}

  // Call it once, before any question.
  absl::Status Fetch(const std::vector<FollowTarget>& targets);
  std::vector<InodeId> directories() const;
  // Returns true if the filter has shown that the search would find nothing in a listed file.
  bool IsExcluded(InodeId file) const { return excluded_.contains(file); }
  // What the listings leave out: the ids of those logs, which have no gaps, and their files.
  bool HasPrunedLog(InodeId log) const { return pruned_logs_.contains(log); }
  uint64_t pruned_files() const { return pruned_files_; }
  // Takes the current status of an inode, and forgets whatever may be older than that.
  void DropIfChanged(const FileStatus& now);

  absl::StatusOr<FileStatus> Lookup(InodeId parent, std::string_view name) override;
  absl::StatusOr<FileStatus> Stat(InodeId inode) override;
  absl::StatusOr<std::string> ReadLink(InodeId inode) override {
    return DropAllIfGone(ReadingClient::ReadLink(inode));
  }
  absl::StatusOr<std::shared_ptr<File>> OpenToRead(InodeId inode) override {
    return DropAllIfGone(ReadingClient::OpenToRead(inode));
  }
  absl::StatusOr<DirectoryPage> ReadDirectory(InodeId inode, std::string_view after, uint32_t limit,
                                              bool with_status) override;
  absl::StatusOr<DirectoryPage> ListEntries(v1::ReadDirectoryRequest request,
                                            bool with_lengths) override;
  absl::StatusOr<v1::ListLogsResponse> ListLogs(v1::ListLogsRequest request) override;
  absl::StatusOr<v1::ListLostNamesResponse> ListLostNames(
      v1::ListLostNamesRequest request) override;

 private:
  // A directory to fetch, and what remains of a target's path below it.
  struct Visit {
    InodeId directory;
    std::deque<std::string> steps = {};  // "**" also stands for a tree
    bool operator<(const Visit& other) const {
      return std::tie(directory, steps) < std::tie(other.directory, other.steps);
    }
  };
  struct Directory {
    struct Log {
      int index = 0;     // in the plan's lists
      std::string name;  // with which the master has queried it; empty without a current file
    };
    FileStatus status;
    DirectoryPage listing;
    v1::PlanSearchResponse::Directory plan = {};  // without the listing
    std::map<InodeId, Log> logs = {};
    bool has_rotated = false;  // `listing` has the rotated files too
  };
  using Subsets = std::map<InodeId, v1::PlanSearchRequest::Subset>;

  // Looks up the names before the first wildcard, and adds a visit to their directory.
  absl::Status BeginVisit(Visit visit, std::vector<Visit>& visits);
  void AddVisitsBelow(const Visit& visit, std::vector<Visit>& visits);
  absl::Status FetchAll(const std::vector<Visit>& visits);
  // Fetches the directories, or fetches them again. An empty subset stands for all files.
  absl::Status FetchPages(Subsets wanted, const v1::PlanSearchRequest& options);
  void Add(v1::PlanSearchResponse& response);
  absl::Status AddLarge(InodeId inode);
  // Adds the files that the filter has not excluded to the pruned directories.
  absl::Status FetchRemaining();
  // Returns false if a directory has lost one of these entries since it was summarized.
  bool StillHas(InodeId directory, const v1::PlanSearchRequest::Subset& subset) const;
  const Directory* Find(InodeId inode) const;
  // A caller that finds an inode gone looks for its successor or its lost name, which are newer
  // than the plan.
  template <class Result>
  Result DropAllIfGone(Result result) {
    if (HasReason(result.status(), v1::NO_ENTRY)) directories_.clear();
    return result;
  }
  std::optional<v1::ListLogsResponse::Log> FindLog(const Directory& directory,
                                                   const v1::ListLogsRequest& request,
                                                   const v1::ListLogsRequest::Query& query) const;

  LogQueries& logs_;
  SearchQueries& cluster_;
  const Options options_;
  v1::PlanSearchRequest request_;  // without directories
  absl::flat_hash_map<InodeId, Directory> directories_;
  absl::flat_hash_map<InodeId, FileStatus> ancestors_;  // the directories above them
  std::map<std::pair<InodeId, std::string>, FileStatus> ancestor_names_;
  bool may_prune_ = false;
  absl::flat_hash_map<InodeId, v1::PlanSearchResponse::Summary> summaries_;  // by directory
  absl::flat_hash_set<InodeId> remaining_, excluded_;                        // files
  absl::flat_hash_set<InodeId> pruned_logs_;  // only with `Options::logs`
  uint64_t pruned_files_ = 0;
};

}  // namespace appendfs
