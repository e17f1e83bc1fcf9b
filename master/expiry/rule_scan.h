#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "master/expiry/expiry_scan.h"

namespace appendfs {

// Finds the files that are due under one rule, in small steps. With ExpiryRule.each_bytes, each
// directory directly below has an ExpiryScan of its own, so that its size and the number of its
// candidates have no effect on another. Not thread-safe.
class RuleScan {
 public:
  RuleScan(std::shared_ptr<const KeyValueReader> tables, DirectoryExpiry rule,
           ExpiryScan::Options options);

  // These two are as in ExpiryScan.
  absl::StatusOr<bool> Step();
  ExpiryPlan Finish();

  // Returns the most bytes that stay under one size limit. Call after Finish.
  uint64_t most_left() const { return most_left_; }

 private:
  void BeginPart();
  void AddPart(ExpiryPlan part);

  const std::shared_ptr<const KeyValueReader> tables_;
  const DirectoryExpiry rule_;
  const ExpiryScan::Options options_;
  std::optional<ExpiryScan> scan_;  // of the rule's directory, and then of each part in turn
  InodeId part_;                    // unset during the first of these
  std::vector<InodeId> parts_;      // those that have not begun
  ExpiryPlan plan_;
  uint64_t most_left_ = 0;
};

}  // namespace appendfs
