#pragma once

#include <functional>
#include <memory>

#include "master/jobs/rule_scheduler.h"
#include "master/rotation/rotation_scan.h"

namespace appendfs {

// Scans the rotation rules, and limits the rate at which their logs are rotated. A step may block
// while a scan queries chunkservers. Owned by `LeaderJobs`.
class RotationJob final : public RuleScheduler {
 public:
  // What the last scan of a rule has found.
  struct Report {
    InodeId directory;
    uint64_t rule_id = 0, logs = 0;
    BlockedLogs blocked;
  };
  struct Environment {
    std::function<RotationScan::Options()> scan_options;  // for a scan that starts now
    std::function<void(const Report&)> on_report = [](const Report&) {};
    bool is_for_size_limits = false;  // scan the size limits of expiry rules instead
  };
  RotationJob(Source source, Environment environment);

 private:
  class Task;
  uint64_t RuleId(const v1::QuotaRecord& policy) const override;
  std::unique_ptr<RuleTask> MakeTask(const v1::QuotaRecord& policy) override;

  const Environment environment_;
  Duration next_rotations_{};  // the earliest time for the next batch of rotations
};

}  // namespace appendfs
