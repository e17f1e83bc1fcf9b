#pragma once

#include <optional>
#include <vector>

#include "common/clock.h"
#include "common/status.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// What a job asks of its runner: an operation or rotations, if any, and then a wait.
struct JobStep {
  std::optional<v1::MetaOp> op;  // the runner sets `now_ns`, unless the job has its own clock
  std::vector<v1::RotateOp> rotations;
  Duration wait{};
};

// A background job of the leader, as a state machine without threads that only reads the metadata.
// Its `JobRunner` makes one call at a time. A new leader starts with new jobs.
class LeaderJob {
 public:
  virtual ~LeaderJob() = default;
  // Does a small amount of work, because other jobs share the thread.
  virtual absl::StatusOr<JobStep> Step() = 0;
  // Receives the result of a step's operation, also of a refused one, before the next step.
  virtual void OnResult(const v1::MetaResult&) {}
  // Called in place of Step while the job's gate is closed.
  virtual absl::Status Suspend() { return absl::OkStatus(); }
};

}  // namespace appendfs
