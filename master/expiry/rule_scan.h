#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "master/expiry/expiry_scan.h"

namespace appendfs {

// Returns the largest share such that directories of these sizes fit into `limit` together, if none
// keeps more than the share. Returns UINT64_MAX if they fit as they are.
uint64_t FairShare(std::vector<uint64_t> sizes, uint64_t limit);

// Finds the files that are due under one rule, in small steps. With ExpiryRule.each_bytes, each
// directory directly below has an ExpiryScan of its own, so that its size and the number of its
// candidates have no effect on another. So has each host's directory under a total limit. If those
// exceed the limit together, they are scanned again with their FairShare. Not thread-safe.
class RuleScan {
 public:
  RuleScan(std::shared_ptr<const KeyValueReader> tables, DirectoryExpiry rule,
           ExpiryScan::Options options);

  // These two are as in ExpiryScan.
  absl::StatusOr<bool> Step();
  ExpiryPlan Finish();
  // Runs all steps and finishes, unless `is_cancelled` returns true before.
  absl::StatusOr<ExpiryPlan> Run(const std::function<bool()>& is_cancelled);

  // Returns the most bytes that stay under one size limit. Call after Finish.
  uint64_t most_left() const { return most_left_; }

 private:
  void BeginPart();
  void AddPart(ExpiryPlan part);
  // Finds the shares, and the directories near the limit. Returns true if a tree exceeds its share.
  bool EndFirstRound();
  uint64_t LimitOf(InodeId tree) const;

  const std::shared_ptr<const KeyValueReader> tables_;
  const DirectoryExpiry rule_;
  const ExpiryScan::Options options_;
  std::optional<ExpiryScan> scan_;  // of the rule's directory, and then of each part in turn
  ExpiryPart part_;
  std::vector<ExpiryPart> parts_;  // those that have not begun
  bool has_begun_ = false, is_second_round_ = false;
  uint64_t quota_ = 0;
  // What each tree may keep: of removable files, and of those and its open logs together.
  uint64_t share_ = 0, quota_share_ = UINT64_MAX;
  absl::flat_hash_map<InodeId, uint64_t> open_log_bytes_;  // by tree
  std::vector<ExpiryPlan::FullDirectory> full_;  // in the first round, all trees with a size limit
  ExpiryPlan plan_;
  uint64_t most_left_ = 0;
};

}  // namespace appendfs
