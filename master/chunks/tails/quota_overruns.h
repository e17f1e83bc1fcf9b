#pragma once

#include <algorithm>
#include <cstdint>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "common/clock.h"
#include "common/ids.h"

namespace appendfs {

// Remembers the requests for chunks under used-up quotas: which were refused, and which were
// granted because their writes had already returned (docs/design/appending.md#near-a-limit). Owned
// by TailDriver, and by ActivityMonitor for refused creates, so each leader starts empty. Not
// thread-safe.
class QuotaOverruns {
 public:
  // The master cannot verify what a client claims, so it limits each log to four default queues.
  static constexpr uint64_t kMaxOverdraftBytes = 128 << 20;
  // A service that has been refused may not write again for minutes.
  static constexpr Duration kReportRefusalFor = std::chrono::minutes(10);

  // Returns true if the log may have another `bytes` beyond its quota, and counts them then.
  bool TryOverdraw(InodeId log, uint64_t bytes) {
    uint64_t& total = overdrafts_[log];
    if (total >= kMaxOverdraftBytes) return false;
    total += std::min(bytes, kMaxOverdraftBytes);
    return true;
  }
  void OnWithinQuota(InodeId log) { overdrafts_.erase(log); }

  void OnRefused(uint64_t quota, Duration now) {
    if (!refused_at_.insert_or_assign(quota, now).second) return;
    absl::erase_if(refused_at_,
                   [now](const auto& one) { return now - one.second >= kReportRefusalFor; });
  }
  std::vector<uint64_t> RecentlyRefusing(Duration now) const {
    std::vector<uint64_t> quotas;
    for (const auto& [quota, time] : refused_at_)
      if (now - time < kReportRefusalFor) quotas.push_back(quota);
    return quotas;
  }

 private:
  absl::flat_hash_map<InodeId, uint64_t> overdrafts_;   // by log id
  absl::flat_hash_map<uint64_t, Duration> refused_at_;  // by quota id
};

}  // namespace appendfs
