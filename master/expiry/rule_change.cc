#include "master/expiry/rule_change.h"

#include <map>
#include <optional>
#include <ranges>
#include <string>
#include <utility>
#include <vector>

#include "master/expiry/rule_scan.h"
#include "master/state/ops/trash_table.h"
#include "master/state/paths.h"
#include "master/state/reads.h"
#include "master/state/rule_patterns.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr uint64_t kMaxAfterSeconds = 100ull * 366 * 24 * 3600;
constexpr int kMaxListedFiles = 1000;

absl::StatusOr<v1::ExpiryRule> ChangedRule(const std::optional<v1::ExpiryRule>& before,
                                           const v1::SetExpiryRequest& request) {
  v1::ExpiryRule rule;
  if (request.exempt()) return rule;
  rule.set_inherits_age(true);
  rule.set_inherits_size(true);
  if (before) rule = *before;
  if (request.has_after_seconds()) {
    rule.set_after_seconds(request.after_seconds());
    rule.clear_inherits_age();
  }
  // A forgotten option must not apply the limit of one host to all of them together.
  if (request.above_bytes() != 0 && rule.each_bytes() != 0)
    return MakeError(v1::INVALID,
                     "the rule limits the size of each directory below it: add --each to change "
                     "that limit, or first end it with --above off");
  if (request.has_above_bytes() || request.has_each_bytes()) {
    rule.set_above_bytes(request.has_each_bytes() ? 0 : request.above_bytes());
    rule.set_each_bytes(request.each_bytes());
    rule.clear_inherits_size();
  }
  if (rule.after_seconds() > kMaxAfterSeconds)
    return MakeError(v1::INVALID, "the age limit cannot be more than a hundred years");
  return rule;
}

// Returns the rules above the directory whose limits reach it if it has the rule `own`.
absl::StatusOr<std::vector<DirectoryExpiry>> InheritedRules(const KeyValueReader& tables,
                                                            const v1::InodeRecord& directory,
                                                            const v1::SetExpiryOp& own) {
  const InodeId inode(directory.attributes().inode());
  std::vector<InodeId> trees;
  // The hosts may have rules of their own.
  if (IsPattern(directory)) {
    APPENDFS_ASSIGN_OR_RETURN(trees, AllMatches(tables, directory));
  }
  trees.push_back(inode);
  std::map<InodeId, DirectoryExpiry> rules;
  for (const ExpiryLimit limit : {ExpiryLimit::kAge, ExpiryLimit::kSize}) {
    if (own.has_rule() && !InheritsLimit(own.rule(), limit)) continue;
    for (const InodeId tree : trees) {
      APPENDFS_ASSIGN_OR_RETURN(const auto found,
                                FindLimit(tables, tree, limit, /*ignored=*/inode));
      if (found) rules.emplace(found->rule.directory, found->rule);
    }
  }
  return rules | std::views::values | std::ranges::to<std::vector>();
}

absl::Status AddPlan(const KeyValueReader& tables, const ExpiryPlan& plan,
                     v1::SetExpiryResponse& response) {
  for (const ExpiryCandidate& due : plan.due) {
    if (response.files_size() == kMaxListedFiles) break;
    APPENDFS_ASSIGN_OR_RETURN(const std::string directory, PathOfDirectory(tables, due.parent));
    v1::DueFile& file = *response.add_files();
    file.set_path(StrCat(directory, "/", due.name));
    file.set_bytes(due.bytes);
    file.set_appended_ns(due.order_ns == UINT64_MAX ? 0 : due.order_ns);
    file.set_by_size(due.by_size);
  }
  response.set_files_by_age(response.files_by_age() + plan.by_age.files);
  response.set_bytes_by_age(response.bytes_by_age() + plan.by_age.bytes);
  response.set_files_by_size(response.files_by_size() + plan.by_size.files);
  response.set_bytes_by_size(response.bytes_by_size() + plan.by_size.bytes);
  response.set_more_by_size(response.more_by_size() || plan.more_by_size);
  response.set_open_files(response.open_files() + plan.open_and_due);
  return absl::OkStatus();
}

// A preview that lacks a file would let the operator delete it unawares.
absl::Status CheckPreviewIsComplete(const ExpiryPlan& plan) {
  if (!plan.has_unknown_lengths) return absl::OkStatus();
  return MakeError(v1::INPUT_OUTPUT,
                   "cannot tell which files the size limit would delete, because the chunkservers "
                   "of some growing files do not respond: bring them back, and try again");
}

}  // namespace

absl::StatusOr<ExpiryRuleChange> PlanExpiryRuleChange(
    const std::shared_ptr<const KeyValueReader>& snapshot, v1::SetExpiryRequest request,
    ExpiryScan::Options options, const std::function<bool()>& is_cancelled) {
  APPENDFS_ASSIGN_OR_RETURN(const RuleTarget target, ResolveRuleTarget(*snapshot, request.path()));
  const std::shared_ptr<const KeyValueReader>& tables = target.tables;
  const InodeId inode = target.owner;
  // Each match of a pattern has the size limit to itself.
  if (!target.pattern.empty() && request.above_bytes() != 0) {
    request.set_each_bytes(request.above_bytes());
    request.clear_above_bytes();
  }
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord directory, GetDirectory(*tables, inode));
  APPENDFS_ASSIGN_OR_RETURN(const auto before, OwnExpiryRule(*tables, directory));
  ExpiryRuleChange change;
  change.op.set_inode(target.inode.value());
  change.op.set_pattern(target.pattern);
  if (request.lift()) {
    if (!before) return MakeError(v1::NO_ENTRY, "the directory has no expiry rule of its own");
    options.lifted = inode;
  } else {
    APPENDFS_ASSIGN_OR_RETURN(*change.op.mutable_rule(), ChangedRule(before, request));
  }
  // Without its rule, the directory comes under those above, which may be stricter.
  std::vector<DirectoryExpiry> rules;
  if (!HasLimits(change.op.rule())) {
    APPENDFS_ASSIGN_OR_RETURN(rules, InheritedRules(*tables, directory, change.op));
  }
  if (!request.lift()) {
    if (!request.exempt() && !HasLimits(change.op.rule()) && rules.empty())
      return MakeError(v1::INVALID,
                       "the rule would have no limit: give --after or --above, remove the rule "
                       "with --lift, or exempt the directory with --never");
    rules = {{inode, change.op.rule()}};
  }
  options.is_preview = true;
  for (const DirectoryExpiry& rule : rules) {
    APPENDFS_ASSIGN_OR_RETURN(const ExpiryPlan plan,
                              RuleScan(tables, rule, options).Run(is_cancelled));
    if (request.dry_run() || !request.confirmed())
      APPENDFS_RETURN_IF_ERROR(CheckPreviewIsComplete(plan));
    APPENDFS_RETURN_IF_ERROR(AddPlan(*tables, plan, change.response));
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t limit, EffectiveSizeLimit(*tables, rule));
    if (limit != rule.rule.above_bytes()) change.response.set_lowered_above_bytes(limit);
  }
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t trash_keep, TrashKeepSeconds(*tables));
  change.response.set_trash_keep_seconds(trash_keep);
  change.response.set_each_bytes(change.op.rule().each_bytes());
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
  options.is_preview = true;
  RuleScan scan(tables, {inode, *rule}, std::move(options));
  APPENDFS_ASSIGN_OR_RETURN(const ExpiryPlan plan, scan.Run(is_cancelled));
  APPENDFS_RETURN_IF_ERROR(CheckPreviewIsComplete(plan));
  return CheckFitsLoweredLimit(plan.left.bytes + plan.by_size.bytes, limit);
}

}  // namespace appendfs
