#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "master/chunks/tail_lengths.h"
#include "master/state/rotation_rules.h"
#include "master/state/rule_walk.h"

namespace appendfs {

// The logs that are due, but cannot be rotated.
struct BlockedLogs {
  uint64_t count = 0;
  v1::RotateOp first;  // one of them
  absl::Status why;    // the obstacle for `first`

  void Add(const v1::RotateOp& log, const absl::Status& obstacle) {
    if (count++ != 0) return;
    first = log;
    why = obstacle;
  }
};

// The result of a scan.
struct RotationPlan {
  uint64_t logs = 0;  // the files that match the rule
  std::vector<v1::RotateOp> due;
  BlockedLogs blocked;
  // The sizes of the files that may be due if they grow; pass them to the rule's next scan.
  absl::flat_hash_map<InodeId, uint64_t> watched_sizes;
};

// Finds the logs that are due under one rule, in small steps and in a single snapshot. Not
// thread-safe.
class RotationScan {
 public:
  struct Options {
    uint64_t time_ns = 0;
    std::function<bool(InodeId log)> is_open_to_append;
    TailLengths tail_lengths;
    absl::flat_hash_map<InodeId, uint64_t> watched_sizes;  // from the previous scan
    // If this has a size limit, the scan covers the files under that, and not those of a rotation
    // rule. It only spares the directories that are exempt from rotation.
    v1::ExpiryRule size_limit;
  };
  RotationScan(std::shared_ptr<const KeyValueReader> tables, DirectoryRotation rule,
               Options options);

  // Examines a few hundred entries. Returns true when the scan is complete.
  absl::StatusOr<bool> Step();
  // Call once, when the scan is complete.
  RotationPlan Finish() { return std::move(plan_); }

 private:
  // A file that may be due.
  struct Candidate {
    v1::RotateOp op;
    uint64_t size = 0, first_chunk_ns = 0;
    bool is_size_known = true;  // otherwise `size` is a lower bound
    bool is_old = false;        // it has data from another period
    bool is_log = false;        // the metadata shows that it is neither finished nor a copy
  };
  // A file whose size only the chunkservers know.
  struct GrowingLog {
    Candidate file;
    v1::Chunk tail;
  };

  absl::StatusOr<bool> HasOwnRule(const v1::InodeRecord& directory,
                                  const v1::QuotaRecord& pattern) const;
  absl::Status VisitFile(const v1::InodeRecord& directory, const std::string& name, InodeId inode);
  absl::Status CheckGrowingLogs();
  // Adds the file to the plan if it is due, or else to the watched files.
  absl::Status Decide(Candidate file);
  absl::Status AddDue(v1::RotateOp op);

  const std::shared_ptr<const KeyValueReader> tables_;
  const DirectoryRotation rule_;
  const Options options_;
  const uint64_t size_limit_bytes_;  // of Options::size_limit, or 0
  RuleWalk walk_;
  std::vector<GrowingLog> growing_;  // those that the current step has found
  RotationPlan plan_;
};

}  // namespace appendfs
