#pragma once

#include <algorithm>
#include <cstdint>

namespace appendfs {

// Returns the size down to which a rule with the limit `above_bytes` removes files, if its
// directory has a quota of `quota_bytes`. Appends stop at the quota, so the files would never
// exceed a limit of the same size. A limit above the quota stays, or lowering a quota would delete
// files.
inline uint64_t SizeLimitUnderQuota(uint64_t above_bytes, uint64_t quota_bytes) {
  return above_bytes > quota_bytes ? above_bytes
                                   : std::min(above_bytes, quota_bytes - quota_bytes / 10);
}

}  // namespace appendfs
