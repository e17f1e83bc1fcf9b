#pragma once

#include <functional>
#include <string>
#include <vector>

#include "cli/files/grep.h"
#include "cli/support/local_io.h"
#include "client/search/file_search.h"

namespace appendfs::cli {

struct MergeOptions {
  const GrepOptions& format;
  bool with_names = true;
  bool selects_all = false;  // every line matches, so plain text needs no search
  std::function<void(const std::string&)> warn;
  std::function<void(const absl::Status&)> fail;  // receives the error of one file
};

// Implements --merge: prints the matching lines of all files ordered by the second of their append.
// The lines of one second are in the order of `files`, but the files of one log are oldest first. A
// compressed file is printed as a whole at its mtime, with a warning. A file that cannot be read
// does not stop the others, so the result is an error only if `sink` fails. Returns true if it has
// printed a line.
absl::StatusOr<bool> MergeByTime(Client& client, std::vector<SelectedFile> files,
                                 FileSearch& search, const MergeOptions& options, Sink sink);

}  // namespace appendfs::cli
