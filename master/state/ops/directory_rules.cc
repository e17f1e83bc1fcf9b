#include "master/state/ops/directory_rules.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_join.h"
#include "common/escape.h"
#include "common/utf8.h"
#include "master/state/archive_rules.h"
#include "master/state/directory_policy.h"
#include "master/state/expiry_rules.h"
#include "master/state/paths.h"
#include "master/state/pattern_retention.h"
#include "master/state/quotas.h"
#include "master/state/rotation_rules.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

std::string ListRules(const v1::QuotaRecord& rules) {
  std::vector<std::string> names;
  if (rules.has_archive())
    names.emplace_back(rules.archive().exempt() ? "archive exemption" : "archive rule");
  if (rules.has_expiry())
    names.emplace_back(IsExemption(rules.expiry()) ? "expiry exemption" : "expiry rule");
  if (rules.has_rotation())
    names.emplace_back(HasLimits(rules.rotation()) ? "rotation rule" : "rotation exemption");
  if (!rules.only_rules()) names.emplace_back("quota");
  if (rules.seal_after_seconds() != 0) names.emplace_back("sealing rule");
  if (rules.has_compression()) names.emplace_back("compression setting");
  return absl::StrJoin(names, ", ");
}

// Returns true if `now` can remove a file earlier than `before` did.
bool IsStricter(const v1::ExpiryRule& now, const v1::ExpiryRule& before) {
  const auto is_lower = [](uint64_t limit, uint64_t old) {
    return limit != 0 && (old == 0 || limit < old);
  };
  return is_lower(now.after_seconds(), before.after_seconds()) ||
         is_lower(now.above_bytes(), before.above_bytes()) ||
         is_lower(now.each_bytes(), std::max(before.each_bytes(), before.above_bytes()));
}

}  // namespace

absl::Status NoteRemovedRules(Operation& operation, const v1::InodeRecord& directory,
                              InodeId parent, std::string_view name) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Quota> own,
                            QuotasFrom(operation.tables, directory.own_quota()));
  if (own.empty() || (!own.front().record.has_archive() && !own.front().record.has_expiry() &&
                      !own.front().record.has_rotation()))
    return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const std::string path, PathOfDirectory(operation.tables, parent));
  operation.result.set_removed_rules(StrCat("the directory ",
                                            ToValidUtf8(EscapeControls(StrCat(path, "/", name))),
                                            " was removed with its ", ListRules(own.front().record),
                                            "; a new directory of that name has no rules"));
  return absl::OkStatus();
}

absl::StatusOr<std::string> RestoreRules(Operation& operation, const v1::InodeRecord& file,
                                         InodeId original, InodeId directory) {
  KeyValueTransaction& tables = operation.tables;
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Quota> quotas, QuotasFrom(tables, file.quota()));
  // A policy that was lifted is retired too, but it is empty.
  const auto retired = std::ranges::find_if(quotas, [original](const Quota& quota) {
    return quota.record.removed() && InodeId(quota.record.directory()) == original &&
           !ListRules(quota.record).empty();
  });
  if (retired == quotas.end()) return "";
  v1::QuotaRecord rules = WithOwnRetention(retired->record);
  APPENDFS_ASSIGN_OR_RETURN(const v1::ArchiveRecord archive, GetArchiveRecord(tables));
  if (archive.marks().empty()) rules.clear_archive();  // after `appendfs archive forget`
  if (rules.has_expiry()) {
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t id, TakeNumbers(tables, layout::kNextInodeKey, 1));
    rules.mutable_expiry()->set_id(id);
    rules.mutable_expiry()->set_time_ns(operation.now_ns());
    tables.Put(Table::kMeta, layout::kExpiryKey, "");
  }
  if (rules.has_rotation()) {
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t id, TakeNumbers(tables, layout::kNextInodeKey, 1));
    rules.mutable_rotation()->set_id(id);
  }
  if (rules.has_archive()) PutNumber(tables, layout::kArchiveDataKey, operation.now_ns());
  APPENDFS_RETURN_IF_ERROR(ChangePolicy(tables, directory, [&rules](v1::QuotaRecord& policy) {
    policy.set_only_rules(rules.only_rules());
    policy.set_max_bytes(rules.max_bytes());
    policy.set_max_files(rules.max_files());
    policy = WithOwnRetention(std::move(policy));
    policy.set_seal_after_seconds(rules.seal_after_seconds());
    if (rules.has_compression()) policy.set_compression(rules.compression());
    if (rules.has_expiry()) *policy.mutable_expiry() = rules.expiry();
    if (rules.has_rotation()) *policy.mutable_rotation() = rules.rotation();
    if (rules.has_archive()) *policy.mutable_archive() = rules.archive();
  }));
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetDirectory(tables, directory));
  APPENDFS_RETURN_IF_ERROR(RetainByPattern(tables, record));
  return ListRules(rules);
}

absl::StatusOr<std::string> DescribeLostProtection(const KeyValueReader& tables, uint64_t before,
                                                   InodeId directory) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Quota> quotas, QuotasFrom(tables, before));
  std::vector<std::string> losses;
  const auto archive =
      std::ranges::find_if(quotas, [](const Quota& one) { return one.record.has_archive(); });
  APPENDFS_ASSIGN_OR_RETURN(const auto nearest, NearestRule<v1::ArchiveRule>(tables, directory));
  const bool is_archived = nearest && !nearest->rule.exempt();
  if (archive != quotas.end() && !archive->record.archive().exempt() && !is_archived)
    losses.emplace_back("are no longer under an archive rule");
  const auto expiry =
      std::ranges::find_if(quotas, [](const Quota& one) { return one.record.has_expiry(); });
  APPENDFS_ASSIGN_OR_RETURN(const auto now, NearestExpiryRule(tables, directory));
  if (now &&
      IsStricter(now->rule, expiry == quotas.end() ? v1::ExpiryRule() : expiry->record.expiry())) {
    APPENDFS_ASSIGN_OR_RETURN(const std::string path, PathOfDirectory(tables, now->directory));
    losses.push_back(StrCat("are now under the stricter expiry rule of ",
                            path.empty() ? "/" : EscapeControls(path)));
  }
  return absl::StrJoin(losses, ", and ");
}

}  // namespace appendfs
