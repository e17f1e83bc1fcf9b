#pragma once

#include <vector>

#include "master/chunks/cluster/cluster.h"
#include "master/chunks/recovery/recoveries.h"
#include "master/chunks/recovery/settled_chunk.h"
#include "master/chunks/repair/garbage_collector.h"

namespace appendfs {

// Has the replicas of chunks deleted that no file has: the file was removed, or the chunk
// never came into one. Deletes nothing in safe mode. Guarded by the cluster's mutex.
class Garbage {
 public:
  Garbage(Cluster& cluster, Recoveries& recoveries) : cluster_(cluster), recoveries_(recoveries) {}

  absl::Status Load(const KeyValueReader& tables) CLUSTER_LOCKED;

  // Handles that no file refers to any more, as the log's table of garbage has them.
  void Add(std::vector<ChunkHandle> handles);
  // What was made of a chunk that is in no file.
  void Discard(ChunkHandle handle, const std::vector<ServerId>& servers) CLUSTER_LOCKED {
    collector_.Add(handle, servers, false);
  }
  // As GarbageCollector::Covers.
  bool Covers(ChunkHandle handle, ServerId server) const CLUSTER_LOCKED {
    return collector_.Covers(handle, server);
  }
  void OnSettled(const SettledChunk& chunk) CLUSTER_LOCKED;
  // A server was removed for good.
  void Forget(ServerId server) CLUSTER_LOCKED { collector_.ForgetServer(server); }
  void OnTick(Duration now) CLUSTER_LOCKED;

  size_t count() const CLUSTER_LOCKED { return collector_.count(); }

 private:
  // When its replicas may go (monotonic), as the table has it; 0: now.
  Duration KeptUntil(const v1::GarbageRecord& record) const;
  void Drop(ChunkHandle handle, std::vector<ServerId> servers, bool logged,
            Duration keep_until) CLUSTER_LOCKED;
  void Delete(const GarbageCollector::Delete& due) CLUSTER_LOCKED;
  // A file has the chunk after all, say the tables.
  void TakeBack(const GarbageCollector::Delete& due,
                const absl::StatusOr<std::optional<v1::ChunkRecord>>& used) CLUSTER_LOCKED;
  void ForgetFinished() CLUSTER_LOCKED;

  Cluster& cluster_;
  Recoveries& recoveries_;
  GarbageCollector collector_ ABSL_GUARDED_BY(cluster_.mutex);
};

}  // namespace appendfs
