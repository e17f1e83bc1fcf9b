#pragma once

#include "absl/container/btree_set.h"
#include "absl/functional/any_invocable.h"
#include "master/chunks/cluster/cluster_state.h"
#include "proto/registry.pb.h"

namespace appendfs {

// Detects chunkservers that have lost writes which they had made durable, as after a truncated
// journal or on an old copy of their data directory (docs/design/recovery.md#lost-writes). It keeps
// the position that each disk reports in heartbeats, logs those positions once a second, and
// compares them with what a new process finds on its disks. Guarded by the cluster mutex.
class LostWriteDetector {
 public:
  explicit LostWriteDetector(ClusterState& cluster) : cluster_(cluster) {}

  // Call this for each heartbeat of a current registration.
  void OnHeartbeat(const v1::HeartbeatRequest& request) CLUSTER_LOCKED;
  void OnTick(Duration now) CLUSTER_LOCKED;

  // Returns true if the registering process has lost writes, and that is not logged yet.
  bool HasLostWrites(const v1::RegisterRequest& request) const CLUSTER_LOCKED;
  // Logs that the process has lost writes. It must not be registered before that has succeeded.
  // `done` runs with the mutex held.
  void LogLostWrites(const v1::RegisterRequest& request,
                     absl::AnyInvocable<void(absl::Status) &&> done) CLUSTER_LOCKED;
  // Tells a server from which positions the disks that are behind must continue.
  void AddSkips(const v1::RegisterRequest& request,
                v1::RegisterResponse& response) const CLUSTER_LOCKED;

 private:
  ClusterState& cluster_;
  // The servers whose positions have changed since they were last logged.
  absl::btree_set<ServerId> changed_ ABSL_GUARDED_BY(cluster_.mutex);
  Duration next_log_ ABSL_GUARDED_BY(cluster_.mutex){};
  bool is_logging_ ABSL_GUARDED_BY(cluster_.mutex) = false;
};

}  // namespace appendfs
