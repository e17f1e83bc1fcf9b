#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "common/os/file_system.h"
#include "common/status.h"
#include "master/storage/backup_file.h"
#include "master/tables/durable_tables.h"
#include "proto/backup.pb.h"

namespace appendfs {

// Fills empty tables from a backup, for a master that resumes serving the same cluster. Because the
// cluster has changed since the backup:
// - every id counter skips far ahead, so that no id that clients or chunkservers have seen is
//   reused;
// - unsealed chunks are recovered, and get their current length;
// - the masters' generation is raised, so that peers that have seen the restored master refuse the
//   previous masters;
// - if the backup has the CA of a closed cluster, the security state gets a higher number than any
//   before, and guests' grants get a new key; identities enrolled since the backup are refused;
// - a RestoreRecord makes the master keep chunks that it does not know;
// - all sessions end, because the clients' state no longer matches the tables.
//
// Verifies the whole backup before it writes anything. Tables left by an interrupted restore are
// refused from then on. Errors: those of ReadBackup(); INVALID if the tables are not empty.
absl::StatusOr<v1::BackupHead> RestoreBackup(FileSystem& files, const std::string& path,
                                             DurableTables& tables, uint64_t now_ns);
// Like the above, for a backup that is not a file. `read` passes the whole backup to its argument,
// and is called twice. `last_step` runs when all other tables are written, and gets the meta table,
// whose commit completes the restore.
using RestoreStep = std::function<absl::Status(KeyValueTransaction& meta)>;
using BackupSource = std::function<absl::StatusOr<v1::BackupHead>(const BackupParser::Visit&)>;
absl::StatusOr<v1::BackupHead> RestoreBackup(const std::string& name, const BackupSource& read,
                                             DurableTables& tables, uint64_t now_ns,
                                             const RestoreStep& last_step = nullptr);
// Returns INVALID unless the tables are empty.
absl::Status CheckEmptyForRestore(const KeyValueReader& tables);

// Marks the orphaned chunks that have been preserved since a restore as garbage, from the next
// start on. Returns INVALID if no restore is preserving any.
absl::Status ForgetUnknown(DurableTables& tables);

}  // namespace appendfs
