#pragma once

#include "master/base/events.h"
#include "master/base/known_masters.h"
#include "master/chunks/chunk_manager.h"
#include "master/jobs/leader_job.h"
#include "master/tables/meta_log.h"
#include "proto/admin.pb.h"

namespace appendfs {

// Returns the cluster version, and the servers that keep the leader from raising it. A server that
// is down may return with any release, so it is one of them.
absl::StatusOr<v1::ClusterVersion> FindClusterVersion(const KeyValueReader& tables,
                                                      const v1::ListMastersResponse& masters,
                                                      const v1::ListServersResponse& servers);

// Raises the cluster version once no server holds it back. That ends the way back to the previous
// release.
class ClusterVersionJob final : public LeaderJob {
 public:
  ClusterVersionJob(const MetaLog& log, const KnownMasters& masters, const ChunkManager& chunks,
                    ClusterEvents& events)
      : log_(log), masters_(masters), chunks_(chunks), events_(events) {}
  absl::StatusOr<JobStep> Step() override;
  void OnResult(const v1::MetaResult& result) override;

 private:
  const MetaLog& log_;
  const KnownMasters& masters_;
  const ChunkManager& chunks_;
  ClusterEvents& events_;
};

}  // namespace appendfs
