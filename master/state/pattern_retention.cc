#include "master/state/pattern_retention.h"

#include <algorithm>
#include <utility>

#include "master/state/directory_policy.h"
#include "master/state/retention.h"
#include "master/state/rule_patterns.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

using Periods = std::pair<uint64_t, uint64_t>;  // of retention and of sealing; 0 for none

Periods PeriodsOf(const v1::QuotaRecord& policy) {
  return {policy.keep_seconds(), policy.seal_after_seconds()};
}

absl::StatusOr<Periods> PeriodsOf(const KeyValueReader& tables, InodeId directory) {
  if (!directory) return Periods();
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetDirectory(tables, directory));
  APPENDFS_ASSIGN_OR_RETURN(const v1::QuotaRecord policy, OwnPolicyOf(tables, record));
  return PeriodsOf(policy);
}

absl::Status CopyPeriods(KeyValueTransaction& tables, InodeId match, Periods before,
                         Periods after) {
  if (before == Periods() && after == Periods()) return absl::OkStatus();
  return ChangePolicy(tables, match, [&](v1::QuotaRecord& policy) {
    const auto [keep, seal] = PeriodsOf(policy) == before ? Periods() : PeriodsOf(policy);
    policy.set_keep_seconds(std::max(keep, after.first));
    policy.set_seal_after_seconds(
        seal != 0 && (after.second == 0 || seal < after.second) ? seal : after.second);
  });
}

}  // namespace

absl::Status CopyRetentionToMatches(KeyValueTransaction& tables, const v1::InodeRecord& pattern,
                                    const v1::QuotaRecord& before, const v1::QuotaRecord& after) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<InodeId> matches, AllMatches(tables, pattern));
  for (const InodeId match : matches)
    APPENDFS_RETURN_IF_ERROR(CopyPeriods(tables, match, PeriodsOf(before), PeriodsOf(after)));
  return absl::OkStatus();
}

absl::Status RetainByPatterns(KeyValueTransaction& tables, const v1::InodeRecord& directory) {
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t retained_time, RetentionTime(tables));
  if (retained_time == 0) return absl::OkStatus();
  const auto retain = [&tables](InodeId match, InodeId pattern) -> absl::Status {
    APPENDFS_ASSIGN_OR_RETURN(const Periods periods, PeriodsOf(tables, pattern));
    return match ? CopyPeriods(tables, match, Periods(), periods) : absl::OkStatus();
  };
  const InodeId inode(directory.attributes().inode());
  APPENDFS_ASSIGN_OR_RETURN(const InodeId own, PatternOf(tables, directory));
  APPENDFS_RETURN_IF_ERROR(retain(inode, own));
  if (directory.attributes().sealed_bytes() == 0) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord top,
                            GetDirectory(tables, InodeId(directory.attributes().parent())));
  APPENDFS_ASSIGN_OR_RETURN(const v1::QuotaRecord policy, OwnPolicyOf(tables, top));
  for (const v1::RulePattern& entry : policy.patterns()) {
    APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord pattern,
                              GetDirectory(tables, InodeId(entry.inode())));
    APPENDFS_ASSIGN_OR_RETURN(const InodeId match, MatchIn(tables, pattern, inode));
    APPENDFS_RETURN_IF_ERROR(retain(match, InodeId(entry.inode())));
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> HasRetentionOfPattern(const KeyValueReader& tables,
                                           const v1::InodeRecord& directory) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::QuotaRecord policy, OwnPolicyOf(tables, directory));
  if (PeriodsOf(policy) == Periods()) return false;
  APPENDFS_ASSIGN_OR_RETURN(const InodeId pattern, PatternOf(tables, directory));
  APPENDFS_ASSIGN_OR_RETURN(const Periods periods, PeriodsOf(tables, pattern));
  return periods == PeriodsOf(policy);
}

}  // namespace appendfs
