#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/os/file_system.h"
#include "common/status.h"
#include "master/tables/log_position.h"

namespace appendfs {

// The remedy for a damaged data directory. A restore comes last, because it loses recent changes
// and makes intact masters obsolete.
inline constexpr std::string_view kDamageRemedy =
    "Put back what is missing. Otherwise, if a majority of the masters is running, move the data "
    "directory aside and start this master with --join; if not, restore a backup into an empty "
    "directory with appendfs-master --restore";

// Returns whether a directory holds a cluster's metadata. Returns false if it is empty or missing;
// only then may a new cluster be bootstrapped in it. Read-only. Errors: INVALID if it holds
// unrelated files; INPUT_OUTPUT if it holds incomplete metadata, or other files of a master that
// has lost its metadata; those of reading the directory.
absl::StatusOr<bool> HoldsMetadata(FileSystem& files, const std::string& directory);

// The location of a master's tables: the data directory itself or, after a snapshot was installed,
// a subdirectory. The file `tables` specifies which, in one line:
//
//   tables-3 81723 12
//
// The fields are the subdirectory's name, and the Raft index and term of the snapshot. A format
// version remains in the data directory, which stops an older master from using it.
struct TablesLocation {
  std::string directory;
  uint64_t number = 0;  // the N of tables-N; 0 for the data directory itself
  LogPosition snapshot_position;
};
// Locates the tables. Returns INPUT_OUTPUT if they are not where the file `tables` points.
absl::StatusOr<TablesLocation> FindTables(FileSystem& files, const std::string& data_dir);
std::string TablesDirectory(const std::string& data_dir, uint64_t number);
// Atomically points the file `tables` to directory `number`. Durable when it returns OK.
absl::Status MoveTables(FileSystem& files, const std::string& data_dir, uint64_t number,
                        LogPosition snapshot_position);
// Returns whether `directory` itself, not a subdirectory, holds tables. Errors are as for
// HoldsMetadata().
absl::StatusOr<bool> HoldsTables(FileSystem& files, const std::string& directory);

// Returns the path of the file that marks a master as replicated. It holds the member id and the
// cluster, for operators only; the authoritative values are in `consensus/` (consensus_log.h).
std::string MemberFileOf(const std::string& data_dir);
// Returns whether the data directory has a Raft log. Does not open the log.
absl::StatusOr<bool> HasConsensusLog(FileSystem& files, const std::string& data_dir);

// Returns the path of the file that replaces the member file once the removal of all other masters
// is committed. Only this file allows replicated tables to become standalone ones; it is removed
// when they have.
std::string LastMemberFileOf(const std::string& data_dir);
// Returns true if there is a subdirectory tables-N.
absl::StatusOr<bool> HasTablesDirectory(FileSystem& files, const std::string& data_dir);

// Durably records that this standalone master has heard from newer masters of its cluster, so that
// the directory is an old copy. `why` is the message with which it refuses to start from now on.
absl::Status MarkSuperseded(FileSystem& files, const std::string& data_dir, std::string_view why);
// Returns STALE_COMMAND if MarkSuperseded() was called and ClearSuperseded() was not.
absl::Status CheckNotSuperseded(FileSystem& files, const std::string& data_dir);
absl::Status ClearSuperseded(FileSystem& files, const std::string& data_dir);

// Writes the cluster's UUID to the file `cluster`, for operators and launch scripts.
absl::Status WriteClusterFile(FileSystem& files, const std::string& directory,
                              const std::string& cluster_uuid);
// Returns the UUID that WriteClusterFile() wrote, or an empty string if it cannot be read.
std::string ReadClusterUuid(FileSystem& files, const std::string& directory);

}  // namespace appendfs
