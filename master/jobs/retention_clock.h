#pragma once

#include <cstdint>
#include <map>

#include "master/jobs/leader_job.h"
#include "master/jobs/policy_feed.h"
#include "master/tables/meta_log.h"

namespace appendfs {

// Advances the retention clock, against which retention periods are measured. It runs only while
// there is a leader, and follows the leader's monotonic clock, so that changing a wall clock cannot
// expire a file. Does nothing if no directory has retention or an auto-seal period.
class RetentionClock final : public LeaderJob {
 public:
  RetentionClock(const MetaLog& log, PolicyFeed& policies, const Clock& clock)
      : log_(log), policies_(policies), clock_(clock), passed_until_(clock.Monotonic()) {}
  absl::StatusOr<JobStep> Step() override;

 private:
  void OnPolicy(uint64_t quota, const v1::QuotaRecord& policy);

  const MetaLog& log_;
  PolicyFeed& policies_;
  const Clock& clock_;
  std::multimap<uint64_t, uint64_t> periods_;  // of retention and auto-seal in seconds, by quota id
  Duration passed_until_;  // the monotonic time at which the current clock step started
};

}  // namespace appendfs
