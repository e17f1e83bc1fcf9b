#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "common/clock.h"
#include "common/ids.h"
#include "common/status.h"
#include "master/expiry/expiry_clock.h"
#include "master/expiry/expiry_scan.h"
#include "proto/admin.pb.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// Decides when each expiry rule is scanned, and turns the scans into operations for the metadata
// log. A state machine without threads or I/O, which `ExpiryDriver` runs. It stores nothing but the
// rules' clocks, so a new leader starts with new scans.
class ExpiryJob {
 public:
  struct Environment {
    std::function<std::shared_ptr<const KeyValueReader>()> snapshot;
    std::function<bool(InodeId)> is_open, is_open_to_append;
    // Returns false while the leader cannot be sure of its metadata or of the open files.
    std::function<bool()> may_remove;
    size_t max_candidates = ExpiryScan::Options().max_candidates;
  };
  // What the last scan of a rule has found.
  struct Report {
    InodeId directory;
    uint64_t rule_id = 0;
    ExpiryPlan::Total left, open, retained, not_uploaded;
    ExpiryPlan::Total not_rotated;  // zero while other removals may still free the quota
    bool is_blocked = false;
    Duration clock_lag{};
  };
  struct Action {
    std::optional<v1::MetaOp> op;         // pass its result to `OnResult` before the next step
    std::vector<v1::RotateOp> rotations;  // complete them all before the next step
    std::optional<Report> report;
    Duration wait{};  // without an operation: the time until the next step
  };

  // A client reports within seconds that it has a file open only for reading. Until then, the file
  // counts as open for appending, and a size limit waits for it.
  static constexpr Duration kWaitForReaders = std::chrono::seconds(15);

  ExpiryJob(const Clock& clock, Environment environment);

  // Does a small amount of work. After an error, the next step starts another scan.
  absl::StatusOr<Action> Step();
  // Returns the time until the next step.
  Duration OnResult(const v1::MetaResult& result);
  // Returns the counters of removed files.
  const v1::ExpiryStatus& removed() const { return removed_; }

 private:
  struct Rule {
    ExpiryClock clock;
    Duration next_scan{};
  };
  // One scan of a rule, and the removals that follow from it.
  struct Pass {
    DirectoryExpiry rule;
    uint64_t time_ns = 0;
    std::unique_ptr<ExpiryScan> scan;  // null once it is complete
    Duration scan_work{};
    ExpiryPlan plan;
    std::vector<v1::RotateOp> rotations;  // the current logs, which are taken out of `plan.due`
    size_t next = 0;                      // index in `plan.due`
    bool must_save_time = false, has_removed = false;
  };

  absl::StatusOr<Action> StartPass();
  absl::StatusOr<Action> ContinueScan();
  Action ContinueRotations();
  Action ContinueRemoval();
  // These two are as in ExpiryScan::Options.
  bool IsKeptOpen(InodeId inode) const;
  bool MustWait(InodeId inode);

  const Clock& clock_;
  const Environment environment_;
  std::map<uint64_t, Rule> rules_;  // by ExpiryRule.id
  std::optional<Pass> pass_;
  // The files that were due by size but open for appending, and since when.
  std::map<InodeId, Duration> open_since_;
  Duration proposed_at_{};
  v1::ExpiryStatus removed_;
};

}  // namespace appendfs
