#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "common/ids.h"
#include "master/state/quotas.h"

namespace appendfs {

// Counts the room that open chunks have under each byte quota. Writers fill that room without
// asking the master, and the quota is charged only afterwards, so it must not be granted twice. A
// file has one grant at most. Owned by TailDriver, which fills it again in each new leader. Not
// thread-safe.
class QuotaGrants {
 public:
  // Returns the bytes of the file's `quotas` that are neither used nor granted to other files.
  uint64_t Available(InodeId file, std::span<const Quota> quotas) const {
    const auto own = grants_.find(file);
    uint64_t available = UINT64_MAX;
    for (const Quota& quota : quotas) {
      if (!LimitsBytes(quota)) continue;
      uint64_t taken = quota.record.used_bytes();
      if (const auto total = totals_.find(quota.id); total != totals_.end()) taken += total->second;
      if (own != grants_.end() && std::ranges::count(own->second.quotas, quota.id) > 0)
        taken -= own->second.bytes;
      const uint64_t max = quota.record.max_bytes();
      available = std::min(available, max - std::min(max, taken));
    }
    return available;
  }

  // Replaces the file's grant.
  void Set(InodeId file, std::span<const Quota> quotas, uint64_t bytes) {
    Release(file);
    if (bytes == 0) return;
    for (const Quota& quota : quotas) {
      if (!LimitsBytes(quota)) continue;
      Grant& grant = grants_[file];
      grant.bytes = bytes;
      grant.quotas.push_back(quota.id);
      totals_[quota.id] += bytes;
    }
  }

  void Release(InodeId file) {
    const auto grant = grants_.extract(file);
    if (!grant) return;
    for (const uint64_t quota : grant.mapped().quotas)
      if ((totals_[quota] -= grant.mapped().bytes) == 0) totals_.erase(quota);
  }

  // Looks at the next `count` grants in turn, and releases those that are not `in_use`.
  void ReleaseUnused(size_t count, absl::FunctionRef<bool(InodeId)> in_use) {
    for (; count > 0; --count) {
      const auto next = grants_.upper_bound(cursor_);
      cursor_ = next == grants_.end() ? InodeId() : next->first;
      if (!cursor_) return;
      if (!in_use(cursor_)) Release(cursor_);
    }
  }

 private:
  struct Grant {
    uint64_t bytes = 0;
    std::vector<uint64_t> quotas;
  };
  static bool LimitsBytes(const Quota& quota) {
    return !quota.record.removed() && quota.record.max_bytes() != 0;
  }

  absl::btree_map<InodeId, Grant> grants_;
  absl::flat_hash_map<uint64_t, uint64_t> totals_;  // granted bytes, by quota id
  InodeId cursor_;                                  // the last grant that ReleaseUnused has seen
};

}  // namespace appendfs
