#pragma once

#include <vector>

#include "common/ids.h"
#include "common/status.h"
#include "master/state/quotas.h"
#include "master/tables/kv.h"
#include "proto/quota.pb.h"

namespace appendfs {

// Returns the byte limit and the file limit with the least headroom among all quotas that apply to
// a file or to the contents of a directory. Returns NO_ATTRIBUTE if no limit applies.
absl::StatusOr<v1::QuotaInfo> TightestLimits(const KeyValueReader& tables, InodeId inode);
// Returns the limits with the least headroom among `quotas`. The result has no limits if they have
// none.
v1::QuotaInfo TightestLimits(const std::vector<Quota>& quotas);

// Returns true if the file's quotas leave it at most one more chunk.
bool IsNearQuota(const KeyValueReader& tables, InodeId file, uint64_t chunk_bytes);

}  // namespace appendfs
