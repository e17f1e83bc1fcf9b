#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/executor.h"
#include "master/base/events.h"
#include "master/rotation/rotate_file.h"
#include "master/rotation/rotation_job.h"
#include "master/sessions/open_inodes.h"
#include "proto/rotation.pb.h"

namespace appendfs {

// Runs `RotationJob`, and reports the state of the rules. Owned by `LeaderState`. Thread-safe.
class RotationDriver {
 public:
  // `executor` must be dedicated to this object.
  RotationDriver(RotationContext context, const OpenInodes& open_inodes, ClusterEvents& events,
                 std::unique_ptr<Executor> executor);
  ~RotationDriver() { Stop(); }

  // Ends the waits of Rotate.
  void Stop() { stopped_ = true; }

  // Rotates the files concurrently, and blocks until all results are known.
  std::vector<absl::StatusOr<v1::RotatedFile>> Rotate(const std::vector<v1::RotateOp>& ops);
  // Like Rotate, for the result of a scan. Failures are only logged, because the next scan retries.
  void RotateOrWarn(const std::vector<v1::RotateOp>& ops);
  // Returns the options for a scan that starts now.
  RotationScan::Options ScanOptions() const;

  // Returns the rule that applies to `path`, or all rules if it is empty.
  absl::StatusOr<v1::ListRotationResponse> List(std::string_view path) const;
  absl::Status FillStatus(v1::GetStatusResponse& status) const;

 private:
  void Tick(Executor& executor);
  // Stores the report, and emits an event if the rule has become blocked.
  void Publish(const RotationJob::Report& report);
  absl::StatusOr<v1::RotationInfo> Describe(const KeyValueReader& tables,
                                            const DirectoryRotation& rule) const;

  const RotationContext context_;
  const OpenInodes& open_inodes_;
  ClusterEvents& events_;
  RotationJob job_;  // only used on the executor
  std::atomic<bool> stopped_ = false;
  std::atomic<uint64_t> rotations_ = 0;

  mutable absl::Mutex mutex_;
  std::map<InodeId, RotationJob::Report> reports_ ABSL_GUARDED_BY(mutex_);

  // Declared last because its tasks use the other members.
  const std::unique_ptr<Executor> executor_;
};

}  // namespace appendfs
