#pragma once

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "cli/files/file_selector.h"

namespace appendfs::cli {

// Tells the user, in one line each, what a command has not read. The hints are empty if there is
// nothing to say.

using LogIds = absl::flat_hash_set<InodeId>;

// For a selection without a time range. The hint is about a log that is not among `satisfied`,
// because it had no match or too few lines, and whose rotated files exist but were not selected.
std::string HintAtRotatedFiles(Client& client, const std::vector<SelectedLog>& selected,
                               const LogIds& satisfied);

// For a selection with a time range: the files such as "access.log.1" beside a selected log that
// may have lines of the range, but of which the master does not know that they belong to the log.
std::string HintAtRenamedFiles(NameCache& names, const Selection& selection,
                               const SelectOptions& options);

// Sums up the paths that may not be read, so that they do not bury the results. Not thread-safe.
class DeniedPaths {
 public:
  using Report = std::function<void(const absl::Status&)>;
  explicit DeniedPaths(Report report) : report_(std::move(report)) {}
  ~DeniedPaths() { Flush(); }
  DeniedPaths(const DeniedPaths&) = delete;

  // Keeps ACCESS_DENIED until Flush, and reports any other error at once.
  void Add(const absl::Status& error);
  void Flush();

 private:
  const Report report_;
  absl::Status first_;
  size_t count_ = 0;
};

}  // namespace appendfs::cli
