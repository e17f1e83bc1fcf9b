#pragma once

#include "common/ids.h"
#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/quota.pb.h"

namespace appendfs {

// Quotas and retention of the directories above a guest's `root` apply to the guest, but their
// paths and what other tenants use must not be shown to it.

// Rewrites a refusal for the guest: paths become relative to `root`, and paths and quota figures
// outside it are left out. The reason and the detail stay. A message with a path that is not in
// `error.paths` is replaced as a whole.
void RedactError(const KeyValueReader& tables, InodeId root, v1::Error& error);

// Like TightestLimits, but for a guest. A quota above `root` is shown as the guest's own usage plus
// the free amount.
absl::StatusOr<v1::QuotaInfo> QuotaForGuest(const KeyValueReader& tables, InodeId root,
                                            InodeId inode);

}  // namespace appendfs
