#pragma once

#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// The retention of a pattern (rule_patterns.h). Retention must also reach the files that have lost
// their names, through the quota that they are charged to. So each match gets a copy of the
// pattern's periods, in the operation that makes it match.

// Gives the matches the periods of `after`, which were those of `before`. A match that has other
// periods keeps them as far as they are stricter.
absl::Status CopyRetentionToMatches(KeyValueTransaction& tables, const v1::InodeRecord& pattern,
                                    const v1::QuotaRecord& before, const v1::QuotaRecord& after);

// Does the same for a directory that was just created or moved, and for its subdirectories.
absl::Status RetainByPatterns(KeyValueTransaction& tables, const v1::InodeRecord& directory);

// Returns true if the directory has retention or sealing, and just that of its pattern.
absl::StatusOr<bool> HasRetentionOfPattern(const KeyValueReader& tables,
                                           const v1::InodeRecord& directory);

}  // namespace appendfs
