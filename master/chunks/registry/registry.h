#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "common/clock.h"
#include "master/chunks/cluster/cluster_state.h"
#include "master/chunks/cluster/handle_allocator.h"
#include "master/chunks/recovery/recovery_driver.h"
#include "master/chunks/registry/fault_monitors.h"
#include "master/chunks/registry/rollback_guard.h"
#include "master/chunks/repair/quarantine.h"
#include "master/chunks/repair/repair_planner.h"
#include "proto/registry.pb.h"

namespace appendfs {

// Tracks chunkservers of other clusters that try to register. If this cluster is empty, they
// indicate that the master has lost its metadata or uses the wrong data directory. Not thread-safe.
class ForeignServers {
 public:
  // Records an attempt. Returns true only for a server's first one, since a server keeps retrying.
  bool Record(const std::string& address, const std::string& cluster_uuid, Duration now);
  // Returns "cluster UUID (ADDRESS, ADDRESS)" for each cluster, or an empty string if there were no
  // recent attempts.
  std::string Describe(Duration now) const;

 private:
  struct RegisterAttempt {
    std::string cluster_uuid;
    Duration last{};
  };
  std::map<std::string, RegisterAttempt> attempts_;  // keyed by the server's address
};

// Handles chunkserver registration. Refuses servers that belong to another cluster, were
// permanently removed, are newer than the master's metadata, or are clones of a running server.
// Guarded by the cluster mutex.
class Registry {
 public:
  Registry(ClusterState& cluster, const HandleAllocator& handle_allocator,
           RecoveryDriver& recovery_driver, RepairPlanner& repair, RollbackGuard& rollback,
           Quarantine& quarantine, FaultMonitors& monitors)
      : cluster_(cluster),
        handle_allocator_(handle_allocator),
        recovery_driver_(recovery_driver),
        repair_(repair),
        rollback_(rollback),
        quarantine_(quarantine),
        monitors_(monitors) {}

  absl::Status Load(const KeyValueReader& tables) CLUSTER_LOCKED;

  void Register(const v1::RegisterRequest& request, ChunkManager::RegisterDone done) CLUSTER_LOCKED;

  const ForeignServers& foreign_servers() const CLUSTER_LOCKED { return foreign_servers_; }

 private:
  absl::Status Admit(const v1::RegisterRequest& request) const CLUSTER_LOCKED;
  // Refuses a server that has seen more of the metadata than this master has.
  absl::Status CheckHistory(const v1::RegisterRequest& request) CLUSTER_LOCKED;
  // Returns whether the server is in the tables, or may have joined after the backup that they were
  // restored from.
  bool IsMember(uint64_t server_id) const CLUSTER_LOCKED;
  void RecordForeignServer(const v1::RegisterRequest& request) CLUSTER_LOCKED;
  // Probes the server's last address for another process with the same server id. If there is none,
  // the registration proceeds.
  void ProbeDuplicate(const v1::RegisterRequest& request,
                      ChunkManager::RegisterDone done) CLUSTER_LOCKED;
  absl::Status RefuseDuplicate(const v1::RegisterRequest& request) CLUSTER_LOCKED;
  // Continues the registration of an admitted server that has no duplicate: checks its history, and
  // logs it if it is new, has changed or has lost writes.
  void Enroll(const v1::RegisterRequest& request, ChunkManager::RegisterDone done) CLUSTER_LOCKED;
  v1::RegisterResponse CompleteRegistration(ServerId id,
                                            const v1::RegisterRequest& request) CLUSTER_LOCKED;
  // Marks the server's replicas as unconfirmed until its chunk report arrives.
  void Unconfirm(ServerId id, const ServerTable::Registration& registration) CLUSTER_LOCKED;

  ClusterState& cluster_;
  const HandleAllocator& handle_allocator_;
  RecoveryDriver& recovery_driver_;
  RepairPlanner& repair_;
  RollbackGuard& rollback_;
  Quarantine& quarantine_;
  FaultMonitors& monitors_;
  ForeignServers foreign_servers_ ABSL_GUARDED_BY(cluster_.mutex);
  // All assigned server ids are below this value.
  uint64_t servers_end_ ABSL_GUARDED_BY(cluster_.mutex) = 0;
  // Maps processes that registered with empty directories, by start id and address, to their
  // assigned server id (invalid while it is being logged). A process that retries after a lost
  // response must get the same id.
  using NewServerKey = std::pair<uint64_t, std::string>;
  absl::flat_hash_map<NewServerKey, ServerId> new_servers_ ABSL_GUARDED_BY(cluster_.mutex);
};

}  // namespace appendfs
