#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "master/base/events.h"
#include "master/jobs/rule_reports.h"
#include "master/rotation/rotate_file.h"
#include "master/rotation/rotation_job.h"
#include "master/sessions/open_inodes.h"
#include "proto/rotation.pb.h"

namespace appendfs {

// Rotates files for the jobs and for operators, and reports the state of the rules. Owned by
// `LeaderJobs`. Thread-safe.
class RotationDriver {
 public:
  RotationDriver(RotationContext context, const OpenInodes& open_inodes, ClusterEvents& events,
                 TailLengths tail_lengths)
      : context_(std::move(context)),
        open_inodes_(open_inodes),
        events_(events),
        tail_lengths_(std::move(tail_lengths)) {}

  // Ends the waits of Rotate.
  void Stop() { stopped_ = true; }

  // Rotates the file, and blocks until the result is known.
  absl::StatusOr<v1::RotatedFile> Rotate(const v1::RotateOp& op);
  // For the result of a scan; does not block. A failure is only logged, because the next scan
  // retries.
  void RotateOrWarn(const v1::RotateOp& op, std::function<void()> done);
  // Returns the options for a scan that starts now.
  RotationScan::Options ScanOptions() const;

  // Returns the rule that applies to `path`, or all rules if it is empty.
  absl::StatusOr<v1::ListRotationResponse> List(std::string_view path) const;
  absl::Status FillStatus(v1::GetStatusResponse& status) const;

  // Stores the report, and emits an event if the rule has become blocked.
  void Publish(const RotationJob::Report& report);
  void OnLifted(InodeId directory) { reports_.Erase(directory); }

 private:
  absl::StatusOr<v1::RotationInfo> Describe(const KeyValueReader& tables,
                                            const DirectoryRotation& rule) const;

  const RotationContext context_;
  const OpenInodes& open_inodes_;
  ClusterEvents& events_;
  const TailLengths tail_lengths_;
  // Shared, because the callback of a rotation can outlive this object.
  const std::shared_ptr<std::atomic<uint64_t>> rotations_ =
      std::make_shared<std::atomic<uint64_t>>();
  std::atomic<bool> stopped_ = false;
  RuleReports<RotationJob::Report> reports_;
};

}  // namespace appendfs
