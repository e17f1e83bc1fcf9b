#pragma once

#include <functional>
#include <string>
#include <vector>

#include "cli/files/verbs.h"
#include "cli/support/local_io.h"
#include "client/appendfs.h"

namespace appendfs::cli {

// Prints the last lines of files and patterns, follows them, or continues at a cursor. As in
// tail(1), a header with the file name is printed whenever the output switches files. Followed
// files are printed in whole lines, until `stop`, polled about once a second, returns true or the
// thread is interrupted. A file that fails is passed to `report` while the others continue, and the
// first failure is returned.
absl::Status TailFiles(Client& client, const std::vector<std::string>& paths,
                       const TailOptions& options, bool json, Sink sink,
                       const std::function<bool()>& stop,
                       const std::function<void(const absl::Status&)>& report);

}  // namespace appendfs::cli
