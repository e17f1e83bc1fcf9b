#pragma once

#include <string>

#include "master/jobs/leader_job.h"
#include "master/tables/meta_log.h"

namespace appendfs {

// Background job that charges existing files to a quota, after the quota was set or a directory was
// moved under it. Proposes small operations until no work is left. The progress is stored in the
// metadata, so a new leader resumes it.
class QuotaCounter final : public LeaderJob {
 public:
  explicit QuotaCounter(const MetaLog& log) : log_(log) {}
  absl::StatusOr<JobStep> Step() override;

 private:
  const MetaLog& log_;
  // The key at which the next scan starts. The entries before it have been deleted, and a scan from
  // the start would skip their tombstones again at every step.
  std::string from_;
};

}  // namespace appendfs
