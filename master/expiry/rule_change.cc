#include "master/expiry/rule_change.h"

#include <optional>
#include <string>
#include <utility>

#include "common/protocol.h"
#include "master/expiry/rule_scan.h"
#include "master/state/ops/trash_table.h"
#include "master/state/paths.h"
#include "master/state/reads.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr uint64_t kMaxAfterSeconds = 100ull * 366 * 24 * 3600;
constexpr int kMaxListedFiles = 1000;

absl::StatusOr<v1::ExpiryRule> ChangedRule(const std::optional<v1::ExpiryRule>& before,
                                           const v1::SetExpiryRequest& request) {
  v1::ExpiryRule rule;
  if (request.exempt()) return rule;
  if (before) rule = *before;
  if (request.has_after_seconds()) rule.set_after_seconds(request.after_seconds());
  // A forgotten option must not apply the limit of one host to all of them together.
  if (request.above_bytes() != 0 && rule.each_bytes() != 0)
    return MakeError(v1::INVALID,
                     "the rule limits the size of each directory below it: add --each to change "
                     "that limit, or first end it with --above off");
  if (request.has_above_bytes() || request.has_each_bytes()) {
    rule.set_above_bytes(request.has_each_bytes() ? 0 : request.above_bytes());
    rule.set_each_bytes(request.each_bytes());
  }
  if (rule.after_seconds() > kMaxAfterSeconds)
    return MakeError(v1::INVALID, "the age limit cannot be more than a hundred years");
  if (!HasLimits(rule))
    return MakeError(v1::INVALID,
                     "the rule would have no limit: give --after or --above, remove the rule with "
                     "--lift, or exempt the directory with --never");
  return rule;
}

absl::StatusOr<v1::SetExpiryResponse> DescribePlan(const KeyValueReader& tables,
                                                   const ExpiryPlan& plan) {
  v1::SetExpiryResponse response;
  for (const ExpiryCandidate& due : plan.due) {
    if (response.files_size() == kMaxListedFiles) break;
    APPENDFS_ASSIGN_OR_RETURN(const std::string directory, PathOfDirectory(tables, due.parent));
    v1::DueFile& file = *response.add_files();
    file.set_path(StrCat(directory, "/", due.name));
    file.set_bytes(due.bytes);
    file.set_appended_ns(due.order_ns == UINT64_MAX ? 0 : due.order_ns);
    file.set_by_size(due.by_size);
  }
  response.set_files_by_age(plan.by_age.files);
  response.set_bytes_by_age(plan.by_age.bytes);
  response.set_files_by_size(plan.by_size.files);
  response.set_bytes_by_size(plan.by_size.bytes);
  response.set_more_by_size(plan.more_by_size);
  response.set_open_files(plan.open_and_due);
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t trash_keep, TrashKeepSeconds(tables));
  response.set_trash_keep_seconds(trash_keep);
  return response;
}

absl::StatusOr<ExpiryPlan> RunWholeScan(RuleScan& scan, const std::function<bool()>& is_cancelled) {
  for (bool is_complete = false; !is_complete;) {
    if (is_cancelled()) return MakeError(v1::INTERRUPTED, "the caller cancelled the request");
    APPENDFS_ASSIGN_OR_RETURN(is_complete, scan.Step());
  }
  return scan.Finish();
}

}  // namespace

absl::StatusOr<ExpiryRuleChange> PlanExpiryRuleChange(
    const std::shared_ptr<const KeyValueReader>& tables, const KnownMasters& masters,
    const v1::SetExpiryRequest& request, ExpiryScan::Options options,
    const std::function<bool()>& is_cancelled) {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, ResolvePath(*tables, request.path()));
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord directory, GetDirectory(*tables, inode));
  APPENDFS_ASSIGN_OR_RETURN(const auto before, OwnExpiryRule(*tables, directory));
  APPENDFS_ASSIGN_OR_RETURN(const bool in_use, MayHaveExpiryRules(*tables));
  ExpiryRuleChange change;
  change.op.set_inode(inode.value());
  std::optional<DirectoryExpiry> effective;
  if (request.lift()) {
    if (!before) return MakeError(v1::NO_ENTRY, "the directory has no expiry rule of its own");
    // The files come under the next rule above, which may be stricter.
    options.lifted = inode;
    if (inode != kRootInode) {
      APPENDFS_ASSIGN_OR_RETURN(
          effective, NearestExpiryRule(*tables, InodeId(directory.attributes().parent())));
    }
  } else {
    APPENDFS_ASSIGN_OR_RETURN(*change.op.mutable_rule(), ChangedRule(before, request));
    if (!in_use && !request.dry_run())
      APPENDFS_RETURN_IF_ERROR(CheckAllSupport(masters, kProtocolWithExpiry, "expiry"));
    if (request.each_bytes() != 0 && !request.dry_run())
      APPENDFS_RETURN_IF_ERROR(CheckAllSupport(masters, kProtocolWithHostRules, "--each"));
    effective = DirectoryExpiry{inode, change.op.rule()};
  }
  RuleScan scan(tables, effective.value_or(DirectoryExpiry()), std::move(options));
  APPENDFS_ASSIGN_OR_RETURN(const ExpiryPlan plan, RunWholeScan(scan, is_cancelled));
  APPENDFS_ASSIGN_OR_RETURN(change.response, DescribePlan(*tables, plan));
  change.response.set_each_bytes(change.op.rule().each_bytes());
  if (effective) {
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t limit, EffectiveSizeLimit(*tables, *effective));
    if (limit != effective->rule.above_bytes()) change.response.set_lowered_above_bytes(limit);
  }
  const bool removes = !change.response.files().empty() || change.response.open_files() != 0;
  change.response.set_applied(!request.dry_run() && (request.confirmed() || !removes));
  return change;
}

absl::Status CheckQuotaRemovesNothing(const std::shared_ptr<const KeyValueReader>& tables,
                                      InodeId inode, uint64_t max_bytes,
                                      ExpiryScan::Options options,
                                      const std::function<bool()>& is_cancelled) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord directory, GetDirectory(*tables, inode));
  APPENDFS_ASSIGN_OR_RETURN(auto rule, OwnExpiryRule(*tables, directory));
  if (!rule) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t before, EffectiveSizeLimit(*tables, {inode, *rule}));
  const uint64_t limit = SizeLimitUnderQuota(rule->above_bytes(), max_bytes);
  if (limit >= before) return absl::OkStatus();
  rule->set_above_bytes(limit);
  RuleScan scan(tables, {inode, *rule}, std::move(options));
  APPENDFS_ASSIGN_OR_RETURN(const ExpiryPlan plan, RunWholeScan(scan, is_cancelled));
  return CheckFitsLoweredLimit(plan.left.bytes + plan.by_size.bytes, limit);
}

}  // namespace appendfs
