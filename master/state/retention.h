#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/ids.h"
#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"
#include "proto/retention.pb.h"

namespace appendfs {

// Retention (WORM): no client can remove a file below a retaining directory until a set period
// after its last append. The periods are part of the directory policy (directory_policy.h).
//
// Periods are measured by the retention clock, a counter in the metadata that the leader advances
// in steps (retention_clock.h). A file records the clock's value when its last chunk is sealed or
// parked. How much of that step had already passed is unknown, so the file waits for one extra
// step.

// Returns the largest step of the retention clock, in milliseconds, for a period of `seconds`.
uint64_t MaxClockStepMs(uint64_t seconds);

// The effective retention of everything that is charged to a quota.
//
// A directory can also have an auto-seal period without retention. Such a rule applies only to
// files that are not retained: any operator can remove it, so no retention guarantee may depend on
// it, and it must not stop the rotation of retained files.
struct Retention {
  uint64_t keep_seconds = 0;        // longest retention period of any ancestor; 0: no retention
  InodeId retained_by;              // the directory that sets `keep_seconds`
  uint64_t seal_after_seconds = 0;  // the shortest auto-seal period; 0: no auto-seal
};
absl::StatusOr<Retention> RetentionFrom(const KeyValueReader& tables, uint64_t quota);

// Returns the retention clock in milliseconds, or 0 if no file was ever retained or sealed.
absl::StatusOr<uint64_t> RetentionTime(const KeyValueReader& tables);
// Starts the retention clock, unless it is already running.
absl::Status StartRetentionClock(KeyValueTransaction& tables);

// Restarts the file's retention period if its last chunk has grown to `tail_bytes`. Call before
// storing the new size in `file`.
absl::Status RecordGrowth(const KeyValueReader& tables, uint64_t tail_bytes, v1::InodeRecord& file);

// Returns the retention status of a regular file under `retention`.
absl::StatusOr<v1::FileRetention> RetentionStatusOf(const KeyValueReader& tables,
                                                    const v1::InodeRecord& file,
                                                    const Retention& retention);

// Returns true if the file is a temporary file of `appendfs put`, which retention does not protect.
bool IsPartialUpload(const v1::InodeRecord& file, std::string_view name);

// Returns NOT_PERMITTED if retention forbids removing the entry `name` from a directory that
// charges its entries to `quota`. `is_open` means that a client may have the file open. That
// protects an empty file, such as a log that was just rotated.
absl::Status CheckMayRemove(const KeyValueReader& tables, InodeId inode, std::string_view name,
                            uint64_t quota, bool is_open = false);
// Returns NOT_PERMITTED if retention forbids moving the entry from a directory under `from_quota`
// to one under `to_quota`.
absl::Status CheckMayLeave(const KeyValueReader& tables, InodeId inode, std::string_view name,
                           uint64_t from_quota, uint64_t to_quota, bool is_open = false);
// Charges an inode to `quota`, the quota of one of its links (see MoveToQuota). A file can have
// hard links in several directories from before one of them got retention. It then stays charged to
// the one with the longest retention, or another link could be used to escape it. The caller must
// write `record`.
absl::Status ChargeByName(KeyValueTransaction& tables, v1::InodeRecord& record, uint64_t quota);
// Returns NOT_PERMITTED if retention is set on the directory or on one below it. Such a directory
// cannot be removed or renamed, or a client could replace it with one that has no retention.
// Nor can an empty directory with patterns (rule_patterns.h).
absl::Status CheckMayMove(const KeyValueReader& tables, InodeId directory);
// Returns NOT_PERMITTED if the two quotas differ in retention, so that a file cannot have hard
// links under both.
absl::Status CheckMayLink(const KeyValueReader& tables, uint64_t from_quota, uint64_t to_quota);

// Returns NOT_PERMITTED if the file is sealed.
absl::Status CheckMayGrow(const KeyValueReader& tables, const v1::InodeRecord& file);
absl::Status SealedFileError(InodeId file);
// Returns the file's size if the file can never grow again: its record has a seal, and its last
// chunk is at rest. An auto-seal period that has passed is not enough, because the rule can be
// removed.
absl::StatusOr<std::optional<uint64_t>> FinalSize(const KeyValueReader& tables,
                                                  const v1::InodeRecord& file);

// Checks for commands that accept data loss, unless root on the leading master runs them. Return
// NOT_PERMITTED if the chunk belongs to a file under retention or, for the loss of a whole server,
// if any directory has retention.
absl::Status CheckMayLose(const KeyValueReader& tables, ChunkHandle chunk);
absl::Status CheckMayLoseAny(const KeyValueReader& tables);

// Returns the path of one directory that retains files, or nullopt if there is none.
absl::StatusOr<std::optional<std::string>> FindRetainingPath(const KeyValueReader& tables);

}  // namespace appendfs
