#pragma once

#include <vector>

#include "master/chunks/cluster/cluster_state.h"
#include "master/chunks/recovery/recovery_driver.h"
#include "master/chunks/recovery/recovery_result.h"
#include "master/chunks/repair/garbage_collector.h"

namespace appendfs {

// Higher than any real epoch, so no master can recover a chunk that was fenced with it.
inline constexpr uint64_t kLastEpoch = 1ull << 31;

// Deletes the replicas of chunks that no file refers to, because the file was removed or the chunk
// never became part of one. Deletes nothing in safe mode. Guarded by the cluster mutex.
class GcDriver {
 public:
  GcDriver(ClusterState& cluster, RecoveryDriver& recovery_driver)
      : cluster_(cluster), recovery_driver_(recovery_driver) {}

  absl::Status Load(const KeyValueReader& tables) CLUSTER_LOCKED;

  // Schedules the deletion of chunks that the metadata log has put into the garbage table.
  void Add(std::vector<ChunkHandle> handles);
  // Schedules the deletion of the replicas on `servers` of a chunk that is in no file.
  void Discard(ChunkHandle handle, const std::vector<ServerId>& servers) CLUSTER_LOCKED {
    collector_.Add(handle, servers, false);
  }
  // Returns whether the deletion of this replica is already decided; see GarbageCollector::Covers.
  bool Covers(ChunkHandle handle, ServerId server) const CLUSTER_LOCKED {
    return collector_.Covers(handle, server);
  }
  void OnSettled(const RecoveryResult& chunk) CLUSTER_LOCKED;
  // Called when a server was permanently removed.
  void Forget(ServerId server) CLUSTER_LOCKED { collector_.ForgetServer(server); }
  void OnTick(Duration now) CLUSTER_LOCKED;

  size_t count() const CLUSTER_LOCKED { return collector_.count(); }
  // Returns true just after a purge, when the chunkservers may not have reported its space yet.
  bool IsFreeingSpace() const CLUSTER_LOCKED { return cluster_.Now() < freeing_until_; }

 private:
  // Returns the monotonic time from which the replicas may be deleted, or 0 for immediately.
  Duration DeletableAt(const v1::GarbageRecord& record) const;
  void Drop(ChunkHandle handle, std::vector<ServerId> servers, bool logged,
            Duration keep_until) CLUSTER_LOCKED;
  void Delete(const GarbageCollector::Delete& due) CLUSTER_LOCKED;
  // Cancels a deletion because the tables show that a file uses the chunk, or could not be read.
  void CancelDeletion(const GarbageCollector::Delete& due,
                      const absl::StatusOr<std::optional<v1::ChunkRecord>>& used) CLUSTER_LOCKED;
  void ForgetFinished() CLUSTER_LOCKED;

  ClusterState& cluster_;
  RecoveryDriver& recovery_driver_;
  GarbageCollector collector_ ABSL_GUARDED_BY(cluster_.mutex);
  Duration freeing_until_ ABSL_GUARDED_BY(cluster_.mutex) = Duration::min();
};

}  // namespace appendfs
