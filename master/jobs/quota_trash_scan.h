#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "common/clock.h"
#include "common/status.h"
#include "master/jobs/policy_feed.h"
#include "master/tables/kv.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// Finds the files in the trash that would stop the logs of a directory with a quota and a size
// limit. The quota counts the trash and the limit does not, so expiry alone would leave the quota
// used up. Owned by Trash; not thread-safe.
class QuotaTrashScan {
 public:
  explicit QuotaTrashScan(PolicyFeed& policies) : policies_(policies) {}

  // Returns the oldest files that bring such quotas back to 95 %. Does a bounded amount of work,
  // and continues in the next call.
  absl::StatusOr<v1::PurgeTrashOp> NextStep(const KeyValueReader& tables, Duration now);

 private:
  absl::StatusOr<std::map<uint64_t, uint64_t>> ExcessByQuota(const KeyValueReader& tables);

  PolicyFeed& policies_;
  std::set<uint64_t> nearly_full_;       // quota ids, according to `policies_`
  std::map<uint64_t, uint64_t> excess_;  // the bytes to free, by quota id
  std::string after_;                    // the key up to which the trash has been scanned
  Duration started_at_{};
  bool is_at_end_ = true;  // the last step was not cut short
};

}  // namespace appendfs
