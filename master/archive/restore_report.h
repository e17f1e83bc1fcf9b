#pragma once

#include <ostream>
#include <span>
#include <string>

#include "common/os/file_system.h"
#include "master/archive/archive_restore.h"
#include "master/archive/server_loss.h"

namespace appendfs {

// Prints where the file data of a restore is, and up to which time. Writes a line for each damaged
// file to `path`. Returns false if there is new damage, or the bucket could not be compared.
absl::StatusOr<bool> ReportRestoredData(const RestoredData& data, bool servers_lost,
                                        FileSystem& files, const std::string& path,
                                        std::ostream& out);

// Writes a line for each file to `path`, and prints the first ones. Does nothing if there are none.
absl::Status ReportCutFiles(const KeyValueReader& tables, std::span<const CutFile> cut_files,
                            FileSystem& files, const std::string& path, std::ostream& out);

}  // namespace appendfs
