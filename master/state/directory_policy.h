#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/functional/function_ref.h"
#include "common/ids.h"
#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// Directory policies, which apply to a directory and its whole subtree: quota limits, retention,
// compression, and whether it is the root directory of a guest. All of them are stored in quota
// records (quotas.h), because every inode already points to the nearest such record above it.
//
// Errors: NO_ENTRY for a missing inode, INPUT_OUTPUT for a damaged record, and the errors of the
// tables.

// Changes the policy of `directory`. If it had none, its subtree is brought under the new policy in
// the background, one batch of entries per operation (ApplyCountQuotas). A policy that becomes
// empty is removed.
absl::Status ChangePolicy(KeyValueTransaction& tables, InodeId directory,
                          absl::FunctionRef<void(v1::QuotaRecord&)> change);

// Returns the policy of the directory itself, which is empty if it has none.
absl::StatusOr<v1::QuotaRecord> OwnPolicyOf(const KeyValueReader& tables,
                                            const v1::InodeRecord& directory);

// Returns the policies that apply to an inode, nearest first. For a directory, that includes its
// own. Also works for orphans and for files in the trash.
absl::StatusOr<std::vector<v1::QuotaRecord>> PoliciesFor(const KeyValueReader& tables,
                                                         InodeId inode);

// Visits the policy of every existing directory that has one, in the order of quota ids.
absl::Status ForEachPolicy(
    const KeyValueReader& tables,
    absl::FunctionRef<void(uint64_t quota, const v1::QuotaRecord& rules)> visit);

// Of the rules of one kind, the nearest applies to a file, apart from the limits that an expiry
// rule inherits (expiry_rules.h). `Rule` is v1::ExpiryRule, v1::RotationRule or v1::ArchiveRule.
template <class Rule>
struct DirectoryRule {
  InodeId directory;
  Rule rule;
};
template <class Rule>
absl::StatusOr<std::vector<DirectoryRule<Rule>>> AllRules(const KeyValueReader& tables);
template <class Rule>
absl::StatusOr<std::optional<Rule>> OwnRule(const KeyValueReader& tables,
                                            const v1::InodeRecord& directory);
// Returns the rule of the first of the directory's RuleSources (rule_patterns.h) that has one.
template <class Rule>
absl::StatusOr<std::optional<DirectoryRule<Rule>>> NearestRule(const KeyValueReader& tables,
                                                               InodeId directory);

// Returns true if the rule has a limit of its own.
inline bool HasLimits(const v1::ExpiryRule& rule) {
  return rule.after_seconds() != 0 || rule.above_bytes() != 0 || rule.each_bytes() != 0;
}
inline bool HasLimits(const v1::RotationRule& rule) {
  return rule.every_seconds() != 0 || rule.above_bytes() != 0;
}
// Returns true if the metadata was restored since an expiry or rotation rule was set. The restored
// tables may lack later appends, retention and changes of the rule, so only an operator can resume
// it.
template <class Rule>
absl::StatusOr<bool> IsRulePaused(const KeyValueReader& tables, const Rule& rule);

// Returns true if `directory`, which must have a policy, is `inode` or one of its ancestors.
absl::StatusOr<bool> IsUnder(const KeyValueReader& tables, InodeId inode, InodeId directory);

// Returns true if part of the directory's subtree has not been brought under its policy yet.
absl::StatusOr<bool> IsCounting(const KeyValueReader& tables, InodeId directory);
// Like IsCounting, but for all directories. A subtree that was moved out of a directory also stays
// charged to it until it has been counted.
absl::StatusOr<bool> IsCountingAny(const KeyValueReader& tables);

// Returns NOT_PERMITTED if a rename or a hard link from `from_quota` to `to_quota` would leave or
// enter a guest's directory.
absl::Status CheckSameGuests(const KeyValueReader& tables, uint64_t from_quota, uint64_t to_quota);
// Like CheckSameGuests, for restoring a file from the trash. A file that was removed before its
// directory was given to a guest is not charged to it, so its last path `removed_as` decides.
absl::Status CheckRestoredWithin(const KeyValueReader& tables, std::string_view removed_as,
                                 uint64_t from_quota, uint64_t to_quota);

}  // namespace appendfs
