#pragma once

#include <cstdint>
#include <string>

#include "absl/synchronization/mutex.h"
#include "master/archive/archive_round.h"
#include "master/archive/leader_cluster.h"
#include "master/archive/tiering_job.h"
#include "proto/archive.pb.h"

namespace appendfs {

// Turns the outcomes of the archive's jobs into its status, and into events. Owned by the Archiver.
// Thread-safe.
class ArchiveMonitor {
 public:
  explicit ArchiveMonitor(const ArchiveContext& context);

  void SetLocation(const std::string& location);
  void SetUsage(const v1::ArchiveUsage& usage);
  void OnUploadProgress(uint64_t left, uint64_t uploaded);
  void OnRecalled(uint64_t bytes);
  void OnRound(const absl::StatusOr<ArchiveRound::Result>& round);
  void OnTiering(const absl::StatusOr<TieringJob::Result>& tiering);
  void OnAudit(const SweepJob::Audit& audit);
  void OnSweep(const absl::Status& status);

  absl::StatusOr<v1::GetArchiveResponse> Get(Duration period) const;

 private:
  void SetState(const std::string& state, const std::string& problem)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void ReportRepaired(uint64_t chunks) const;

  const ArchiveContext& context_;
  mutable absl::Mutex mutex_;
  v1::GetArchiveResponse state_ ABSL_GUARDED_BY(mutex_);
  // The end of the last complete round, or when this master became the leader.
  Duration completed_at_ ABSL_GUARDED_BY(mutex_);
  std::string loss_problem_ ABSL_GUARDED_BY(mutex_);
  std::string tiering_problem_ ABSL_GUARDED_BY(mutex_);
  std::string sweep_problem_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
