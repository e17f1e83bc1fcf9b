#pragma once

#include <cstdint>

#include "common/ids.h"
#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// The retention of a pattern (rule_patterns.h). Retention must also reach the files that have lost
// their names, through the quota that they are charged to. So the policy of each match has the
// stricter of its own periods and the pattern's, from the operation that makes it match on.

// Returns the policy with only the periods that were set on its own directory.
v1::QuotaRecord WithOwnRetention(v1::QuotaRecord policy);
// Returns true if the directory retains files, and only because of a pattern.
inline bool IsRetainedByPatternOnly(const v1::QuotaRecord& policy) {
  return policy.keep_seconds() != 0 && WithOwnRetention(policy).keep_seconds() == 0;
}

// Each of these brings the periods of some matches up to date: of all matches of a pattern, of one
// directory, and of a directory that was just created or moved, with its subdirectories.
absl::Status RetainMatches(KeyValueTransaction& tables, const v1::InodeRecord& pattern);
absl::Status RetainByPattern(KeyValueTransaction& tables, const v1::InodeRecord& directory);
absl::Status RetainByPatterns(KeyValueTransaction& tables, const v1::InodeRecord& directory);

}  // namespace appendfs
