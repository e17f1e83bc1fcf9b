#pragma once

#include <functional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "cli/files/gap_warnings.h"
#include "cli/files/selected_log.h"
#include "cli/files/trailing_context.h"
#include "client/search/file_search.h"

namespace appendfs::cli {

struct MergeOptions {
  bool selects_all = false;  // every line matches, so plain text needs no search
  WarnOfFile warn;
  std::function<void(const absl::Status&)> fail;  // receives the error of one file
  // Optional. Called after the last line of a log, so that a follower can continue its context.
  std::function<void(const SelectedLog&, const TrailingContext&)> on_end;
};

using PrintLine = absl::FunctionRef<absl::Status(const LogLine&)>;

// Implements --merge: prints the matching lines of all logs ordered by the time of their write. The
// lines of one millisecond are in the order of `logs`, but the files of one log are oldest first. A
// compressed file is printed as a whole at its mtime, with a warning. A file that cannot be read
// does not stop the others, so only `print`, an interruption or a LineSorter causes an error.
absl::Status MergeByTime(Client& client, std::vector<SelectedLog> logs, FileSearch& search,
                         const MergeOptions& options, PrintLine print);

}  // namespace appendfs::cli
