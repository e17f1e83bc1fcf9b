#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "common/executor.h"
#include "master/archive/archive_monitor.h"
#include "master/archive/leader_cluster.h"
#include "master/archive/verify_job.h"
#include "proto/archive.pb.h"

namespace appendfs {

// Runs the VerifyJobs that operators request, one at a time, and those for the chunks that a client
// could not read. Each kind has its own thread, because the first may take days. Owned by the
// Archiver. Thread-safe.
class VerifyDriver {
 public:
  VerifyDriver(const ArchiveContext& context, LeaderCluster& cluster, ArchiveMonitor& monitor);

  // Starts a check, or returns the state of the one with the request's ticket.
  absl::StatusOr<v1::VerifyArchiveResponse> Poll(const v1::VerifyArchiveRequest& request);
  void OnFailedRead(ChunkHandle handle);

 private:
  struct Check {
    v1::VerifyArchiveResponse state;
    std::vector<v1::DamagedFile> files;
    Duration polled{};
  };
  void RunCheck(uint64_t number, double read_percent);
  absl::Status TryCheck(VerifyJob& job, double read_percent);
  // Returns false if the operator no longer waits for the check.
  bool Publish(uint64_t number, const VerifyJob::Progress& progress);
  void ReadSuspects(Executor& executor);
  absl::Status TryReadSuspects(const std::vector<ChunkHandle>& handles);

  const ArchiveContext& context_;
  LeaderCluster& cluster_;
  ArchiveMonitor& monitor_;

  absl::Mutex mutex_;
  uint64_t last_check_ ABSL_GUARDED_BY(mutex_) = 0;
  std::map<uint64_t, Check> checks_ ABSL_GUARDED_BY(mutex_);  // by number
  std::set<ChunkHandle> suspects_ ABSL_GUARDED_BY(mutex_);    // not empty while a task reads them

  // Declared last because their tasks use the other members.
  const std::unique_ptr<Executor> checking_, suspecting_;
};

}  // namespace appendfs
