#pragma once

#include "master/jobs/leader_job.h"

namespace appendfs {

// Removes clients without a session from the deduplication tables of files that have a sealed or
// parked last chunk. The next append would do that too, but a log file that is never appended to
// again could keep entries for a thousand mounts forever, in a record that every stat reads. Scans
// all files and then all dormant entries once a day, one batch per second; a new leader restarts
// the scan.
class DedupTrimmer final : public LeaderJob {
 public:
  absl::StatusOr<JobStep> Step() override;
  void OnResult(const v1::MetaResult& result) override;

 private:
  static constexpr Duration kBatchPause = std::chrono::seconds(1);
  v1::ForgetClientsOp batch_;
  Duration pause_ = kBatchPause;  // before the next batch
};

}  // namespace appendfs
