#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "common/expiry_limit.h"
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

enum class ExpiryLimit { kAge, kSize };

// Returns the rule's own limit, in seconds or bytes, or 0 if it has none.
inline uint64_t OwnLimit(const v1::ExpiryRule& rule, ExpiryLimit limit) {
  return limit == ExpiryLimit::kAge ? rule.after_seconds()
                                    : std::max(rule.above_bytes(), rule.each_bytes());
}
inline bool InheritsLimit(const v1::ExpiryRule& rule, ExpiryLimit limit) {
  return OwnLimit(rule, limit) == 0 &&
         (limit == ExpiryLimit::kAge ? rule.inherits_age() : rule.inherits_size());
}
// Returns true if no limit of any rule applies below the rule's directory.
inline bool IsExemption(const v1::ExpiryRule& rule) {
  return !HasLimits(rule) && !rule.inherits_age() && !rule.inherits_size();
}
// Returns the size above which a file that is being written is rotated, so that the rule's size
// limit can remove its older lines.
inline uint64_t MaxOpenFileBytes(const v1::ExpiryRule& rule) {
  return std::clamp<uint64_t>(OwnLimit(rule, ExpiryLimit::kSize) / 10, 1, 1 << 30);
}

// The limit that applies to the files of a directory.
struct AppliedLimit {
  DirectoryExpiry rule;  // the rule that has it
  // For a size limit, the top of the tree whose files displace each other: a directory with
  // ExpiryRule.each_bytes to itself, a host's directory, or else the rule's.
  InodeId tree;
  uint64_t arrived_ns = 0;  // the latest arrival of a directory between the files and the rule
};
// The rule of the directory or pattern `ignored` does not count.
absl::StatusOr<std::optional<AppliedLimit>> FindLimit(const KeyValueReader& tables,
                                                      InodeId directory, ExpiryLimit limit,
                                                      InodeId ignored = {});

// Returns the byte quota of the directory itself, or 0 if it has none.
absl::StatusOr<uint64_t> OwnByteQuota(const KeyValueReader& tables, InodeId directory);
// Returns SizeLimitUnderQuota for the rule and its own directory's quota.
absl::StatusOr<uint64_t> EffectiveSizeLimit(const KeyValueReader& tables,
                                            const DirectoryExpiry& rule);
// Refuses a new quota that lowers the size limit to `limit`, if the directory has more `bytes`.
absl::Status CheckFitsLoweredLimit(uint64_t bytes, uint64_t limit);

// Records the time if the file's last chunk has grown to `tail_bytes`. Call before storing the new
// size in `file`.
absl::Status RecordGrowthTime(const KeyValueReader& tables, uint64_t tail_bytes, uint64_t now_ns,
                              v1::InodeRecord& file);

// Records that the inode has come into a directory whose entries are charged to `quota`, so that an
// age limit waits its full time.
absl::Status RecordArrival(const KeyValueReader& tables, uint64_t quota, uint64_t now_ns,
                           v1::InodeRecord& inode);

// Returns true if the file is older than the rule allows when the rule's clock shows `time_ns`, and
// has been in its directory for as long.
bool IsDueByAge(const v1::InodeRecord& file, const v1::ExpiryRule& rule, uint64_t time_ns);
// The same for a file whose age counts from `since_ns`.
bool IsAgeExceeded(uint64_t since_ns, const v1::ExpiryRule& rule, uint64_t time_ns);
// Returns the time from which the file's age counts, and by which a size limit orders files: that
// of its last append, or the earlier mtime that a copy was given after it.
uint64_t LastWrittenNs(const v1::InodeRecord& file);

// Returns the file's last chunk unless it is at rest. Such a file grows without the master.
absl::StatusOr<std::optional<v1::Chunk>> GrowingTail(const KeyValueReader& tables,
                                                     const v1::InodeRecord& file);
// Returns true if retention protects the entry `name` of `directory`, or another link of its file.
absl::StatusOr<bool> IsRetainedEntry(const KeyValueReader& tables, const v1::InodeRecord& directory,
                                     std::string_view name, const v1::InodeRecord& file);

}  // namespace appendfs
