#pragma once

#include <string>
#include <vector>

#include "cli/support/context.h"
#include "client/follow/log_files.h"
#include "client/read/time_range.h"

namespace appendfs::cli {

// The options --since, --until and --gaps of `cat`, `grep` and `tail`, as the user typed them.
struct TimeOptions {
  std::string since, until;
  bool lists_gaps = false;

  void AddTo(CLI::App& verb);
  // Errors: INVALID for a malformed time, or if --since is after --until. Warns about a time that
  // is probably a mistake.
  absl::StatusOr<TimeRange> Parse(const Context& context) const;
};

// Returns the warnings for valid bounds: a spelling that is probably a mistake, or a range that
// starts in the future.
std::vector<std::string> DoubtsAboutRange(const std::string& since, const std::string& until,
                                          uint64_t since_ns, uint64_t now_ns);

}  // namespace appendfs::cli
