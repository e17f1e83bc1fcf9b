#pragma once

#include <cstdint>

#include "common/status.h"
#include "master/tables/records.h"
#include "master/tables/restore_keys.h"
#include "proto/backup.pb.h"

namespace appendfs {

// Returns when the tables were last restored from a backup or recovered with --alone, or 0 if they
// never were. Unlike the masters' generation, this does not change when masters are added.
inline absl::StatusOr<uint64_t> LastRestoreNs(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const auto restore,
                            GetRecord<v1::RestoreRecord>(tables, Table::kMeta, kRestoredKey));
  return restore ? restore->restored_ns() : 0;
}

// Returns the time of the last restore while its orphaned chunks are kept, and otherwise 0. A file
// that entered the trash before that time is not purged automatically: it may have been taken out
// again after the backup, and its chunks are then those of a live file. The archive's
// catalogues from before that time stay too.
inline absl::StatusOr<uint64_t> HeldBeforeNs(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const auto restore,
                            GetRecord<v1::RestoreRecord>(tables, Table::kMeta, kRestoredKey));
  return restore && restore->kept_below() != 0 ? restore->restored_ns() : 0;
}

}  // namespace appendfs
