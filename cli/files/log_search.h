#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "cli/files/gap_warnings.h"
#include "cli/files/selected_log.h"
#include "client/search/file_search.h"

namespace appendfs::cli {

// Receives the results of SearchLog in order, on the searching thread.
class LogListener {
 public:
  virtual ~LogListener() = default;
  // As in LineListener.
  virtual absl::Status OnLine(const LogLine& line) = 0;
  virtual absl::Status Flush() = 0;
  virtual void OnCounted(uint64_t /*second*/, uint64_t /*count*/) {}
  virtual void OnWarning(const std::string& path, FileWarning warning) = 0;
  // A file could not be searched to its end. The search continues with the next one.
  virtual void OnFailure(const absl::Status& status) = 0;
};

// What costs further requests, and so is only found on demand.
struct LineDetails {
  bool times = false;
  bool numbers = false;  // of the lines after skipped bytes, which otherwise have the number 0
};

// Searches the files of a log as one text: the limit, the context and a line that a rotation has
// cut in two continue in the next file. Returns the number of matches, or nullopt if failures have
// left nothing to count.
std::optional<uint64_t> SearchLog(Client& client, FileSearch& search, const SelectedLog& log,
                                  LineDetails details, LogListener& listener);

}  // namespace appendfs::cli
