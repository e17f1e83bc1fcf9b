#pragma once

#include <iosfwd>
#include <string>

#include "common/status.h"
#include "master/server/command_line.h"

namespace appendfs {

// The offline operations of appendfs-master. Each locks the data directory against a running
// master, and prints its findings to `out`.

// Checks the tables (check_tables.h), and returns true if they have no errors. It only reads, so it
// works for any user with read access, and on a read-only disk. Returns NO_ENTRY if there is no
// metadata, or the errors of opening the tables.
absl::StatusOr<bool> CheckDataDirectory(const std::string& data_dir, std::ostream& out);

// Restores a backup into an empty or missing directory (master/storage/restore.h), and checks the
// result. With --archive, it also records the objects that were uploaded after the backup.
absl::StatusOr<bool> RestoreDataDirectory(const CommandLine& line, std::ostream& out);

// Like RestoreDataDirectory, from the bucket of --archive (master/archive/archive_restore.h).
absl::StatusOr<bool> RestoreDataDirectoryFromArchive(const CommandLine& line, std::ostream& out);

// Copies the file or directory of --extract from the bucket (master/archive/extraction.h). Returns
// false if any file is incomplete. It uses no data directory.
absl::StatusOr<bool> ExtractFiles(const CommandLine& line, std::ostream& out);

// Recovers from a permanent loss of quorum on the surviving master. Prints the age of its metadata
// and what would be lost. With `yes_lose_names`, converts it to a standalone master by the rules of
// a restore; the other masters are refused from then on.
absl::StatusOr<bool> ForceStandalone(const std::string& data_dir, bool yes_lose_names,
                                     std::ostream& out);

// Marks the orphaned chunks that have been preserved since a restore as garbage, from the next
// start on.
absl::StatusOr<bool> ForgetUnknownChunks(const std::string& data_dir, std::ostream& out);

}  // namespace appendfs
