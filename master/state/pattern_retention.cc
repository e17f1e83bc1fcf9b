#include "master/state/pattern_retention.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "master/state/directory_policy.h"
#include "master/state/retention.h"
#include "master/state/rule_patterns.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// Returns an empty policy for no id, and for a pattern that has just been deleted.
absl::StatusOr<v1::QuotaRecord> PolicyOfPattern(const KeyValueReader& tables, InodeId pattern) {
  APPENDFS_ASSIGN_OR_RETURN(const auto record, FindInode(tables, pattern));
  return record ? OwnPolicyOf(tables, *record) : v1::QuotaRecord();
}

absl::Status AddPeriods(KeyValueTransaction& tables, InodeId match,
                        const v1::QuotaRecord& pattern) {
  return ChangePolicy(tables, match, [&pattern](v1::QuotaRecord& policy) {
    policy = WithOwnRetention(std::move(policy));
    const uint64_t keep = policy.keep_seconds(), seal = policy.seal_after_seconds();
    if (pattern.keep_seconds() == 0 && (keep != 0 || pattern.seal_after_seconds() == 0)) return;
    policy.set_own_keep_seconds(keep);
    policy.set_own_seal_after_seconds(seal);
    policy.set_keep_seconds(std::max(keep, pattern.keep_seconds()));
    // As in RetentionFrom, a rule that only seals does not apply to retained files.
    const uint64_t own = keep == 0 && pattern.keep_seconds() != 0 ? 0 : seal;
    const uint64_t other = pattern.seal_after_seconds();
    policy.set_seal_after_seconds(own != 0 && other != 0 ? std::min(own, other) : own + other);
  });
}

}  // namespace

v1::QuotaRecord WithOwnRetention(v1::QuotaRecord policy) {
  if (!policy.has_own_keep_seconds()) return policy;
  policy.set_keep_seconds(policy.own_keep_seconds());
  policy.set_seal_after_seconds(policy.own_seal_after_seconds());
  policy.clear_own_keep_seconds();
  policy.clear_own_seal_after_seconds();
  return policy;
}

absl::Status RetainMatches(KeyValueTransaction& tables, const v1::InodeRecord& pattern) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::QuotaRecord rules,
                            PolicyOfPattern(tables, InodeId(pattern.attributes().inode())));
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<InodeId> matches, AllMatches(tables, pattern));
  for (const InodeId match : matches) APPENDFS_RETURN_IF_ERROR(AddPeriods(tables, match, rules));
  return absl::OkStatus();
}

absl::Status RetainByPattern(KeyValueTransaction& tables, const v1::InodeRecord& directory) {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId pattern, PatternOf(tables, directory));
  if (!pattern && directory.own_quota() == 0) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const v1::QuotaRecord rules, PolicyOfPattern(tables, pattern));
  return AddPeriods(tables, InodeId(directory.attributes().inode()), rules);
}

absl::Status RetainByPatterns(KeyValueTransaction& tables, const v1::InodeRecord& directory) {
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t retained_time, RetentionTime(tables));
  if (retained_time == 0) return absl::OkStatus();
  APPENDFS_RETURN_IF_ERROR(RetainByPattern(tables, directory));
  if (directory.attributes().sealed_bytes() == 0) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord top,
                            GetDirectory(tables, InodeId(directory.attributes().parent())));
  APPENDFS_ASSIGN_OR_RETURN(const v1::QuotaRecord policy, OwnPolicyOf(tables, top));
  for (const v1::RulePattern& entry : policy.patterns()) {
    APPENDFS_ASSIGN_OR_RETURN(
        const auto match,
        FindDentry(tables, InodeId(directory.attributes().inode()), entry.name()));
    if (!match || match->type() != v1::DIRECTORY) continue;
    APPENDFS_ASSIGN_OR_RETURN(const v1::QuotaRecord rules,
                              PolicyOfPattern(tables, InodeId(entry.inode())));
    APPENDFS_RETURN_IF_ERROR(AddPeriods(tables, InodeId(match->inode()), rules));
  }
  return absl::OkStatus();
}

}  // namespace appendfs
