#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "master/expiry/expiry_scan.h"
#include "master/jobs/rule_scheduler.h"
#include "master/sessions/open_inodes.h"

namespace appendfs {

// Scans the expiry rules, and turns the scans into operations for the metadata log. It stores
// nothing but the rules' clocks, so a new leader starts with new scans. Owned by `LeaderJobs`.
class ExpiryJob final : public RuleScheduler {
 public:
  // What the last scan of a rule has found.
  struct Report {
    InodeId directory;
    uint64_t rule_id = 0;
    ExpiryPlan::Total left, open, retained, not_uploaded;
    std::vector<ExpiryPlan::GrowingChunk> growing;
    ExpiryPlan::Total not_rotated;  // zero while other removals may still free the quota
    bool is_blocked = false;
    std::vector<ExpiryPlan::FullDirectory> full;
    Duration clock_lag{};
    absl::Status failure;  // why the scan did not finish; the totals are unknown then
  };
  struct Environment {
    const OpenInodes& open_inodes;
    std::function<void(const Report&)> on_report = [](const Report&) {};
    std::function<void(const ExpiryCandidate&)> on_removed = [](const ExpiryCandidate&) {};
    std::function<void()> on_idle = [] {};
    size_t max_candidates = ExpiryScan::Options().max_candidates;
  };

  ExpiryJob(Source source, Environment environment);
  absl::StatusOr<JobStep> Step() override;

 private:
  class Task;
  uint64_t RuleId(const v1::QuotaRecord& policy) const override { return policy.expiry().id(); }
  std::unique_ptr<RuleTask> MakeTask(const v1::QuotaRecord& policy) override;
  ExpiryScan::Options ScanOptions(uint64_t time_ns) const;

  const Environment environment_;
};

}  // namespace appendfs
