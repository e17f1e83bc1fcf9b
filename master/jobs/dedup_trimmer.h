#pragma once

#include <cstdint>
#include <memory>

#include "common/clock.h"
#include "common/executor.h"
#include "master/tables/meta_log.h"

namespace appendfs {

// Removes clients without a session from the deduplication tables of files that have a sealed or
// parked last chunk. The next append would do that too, but a log file that is never appended to
// again could keep entries for a thousand mounts forever, in a record that every stat reads. Scans
// all files and then all dormant entries once a day, one batch per second; a new leader restarts
// the scan. Owned by `LeaderState`. The log must be stopped before this is destroyed.
class DedupTrimmer {
 public:
  // `executor` must be dedicated to this object.
  DedupTrimmer(MetaLog& log, const Clock& clock, std::unique_ptr<Executor> executor);

 private:
  void Step(const v1::ForgetClientsOp& batch, Executor& executor);

  MetaLog& log_;
  const Clock& clock_;
  // Declared last because its tasks use the other members.
  const std::unique_ptr<Executor> executor_;
};

}  // namespace appendfs
