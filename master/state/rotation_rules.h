#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/ids.h"
#include "common/status.h"
#include "master/state/directory_policy.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// Queries on logs and on rotation rules (docs/design/rotation.md). The scan and the operation that
// rotates a file both use them, so that they agree on what is possible.

// Returns the file that takes the appends to `log`. That is `log` itself if it was never rotated,
// or if its current file has been deleted.
absl::StatusOr<InodeId> CurrentFileOf(const KeyValueReader& tables, InodeId log);
// Returns the record of that file, or NO_ENTRY if it has been deleted or is in the trash.
absl::StatusOr<v1::InodeRecord> GetCurrentFile(const KeyValueReader& tables, InodeId log);

using DirectoryRotation = DirectoryRule<v1::RotationRule>;
inline constexpr auto& OwnRotationRule = OwnRule<v1::RotationRule>;
inline constexpr auto& NearestRotationRule = NearestRule<v1::RotationRule>;

inline bool HasRotationLimits(const v1::RotationRule& rule) { return HasLimits(rule); }

// Returns true if `name` matches one of the rule's patterns.
bool MatchesRotationRule(const v1::RotationRule& rule, const std::string& name);
// Returns the start of the period that contains `time_ns`. Periods are aligned to midnight UTC on a
// Thursday in 1970, or on a Monday if they are whole weeks. `every_seconds` must not be 0.
uint64_t PeriodStartNs(uint64_t every_seconds, uint64_t time_ns);

// Returns NOT_PERMITTED for a file that is not a log: it is sealed, has several links, or is a copy
// in progress.
absl::Status CheckIsLog(const KeyValueReader& tables, const v1::InodeRecord& file,
                        std::string_view name);

struct RotatedName {
  std::string name;
  uint64_t stamp = 0;  // the time in `name`, in seconds since the epoch
};
// Returns true if a rotation has created the file under this name. Under any other name it may be a
// finished file, such as the backup "app-2026-03-01.log" of Log4j.
bool IsContinuedLog(const v1::InodeRecord& file, InodeId directory, std::string_view name);

// Returns the name that the entry `name` of `directory` would get if it were rotated at `now_ns`.
// Errors: NAME_TOO_LONG, ENTRY_EXISTS, and QUOTA_EXCEEDED if there is no room for a successor.
absl::StatusOr<RotatedName> PlanRotatedName(const KeyValueReader& tables,
                                            const v1::InodeRecord& directory, std::string_view name,
                                            const v1::InodeRecord& file, uint64_t now_ns);

}  // namespace appendfs
