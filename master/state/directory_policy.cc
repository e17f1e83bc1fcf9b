#include "master/state/directory_policy.h"

#include <algorithm>
#include <optional>
#include <type_traits>
#include <utility>

#include "common/str_cat.h"
#include "master/state/last_restore.h"
#include "master/state/paths.h"
#include "master/state/quotas.h"
#include "master/state/rule_patterns.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

bool IsEmptyPolicy(const v1::QuotaRecord& rules) {
  return rules.only_rules() && rules.keep_seconds() == 0 && rules.seal_after_seconds() == 0 &&
         !rules.has_compression() && !rules.exported() && !rules.host_directory() &&
         !rules.has_expiry() && !rules.has_archive() && !rules.has_rotation() &&
         rules.patterns().empty();
}

template <class Rule>
const Rule* RuleIn(const v1::QuotaRecord& policy) {
  if constexpr (std::is_same_v<Rule, v1::ExpiryRule>)
    return policy.has_expiry() ? &policy.expiry() : nullptr;
  else if constexpr (std::is_same_v<Rule, v1::RotationRule>)
    return policy.has_rotation() ? &policy.rotation() : nullptr;
  else
    return policy.has_archive() ? &policy.archive() : nullptr;
}

void ScheduleCount(KeyValueTransaction& tables, const v1::InodeRecord& directory) {
  if (directory.attributes().sealed_bytes() == 0) return;
  tables.Put(Table::kQuotaWalks,
             layout::QuotaWalkKey(QuotaBelow(directory), InodeId(directory.attributes().inode())),
             "");
}

// Returns true if `quota` is `above` or is nested in it. A deleted quota is nested in nothing.
absl::StatusOr<bool> IsChargedTo(const KeyValueReader& tables, uint64_t quota, uint64_t above) {
  while (quota != 0 && quota != above) {
    APPENDFS_ASSIGN_OR_RETURN(
        const std::optional<v1::QuotaRecord> record,
        GetRecord<v1::QuotaRecord>(tables, Table::kQuotas, layout::QuotaKey(quota)));
    quota = record ? record->parent() : 0;
  }
  return quota != 0;
}

// Returns the lowest quota id, starting at `from`, that still has a directory to count.
absl::StatusOr<std::optional<uint64_t>> NextCounting(const KeyValueReader& tables, uint64_t from) {
  std::optional<uint64_t> quota;
  APPENDFS_RETURN_IF_ERROR(tables.Scan(Table::kQuotaWalks, "", layout::QuotaKey(from),
                                       [&quota](std::string_view key, std::string_view) {
                                         quota = layout::DecodeNumber(key.substr(0, 8));
                                         return false;
                                       }));
  return quota;
}

// Returns the first quota in `some` that is a guest's root and is not in `others`, or null.
const Quota* FindUnsharedGuestRoot(const std::vector<Quota>& some,
                                   const std::vector<Quota>& others) {
  const auto found = std::ranges::find_if(some, [&others](const Quota& one) {
    return one.record.exported() && !one.record.removed() &&
           std::ranges::none_of(others, [&one](const Quota& other) { return other.id == one.id; });
  });
  return found == some.end() ? nullptr : &*found;
}

absl::StatusOr<std::string> PathOfRoot(const KeyValueReader& tables, const Quota& rules) {
  APPENDFS_ASSIGN_OR_RETURN(std::string path,
                            PathOfDirectory(tables, InodeId(rules.record.directory())));
  return path.empty() ? "/" : path;
}

}  // namespace

absl::Status ChangePolicy(KeyValueTransaction& tables, InodeId directory,
                          absl::FunctionRef<void(v1::QuotaRecord&)> change) {
  APPENDFS_ASSIGN_OR_RETURN(v1::InodeRecord inode, GetDirectory(tables, directory));
  uint64_t quota = inode.own_quota();
  v1::QuotaRecord rules;
  if (quota != 0) {
    APPENDFS_ASSIGN_OR_RETURN(std::vector<Quota> all, QuotasFrom(tables, quota));
    rules = std::move(all.front().record);
  } else {
    rules.set_directory(directory.value());
    rules.set_parent(inode.quota());
    rules.set_only_rules(true);
  }
  change(rules);
  const bool ends = IsEmptyPolicy(rules);
  if (quota == 0 && !ends) {
    APPENDFS_ASSIGN_OR_RETURN(quota, TakeNumbers(tables, layout::kNextInodeKey, 1));
    inode.set_own_quota(quota);
    PutInode(tables, inode);
    ScheduleCount(tables, inode);
  }
  if (quota != 0) PutRecord(tables, Table::kQuotas, layout::QuotaKey(quota), rules);
  if (quota != 0 && ends) {
    APPENDFS_RETURN_IF_ERROR(RetireQuota(tables, quota));
    inode.clear_own_quota();
    PutInode(tables, inode);
    ScheduleCount(tables, inode);
  }
  return IsPattern(inode) ? UpdatePatternList(tables, inode) : absl::OkStatus();
}

absl::StatusOr<v1::QuotaRecord> OwnPolicyOf(const KeyValueReader& tables,
                                            const v1::InodeRecord& directory) {
  if (directory.own_quota() == 0) return v1::QuotaRecord();
  APPENDFS_ASSIGN_OR_RETURN(
      std::optional<v1::QuotaRecord> policy,
      GetRecord<v1::QuotaRecord>(tables, Table::kQuotas, layout::QuotaKey(directory.own_quota())));
  if (policy) return *std::move(policy);
  return MakeError(v1::INPUT_OUTPUT,
                   StrCat("the metadata tables are damaged: no quota ", directory.own_quota()));
}

absl::StatusOr<std::vector<v1::QuotaRecord>> PoliciesFor(const KeyValueReader& tables,
                                                         InodeId inode) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetInodeOrTrashed(tables, inode));
  APPENDFS_ASSIGN_OR_RETURN(std::vector<Quota> all, QuotasFrom(tables, QuotaBelow(record)));
  std::vector<v1::QuotaRecord> rules;
  for (Quota& one : all)
    if (!one.record.removed()) rules.push_back(std::move(one.record));
  return rules;
}

absl::Status ForEachPolicy(
    const KeyValueReader& tables,
    absl::FunctionRef<void(uint64_t quota, const v1::QuotaRecord& rules)> visit) {
  bool parsed = true;
  APPENDFS_RETURN_IF_ERROR(
      tables.Scan(Table::kQuotas, "", "", [&](std::string_view key, std::string_view value) {
        v1::QuotaRecord rules;
        parsed = rules.ParseFromArray(value.data(), static_cast<int>(value.size()));
        if (parsed && !rules.removed()) visit(layout::DecodeNumber(key).value_or(0), rules);
        return parsed;
      }));
  return parsed ? absl::OkStatus()
                : MakeError(v1::INPUT_OUTPUT, "a quota in the metadata tables is damaged");
}

template <class Rule>
absl::StatusOr<std::vector<DirectoryRule<Rule>>> AllRules(const KeyValueReader& tables) {
  std::vector<DirectoryRule<Rule>> rules;
  APPENDFS_RETURN_IF_ERROR(ForEachPolicy(tables, [&](uint64_t, const v1::QuotaRecord& policy) {
    if (const Rule* rule = RuleIn<Rule>(policy))
      rules.push_back({InodeId(policy.directory()), *rule});
  }));
  return rules;
}

template <class Rule>
absl::StatusOr<std::optional<Rule>> OwnRule(const KeyValueReader& tables,
                                            const v1::InodeRecord& directory) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::QuotaRecord policy, OwnPolicyOf(tables, directory));
  const Rule* rule = RuleIn<Rule>(policy);
  return rule ? std::optional(*rule) : std::nullopt;
}

template <class Rule>
absl::StatusOr<std::optional<DirectoryRule<Rule>>> NearestRule(const KeyValueReader& tables,
                                                               InodeId directory) {
  APPENDFS_ASSIGN_OR_RETURN(const auto sources, RuleSources(tables, directory));
  for (const v1::InodeRecord& source : sources) {
    APPENDFS_ASSIGN_OR_RETURN(std::optional<Rule> rule, OwnRule<Rule>(tables, source));
    if (rule)
      return std::optional(
          DirectoryRule<Rule>{InodeId(source.attributes().inode()), *std::move(rule)});
  }
  return std::nullopt;
}

template <class Rule>
absl::StatusOr<bool> IsRulePaused(const KeyValueReader& tables, const Rule& rule) {
  if (!HasLimits(rule)) return false;
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t restored_ns, LastRestoreNs(tables));
  return restored_ns != rule.restored_ns();
}

#define APPENDFS_RULE_LOOKUPS(Rule)                                                                \
  template absl::StatusOr<std::vector<DirectoryRule<Rule>>> AllRules<Rule>(const KeyValueReader&); \
  template absl::StatusOr<std::optional<Rule>> OwnRule<Rule>(const KeyValueReader&,                \
                                                             const v1::InodeRecord&);              \
  template absl::StatusOr<std::optional<DirectoryRule<Rule>>> NearestRule<Rule>(                   \
      const KeyValueReader&, InodeId)
APPENDFS_RULE_LOOKUPS(v1::ExpiryRule);
APPENDFS_RULE_LOOKUPS(v1::RotationRule);
APPENDFS_RULE_LOOKUPS(v1::ArchiveRule);
#undef APPENDFS_RULE_LOOKUPS
template absl::StatusOr<bool> IsRulePaused(const KeyValueReader&, const v1::ExpiryRule&);
template absl::StatusOr<bool> IsRulePaused(const KeyValueReader&, const v1::RotationRule&);

absl::StatusOr<bool> IsUnder(const KeyValueReader& tables, InodeId inode, InodeId directory) {
  if (inode == directory) return true;
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<v1::QuotaRecord> rules, PoliciesFor(tables, inode));
  return std::ranges::any_of(
      rules, [directory](const auto& rule) { return rule.directory() == directory.value(); });
}

absl::StatusOr<bool> IsCounting(const KeyValueReader& tables, InodeId directory) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetDirectory(tables, directory));
  if (record.own_quota() == 0) return false;
  if (IsPattern(record)) return IsCounting(tables, InodeId(record.attributes().parent()));
  // Nested quotas may have directories left to count too.
  for (uint64_t from = 0;;) {
    APPENDFS_ASSIGN_OR_RETURN(const std::optional<uint64_t> quota, NextCounting(tables, from));
    if (!quota) return false;
    APPENDFS_ASSIGN_OR_RETURN(const bool under, IsChargedTo(tables, *quota, record.own_quota()));
    if (under) return true;
    from = *quota + 1;
  }
}

absl::StatusOr<bool> IsCountingAny(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<uint64_t> quota, NextCounting(tables, 0));
  return quota.has_value();
}

absl::Status CheckSameGuests(const KeyValueReader& tables, uint64_t from_quota, uint64_t to_quota) {
  if (from_quota == to_quota) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Quota> from, QuotasFrom(tables, from_quota));
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Quota> to, QuotasFrom(tables, to_quota));
  const Quota* root = FindUnsharedGuestRoot(from, to);
  if (!root) root = FindUnsharedGuestRoot(to, from);
  if (!root) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const std::string path, PathOfRoot(tables, *root));
  return WithPath(
      path, MakeError(v1::NOT_PERMITTED,
                      StrCat("'", path,
                             "' is the root directory of a guest, so files cannot be renamed or "
                             "linked into or out of it: copy the file instead")));
}

absl::Status CheckRestoredWithin(const KeyValueReader& tables, std::string_view removed_as,
                                 uint64_t from_quota, uint64_t to_quota) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Quota> from, QuotasFrom(tables, from_quota));
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Quota> to, QuotasFrom(tables, to_quota));
  // Check only the innermost guest directory that the file would enter; the others are its
  // ancestors.
  if (const Quota* entered = FindUnsharedGuestRoot(to, from)) {
    APPENDFS_ASSIGN_OR_RETURN(const std::string path, PathOfRoot(tables, *entered));
    if (!removed_as.starts_with(StrCat(path, "/")))
      return WithPath(
          path, MakeError(v1::NOT_PERMITTED,
                          StrCat("'", path,
                                 "' is the root directory of a guest, and the file was removed "
                                 "outside it: restore it elsewhere with --to, and copy it")));
  }
  const Quota* root = FindUnsharedGuestRoot(from, to);
  if (!root) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const std::string path, PathOfRoot(tables, *root));
  return WithPath(
      path,
      MakeError(v1::NOT_PERMITTED,
                StrCat("'", path,
                       "' is the root directory of a guest, and the file was removed inside it: "
                       "restore it there with --to, and copy it")));
}

}  // namespace appendfs
