#pragma once

#include <ostream>
#include <span>
#include <string>

#include "common/os/file_system.h"
#include "master/archive/server_loss.h"

namespace appendfs {

// Prints where the file data of restored tables is, and up to which time.
absl::Status PrintRestoredData(const KeyValueReader& tables, bool servers_lost, std::ostream& out);

// Writes a line for each file to `path`, and prints the first ones. Does nothing if there are none.
absl::Status ReportCutFiles(const KeyValueReader& tables, std::span<const CutFile> cut_files,
                            FileSystem& files, const std::string& path, std::ostream& out);

}  // namespace appendfs
