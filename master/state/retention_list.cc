#include "master/state/retention_list.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "master/state/directory_policy.h"
#include "master/state/paths.h"
#include "master/state/pattern_retention.h"
#include "master/state/quotas.h"
#include "master/state/reads.h"
#include "master/state/retention.h"
#include "master/state/rule_patterns.h"
#include "master/tables/records.h"

namespace appendfs {
absl::StatusOr<v1::GetRetentionResponse> ListRetention(const KeyValueReader& snapshot,
                                                       std::string_view path) {
  APPENDFS_ASSIGN_OR_RETURN(const RuleTarget target,
                            ResolveRuleTarget(snapshot, path.empty() ? "/" : path));
  const KeyValueReader& tables = *target.tables;
  v1::GetRetentionResponse response;
  std::vector<v1::QuotaRecord> rules;
  if (path.empty()) {
    APPENDFS_RETURN_IF_ERROR(ForEachPolicy(
        tables, [&](uint64_t, const v1::QuotaRecord& rule) { rules.push_back(rule); }));
  } else {
    const InodeId inode = target.inode;
    APPENDFS_ASSIGN_OR_RETURN(const auto policies, PoliciesFor(tables, inode));
    if (target.owner != inode) {
      APPENDFS_ASSIGN_OR_RETURN(rules, PoliciesFor(tables, target.owner));
    }
    for (const v1::QuotaRecord& policy : policies) {
      rules.push_back(policy);
      if (!policy.has_own_keep_seconds()) continue;
      APPENDFS_ASSIGN_OR_RETURN(const auto match,
                                GetDirectory(tables, InodeId(policy.directory())));
      APPENDFS_ASSIGN_OR_RETURN(const InodeId pattern, PatternOf(tables, match));
      if (!pattern) {  // its host was moved away, and it keeps the sealing period
        rules.back().clear_own_keep_seconds();
        continue;
      }
      APPENDFS_ASSIGN_OR_RETURN(const auto of_pattern, PoliciesFor(tables, pattern));
      rules.push_back(of_pattern.front());
    }
    APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::InodeRecord> record,
                              FindInode(tables, inode));
    if (record && record->attributes().type() == v1::REGULAR) {
      APPENDFS_ASSIGN_OR_RETURN(const Retention retention, RetentionFrom(tables, record->quota()));
      APPENDFS_ASSIGN_OR_RETURN(*response.mutable_file(),
                                RetentionStatusOf(tables, *record, retention));
    }
  }
  // A rule that only seals files does not apply to a path under retention (see Retention).
  const bool is_retained = !path.empty() && std::ranges::any_of(rules, [](const auto& rule) {
    return rule.keep_seconds() != 0;
  });
  for (const v1::QuotaRecord& policy : rules) {
    const v1::QuotaRecord one = WithOwnRetention(policy);
    if (one.keep_seconds() == 0 && (is_retained || one.seal_after_seconds() == 0)) continue;
    const InodeId directory(one.directory());
    v1::RetentionInfo& info = *response.add_directories();
    APPENDFS_ASSIGN_OR_RETURN(const std::string name, PathOfDirectory(tables, directory));
    info.set_path(name.empty() ? "/" : name);
    info.set_keep_seconds(one.keep_seconds());
    info.set_seal_after_seconds(one.seal_after_seconds());
    APPENDFS_ASSIGN_OR_RETURN(const bool counting, IsCounting(tables, directory));
    info.set_counting(counting);
  }
  if (path.empty())
    std::sort(response.mutable_directories()->begin(), response.mutable_directories()->end(),
              [](const auto& a, const auto& b) { return a.path() < b.path(); });
  return response;
}

}  // namespace appendfs
