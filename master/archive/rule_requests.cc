#include "master/archive/rule_requests.h"

#include <algorithm>
#include <string>

#include "common/str_cat.h"
#include "master/chunks/cluster/locations.h"
#include "master/state/archive_rules.h"
#include "master/state/paths.h"
#include "master/state/reads.h"
#include "master/tables/records.h"

namespace appendfs {

absl::StatusOr<v1::SetArchiveRuleOp> PlanArchiveRule(const KeyValueReader& tables,
                                                     const v1::SetArchiveRuleRequest& request) {
  APPENDFS_ASSIGN_OR_RETURN(const InodeId inode, ResolvePath(tables, request.path()));
  APPENDFS_RETURN_IF_ERROR(GetDirectory(tables, inode).status());
  APPENDFS_ASSIGN_OR_RETURN(const auto policies, AllArchivePolicies(tables));
  const auto before = std::ranges::find(policies, inode.value(), &v1::QuotaRecord::directory);
  v1::SetArchiveRuleOp op;
  op.set_inode(inode.value());
  if (request.lift()) {
    if (before == policies.end())
      return MakeError(v1::NO_ENTRY, "the directory has no archive rule of its own");
    return op;
  }
  v1::ArchiveRule& rule = *op.mutable_rule();
  if (request.exempt())
    rule.set_exempt(true);
  else if (request.has_cold_after_seconds())
    rule.set_cold_after_seconds(request.cold_after_seconds());
  else
    op.set_keep_cold_after(true);
  return op;
}

absl::StatusOr<v1::ListArchiveRulesResponse> ListArchiveRules(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const auto policies, AllArchivePolicies(tables));
  v1::ListArchiveRulesResponse response;
  for (const v1::QuotaRecord& policy : policies) {
    APPENDFS_ASSIGN_OR_RETURN(const std::string path,
                              PathOfDirectory(tables, InodeId(policy.directory())));
    v1::ListArchiveRulesResponse::Directory& directory = *response.add_directories();
    directory.set_path(path.empty() ? "/" : path);
    *directory.mutable_rule() = policy.archive();
  }
  std::ranges::sort(*response.mutable_directories(), {},
                    &v1::ListArchiveRulesResponse::Directory::path);
  return response;
}

}  // namespace appendfs
