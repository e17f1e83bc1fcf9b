#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "common/ids.h"
#include "common/status.h"
#include "master/state/directory_policy.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// Queries on expiry rules and on the files that they apply to (docs/design/expiry.md). The scan and
// the operation that removes files both use them, so that they agree on what is due.

using DirectoryExpiry = DirectoryRule<v1::ExpiryRule>;
inline constexpr auto& OwnExpiryRule = OwnRule<v1::ExpiryRule>;
inline constexpr auto& NearestExpiryRule = NearestRule<v1::ExpiryRule>;

// Returns false if no directory has a rule, with a single lookup.
absl::StatusOr<bool> MayHaveExpiryRules(const KeyValueReader& tables);

// Returns the size down to which a rule with the limit `above_bytes` removes files, if its
// directory has a quota of `quota_bytes`. Appends stop at the quota, so the files would never
// exceed a limit of the same size. A limit above the quota stays, or lowering a quota would delete
// files.
inline uint64_t SizeLimitUnderQuota(uint64_t above_bytes, uint64_t quota_bytes) {
  return above_bytes > quota_bytes ? above_bytes
                                   : std::min(above_bytes, quota_bytes - quota_bytes / 10);
}
absl::StatusOr<uint64_t> EffectiveSizeLimit(const KeyValueReader& tables,
                                            const DirectoryExpiry& rule);

// Records the time if the file's last chunk has grown to `tail_bytes`. Call before storing the new
// size in `file`.
absl::Status RecordGrowthTime(const KeyValueReader& tables, uint64_t tail_bytes, uint64_t now_ns,
                              v1::InodeRecord& file);

// Returns true if the file is older than the rule allows when the rule's clock shows `time_ns`.
bool IsDueByAge(const v1::InodeRecord& file, const v1::ExpiryRule& rule, uint64_t time_ns);
// The same for a file whose age counts from `since_ns`.
bool IsAgeExceeded(uint64_t since_ns, const v1::ExpiryRule& rule, uint64_t time_ns);
// Returns the time by which a size limit orders files.
uint64_t ExpiryOrderNs(const v1::InodeRecord& file);

// Returns the file's last chunk unless it is at rest. Such a file grows without the master.
absl::StatusOr<std::optional<v1::Chunk>> GrowingTail(const KeyValueReader& tables,
                                                     const v1::InodeRecord& file);
// Returns true if retention protects the entry `name` of `directory`, or another link of its file.
absl::StatusOr<bool> IsRetainedEntry(const KeyValueReader& tables, const v1::InodeRecord& directory,
                                     std::string_view name, const v1::InodeRecord& file);

}  // namespace appendfs
