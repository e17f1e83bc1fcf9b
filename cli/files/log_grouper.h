#pragma once

#include <vector>

#include "cli/files/file_selector.h"
#include "client/follow/path_pattern.h"

namespace appendfs::cli {

// The second half of SelectLogs: adds the rotated files to each current file, and warns about the
// gaps between them. Each file is in one log of the result. Unless `options` ask for whole logs,
// every file stands for itself. `scopes` also select the logs that have no current file.
std::vector<SelectedLog> GroupIntoLogs(NameCache& names, std::vector<SelectedFile> files,
                                       const std::vector<NameScope>& scopes,
                                       const SelectOptions& options);

}  // namespace appendfs::cli
