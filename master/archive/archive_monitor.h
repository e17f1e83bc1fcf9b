#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "master/archive/archive_round.h"
#include "master/archive/leader_cluster.h"
#include "master/archive/lifecycle_monitor.h"
#include "master/archive/tiering_job.h"
#include "proto/archive.pb.h"

namespace appendfs {

// Turns the outcomes of the archive's jobs into its status, and into events. Owned by the Archiver.
// Thread-safe.
class ArchiveMonitor {
 public:
  ArchiveMonitor(const ArchiveContext& context, LeaderCluster& cluster);

  LifecycleMonitor& lifecycle() { return lifecycle_; }
  void SetLocation(const std::string& location);
  // Scans the tables for the usage and the lost chunks.
  void CountUsage();
  bool HasColdData() const;  // as of the last count
  // Compares the catalogues in the bucket with those of the last round. Returns false if the newest
  // is gone or has changed.
  bool OnListed(const std::vector<Catalogue>& listed, Duration keep);
  void ForgetCatalogue(const std::string& key);  // it is deleted on purpose
  void OnUploadProgress(uint64_t left, uint64_t uploaded);
  void OnRecalled(uint64_t bytes);
  void OnRound(const absl::StatusOr<ArchiveRound::Result>& round);
  void OnTiering(const absl::StatusOr<TieringJob::Result>& tiering);
  void OnCompared();
  void OnSweep(const absl::Status& status);
  // `status` is the outcome of reading the chunks for which a client's read has failed.
  void OnSuspectsRead(const absl::Status& status);

  absl::StatusOr<v1::GetArchiveResponse> Get(Duration period) const;

 private:
  void SetState(const std::string& state, const std::string& problem)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  const ArchiveContext& context_;
  LeaderCluster& cluster_;
  LifecycleMonitor lifecycle_;
  absl::Mutex count_mutex_;  // keeps an older count from replacing a newer one
  mutable absl::Mutex mutex_;
  v1::GetArchiveResponse state_ ABSL_GUARDED_BY(mutex_);
  std::vector<Catalogue> catalogues_ ABSL_GUARDED_BY(mutex_);  // as of the last round
  // The end of the last complete round, or when this master became the leader.
  Duration completed_at_ ABSL_GUARDED_BY(mutex_);
  std::string read_problem_ ABSL_GUARDED_BY(mutex_);
  std::string tiering_problem_ ABSL_GUARDED_BY(mutex_);
  std::string sweep_problem_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
