#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "common/clock.h"
#include "master/rotation/rotation_scan.h"

namespace appendfs {

// Decides when each rotation rule is scanned, and at what rate its logs are rotated. A state
// machine without threads, which `RotationDriver` runs. It stores nothing, so a new leader starts
// with new scans.
class RotationJob {
 public:
  struct Environment {
    std::function<std::shared_ptr<const KeyValueReader>()> snapshot;
    std::function<RotationScan::Options()> scan_options;  // for a scan that starts now
    // Returns false while the leader cannot be sure of its metadata or of the open files.
    std::function<bool()> may_rotate;
  };
  // What the last scan of a rule has found.
  struct Report {
    InodeId directory;
    uint64_t rule_id = 0, logs = 0;
    BlockedLogs blocked;
  };
  struct Action {
    std::vector<v1::RotateOp> rotations;  // complete them all before the next step
    std::optional<Report> report;
    Duration wait{};  // the time from now until the next step
  };

  RotationJob(const Clock& clock, Environment environment)
      : clock_(clock), environment_(std::move(environment)) {}

  // Does a small amount of work. After an error, the next step starts another scan.
  absl::StatusOr<Action> Step();

 private:
  struct Rule {
    Duration next_scan{};
    absl::flat_hash_map<InodeId, uint64_t> watched_sizes;
  };
  // One scan of a rule, and the rotations that follow from it.
  struct Pass {
    DirectoryRotation rule;
    std::unique_ptr<RotationScan> scan;  // null once it is complete
    Duration scan_work{};
    Duration next_period = Duration::max();  // when the period in which the scan began ends
    std::vector<v1::RotateOp> due;
  };

  absl::StatusOr<Action> StartPass();
  absl::StatusOr<Action> ContinueScan();
  Action ContinueRotations();

  const Clock& clock_;
  const Environment environment_;
  std::map<uint64_t, Rule> rules_;  // by RotationRule.id
  std::optional<Pass> pass_;
  Duration next_rotations_{};  // the earliest time for the next batch of rotations
};

}  // namespace appendfs
