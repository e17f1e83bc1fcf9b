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

// Steps through the matching lines of one log with their append times, for MergeByTime. A
// compressed file is a single step. Not thread-safe.
class MergeInput {
 public:
  // The input buffers about `buffer_bytes`. With `selects_all`, plain text needs no search.
  MergeInput(Client& client, FileSearch& search, const SelectedLog& log, bool selects_all,
             uint64_t buffer_bytes);

  // Moves to the next step, at first to the first one. Returns false at the end.
  bool Next();
  const LogLine& line() const { return line_; }
  // Returns the compressed file of this step, or null. Its line() has only a time, the mtime.
  const ReadSource* encoded() const { return part_.is_encoded ? &part_.source : nullptr; }
  const SelectedLog& log() const { return log_; }
  const TrailingContext& context() const { return context_; }

  // Return what has happened since the last call.
  std::vector<std::string> TakeWarnings() { return std::exchange(warnings_, {}); }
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
  bool has_inexact_times_ = false;
  std::vector<std::string> warnings_;
  std::vector<absl::Status> failures_;
};

}  // namespace appendfs::cli
