#include "master/state/quota_left.h"

#include <algorithm>
#include <limits>
#include <vector>

#include "common/str_cat.h"
#include "master/state/quotas.h"

namespace appendfs {
namespace {

uint64_t Left(uint64_t max, uint64_t used) {
  return max == 0 ? std::numeric_limits<uint64_t>::max() : max - std::min(max, used);
}

}  // namespace

v1::QuotaInfo TightestLimits(const std::vector<Quota>& quotas) {
  v1::QuotaInfo tightest;
  for (const Quota& one : quotas) {
    const v1::QuotaRecord& quota = one.record;
    if (quota.removed()) continue;
    if (Left(quota.max_bytes(), quota.used_bytes()) <
        Left(tightest.max_bytes(), tightest.used_bytes())) {
      tightest.set_max_bytes(quota.max_bytes());
      tightest.set_used_bytes(quota.used_bytes());
    }
    if (Left(quota.max_files(), quota.used_files()) <
        Left(tightest.max_files(), tightest.used_files())) {
      tightest.set_max_files(quota.max_files());
      tightest.set_used_files(quota.used_files());
    }
  }
  return tightest;
}

absl::StatusOr<v1::QuotaInfo> TightestLimits(const KeyValueReader& tables, InodeId inode) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Quota> all, QuotasOf(tables, inode));
  v1::QuotaInfo tightest = TightestLimits(all);
  if (tightest.max_bytes() == 0 && tightest.max_files() == 0)
    return MakeError(v1::NO_ATTRIBUTE, StrCat("inode ", inode, ": no quota limits it"));
  return tightest;
}

bool IsNearQuota(const KeyValueReader& tables, InodeId file, uint64_t chunk_bytes) {
  const absl::StatusOr<std::vector<Quota>> all = QuotasOf(tables, file);
  if (!all.ok()) return true;  // the next chunk would fail too
  const v1::QuotaInfo tightest = TightestLimits(*all);
  return Left(tightest.max_bytes(), tightest.used_bytes()) <= chunk_bytes;
}

}  // namespace appendfs
