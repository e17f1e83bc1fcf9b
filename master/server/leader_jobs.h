#pragma once

#include <functional>
#include <memory>
#include <string>

#include "master/expiry/expiry_monitor.h"
#include "master/jobs/cluster_version.h"
#include "master/jobs/dedup_trimmer.h"
#include "master/jobs/job_runner.h"
#include "master/jobs/quota_counter.h"
#include "master/jobs/retention_clock.h"
#include "master/jobs/trash.h"
#include "master/rotation/rotation_driver.h"

namespace appendfs {

// The list of the leader's background jobs, which run for as long as it exists. Owned by
// `LeaderState` and by the simulator's leader. The log must be stopped before this is destroyed.
class LeaderJobs {
 public:
  struct Context {
    RotationContext leader;
    MetaLog& arrival_log;  // as in LeaderContext
    const OpenInodes& open_inodes;
    const KnownMasters& masters;
    PolicyFeeds& policies;
    ClusterEvents& events;
    TailLengths tail_lengths;
    std::function<bool()> is_archive_failing;
    std::function<std::unique_ptr<Executor>(std::string name)> make_executor;
  };
  explicit LeaderJobs(const Context& context);

  Trash& trash() { return trash_; }
  RotationDriver& rotation() { return rotation_driver_; }
  const ExpiryMonitor& expiry() const { return expiry_monitor_; }

 private:
  RotationDriver rotation_driver_;
  ExpiryMonitor expiry_monitor_;
  ClusterVersionJob cluster_version_;
  Trash trash_;
  QuotaCounter quotas_;
  DedupTrimmer trimmer_;
  RetentionClock retention_;
  RotationJob rotation_, size_limit_rotation_;
  ExpiryJob expiry_;
  JobRunner runner_;
  JobRunner blocking_runner_;  // for the jobs that wait for chunkservers
};

}  // namespace appendfs
