#pragma once

#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/archive.pb.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// Returns the operation for an operator's request, or the reason why the request is refused.
absl::StatusOr<v1::SetArchiveRuleOp> PlanArchiveRule(const KeyValueReader& tables,
                                                     const v1::SetArchiveRuleRequest& request);

absl::StatusOr<v1::ListArchiveRulesResponse> ListArchiveRules(const KeyValueReader& tables);

}  // namespace appendfs
