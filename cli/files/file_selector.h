#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "cli/files/gap_warnings.h"
#include "cli/files/selected_log.h"
#include "client/appendfs.h"
#include "client/follow/path_pattern.h"
#include "client/search/directory_plan.h"
#include "client/search/file_search.h"

namespace appendfs::cli {

// The options of `appendfs grep` that select files.
struct GrepSelection {
  bool recursive = false;
  bool follow_symlinks = false;  // also inside directories; symlinks in arguments always are
  struct Rule {
    std::string glob;
    bool include = false;
  };
  std::vector<Rule> rules;  // --include and --exclude, in the order of the command line
  std::vector<std::string> excluded_directories;  // globs

  // Returns true if the rules select a file that was found in a directory.
  bool Includes(const std::string& path) const;
  // Returns true if an --exclude matches a rotated file, but not the path of its log.
  bool ExcludesRotated(const std::string& path, const std::string& log_path) const;
};

struct SelectOptions {
  GrepSelection files;
  TimeRange times;
  bool whole_logs = false;          // a current file stands for its log even without a time range
  bool decodes = false;             // the caller decodes compressed files, so a copy can fill a gap
  bool has_recursive_flag = false;  // the error for a directory suggests -r
  std::function<void(const absl::Status&)> fail;  // receives the paths that cannot be read
  std::function<void(const absl::Status&)> warn;  // receives symlink loops and hints
  // If set, the logs without a match for it are marked, or left out unless `needs_all_names`.
  const FileSearch* search = nullptr;
  bool needs_all_names = false;
  bool wants_only_gaps = false;  // any log without a gap may be left out

  bool ReadsLogs() const { return whole_logs || times.is_set(); }
};

struct Selection {
  std::vector<SelectedLog> logs;  // in the order of the arguments; each has files
  bool has_several = false;       // the arguments have several matches, or name a directory
  Gaps gaps = {};                 // the caller reports them after its results
  uint64_t omitted_files = 0;     // those of the logs that were left out
};

// Returns a client that has fetched the directories of `paths` in batches (DirectoryPlan), or null
// if there is none. A malformed path is left to the caller to report. With `lists_all`, a tree
// also has the rotated files from before the time range.
absl::StatusOr<std::unique_ptr<DirectoryPlan>> PlanDirectories(
    Client& client, const std::vector<std::string>& paths, const SelectOptions& options,
    bool lists_all = false);

// Resolves all paths and patterns of a subcommand to inodes before anything is read. With a time
// range, the current file of a log stands for all its files. LogReader reads the result.
absl::StatusOr<Selection> SelectLogs(Client& cluster, const std::vector<std::string>& paths,
                                     const SelectOptions& options);

// Like SelectLogs, for the files that a follower of `paths` has found. They need no `directory`.
Selection SelectLogsOf(Client& cluster, const std::vector<std::string>& paths,
                       std::vector<SelectedFile> files, const SelectOptions& options);

}  // namespace appendfs::cli
