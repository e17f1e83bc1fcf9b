#pragma once

#include <functional>
#include <memory>

#include "common/status.h"
#include "master/expiry/expiry_scan.h"
#include "proto/expiry.pb.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// An operator's change of an expiry rule, and what it would remove now.
struct ExpiryRuleChange {
  v1::SetExpiryOp op;
  v1::SetExpiryResponse response;  // `applied` is true if `op` is to be proposed
};

// Validates the request and scans the directory, which blocks until the scan is complete or
// `is_cancelled` returns true. Errors: see SetExpiry in proto/expiry.proto.
absl::StatusOr<ExpiryRuleChange> PlanExpiryRuleChange(
    const std::shared_ptr<const KeyValueReader>& snapshot, v1::SetExpiryRequest request,
    ExpiryScan::Options options, const std::function<bool()>& is_cancelled);

// Fails if a quota of `max_bytes` would lower the directory's expiry limit so far that files are
// removed. Blocks like PlanExpiryRuleChange. The operation checks this too, but only with the
// quota's usage, which lacks growing chunks and the files that have not been counted yet.
absl::Status CheckQuotaRemovesNothing(const std::shared_ptr<const KeyValueReader>& tables,
                                      InodeId inode, uint64_t max_bytes,
                                      ExpiryScan::Options options,
                                      const std::function<bool()>& is_cancelled);

}  // namespace appendfs
