#pragma once

#include <memory>
#include <string>

#include "common/status.h"
#include "master/storage/data_directory.h"
#include "master/tables/durable_tables.h"
#include "master/tables/kv.h"

namespace appendfs {

// Like FindTables(), but also returns INPUT_OUTPUT if the file `tables` is missing, although the
// tables have moved to a subdirectory.
absl::StatusOr<TablesLocation> LocateTables(FileSystem& files, const std::string& data_dir);

// Checks tables whose data directory has no Raft log. Returns INPUT_OUTPUT if they belong to a
// replicated master, which has then lost its member file.
absl::Status CheckMayRunStandalone(FileSystem& files, const std::string& data_dir,
                                   const KeyValueReader& tables);

// Opens the tables of a standalone master (master/tables/layout.h), or creates them if the data
// directory is empty or missing. Converts the tables of the last remaining replicated master to
// the standalone format. Only one process at a time can have them open.
//
// Errors, all of which name the directory: INPUT_OUTPUT, also if files are missing;
// VERSION_MISMATCH if there are tables that this program does not know; INVALID if the directory
// holds unrelated files (data_directory.h) or belongs to a replicated master.
absl::StatusOr<std::unique_ptr<DurableTables>> OpenRocksDbTables(const std::string& data_dir);

// Opens the tables of a standalone or replicated master read-only; not even recovery writes
// anything. Nothing may change them meanwhile. Returns NO_ENTRY if there are none, or the errors of
// OpenRocksDbTables().
absl::StatusOr<std::unique_ptr<KeyValueReader>> ReadRocksDbTables(const std::string& data_dir);

// Opens or creates tables without a WAL in exactly this directory. Commits become durable on
// Flush(), and a crash leaves the consistent state after some recent commit. A WAL left by a
// standalone master is replayed.
absl::StatusOr<std::unique_ptr<DurableTables>> OpenUnloggedTables(const std::string& directory);

// Drops all tables in `directory` except the meta table. They must not be open.
absl::Status EmptyUnloggedTables(const std::string& directory);

}  // namespace appendfs
