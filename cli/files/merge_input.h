#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cli/files/log_reader.h"
#include "cli/files/trailing_context.h"
#include "client/read/timed_line_reader.h"

namespace appendfs::cli {

// Steps through the matching lines of one log in file order, with their times, for MergeByTime. A
// compressed file is a single step. Not thread-safe.
class MergeInput {
 public:
  // The input buffers about `buffer_bytes`. With `selects_all`, plain text needs no search.
  MergeInput(Client& client, FileSearch& search, const SelectedLog& log, bool selects_all,
             uint64_t buffer_bytes);

  // Moves to the next step, at first to the first one. Returns false at the end.
  bool Next();
  const LogLine& line() const { return line_; }
  // Returns a time in milliseconds before which neither this line nor a later one was written.
  uint64_t earliest_ms() const;
  // Returns the compressed file of this step, or null. Its line() has no bytes.
  const ReadSource* encoded() const { return part_.is_encoded ? &part_.source : nullptr; }
  const SelectedLog& log() const { return log_; }
  const TrailingContext& context() const { return context_; }

  // Return what has happened since the last call.
  std::vector<std::pair<std::string, FileWarning>> TakeWarnings() {
    return std::exchange(warnings_, {});
  }
  std::vector<absl::Status> TakeFailures() { return std::exchange(failures_, {}); }

 private:
  // Each returns true if it has reached a step.
  absl::StatusOr<bool> BeginPart(LogPart part);
  absl::StatusOr<bool> NextInPart();
  bool Select(const ReadSource& source, FoundLine found, const AppendTime& time, bool is_match);

  FileSearch& search_;
  const SelectedLog& log_;
  const bool selects_all_;
  const uint64_t buffer_bytes_;
  LogReader parts_;
  LogPart part_;
  std::unique_ptr<TimedLines> lines_;  // of `part_`; null after the last one
  LogPart cut_start_;                  // the first fragment of `cut_line_`
  std::string cut_line_;               // the latest line that a rotation has cut
  TrailingContext context_;
  LogLine line_;
  std::optional<FileWarning> warned_;  // of the current part
  std::vector<std::pair<std::string, FileWarning>> warnings_;
  std::vector<absl::Status> failures_;
};

}  // namespace appendfs::cli
