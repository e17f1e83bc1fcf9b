#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "master/chunks/cluster/cluster.h"
#include "master/chunks/cluster/handles.h"
#include "master/chunks/recovery/recoveries.h"
#include "master/chunks/registry/rollback_guard.h"
#include "master/chunks/registry/strangers.h"
#include "master/chunks/repair/quarantine.h"
#include "master/chunks/repair/repair_planner.h"
#include "proto/registry.pb.h"

namespace appendfs {

// Takes chunkservers into the cluster, and back into it, and refuses those that do not
// belong: of another cluster, removed for good, newer than the master's tables, or copies of
// one that runs. Guarded by the cluster's mutex.
class Registry {
 public:
  Registry(Cluster& cluster, const Handles& handles, Recoveries& recoveries, RepairPlanner& repair,
           RollbackGuard& rollback, Quarantine& quarantine)
      : cluster_(cluster),
        handles_(handles),
        recoveries_(recoveries),
        repair_(repair),
        rollback_(rollback),
        quarantine_(quarantine) {}

  absl::Status Load(const KeyValueReader& tables) CLUSTER_LOCKED;

  void Register(const v1::RegisterRequest& request, ChunkManager::RegisterDone done) CLUSTER_LOCKED;

  const Strangers& strangers() const CLUSTER_LOCKED { return strangers_; }

 private:
  absl::Status Admit(const v1::RegisterRequest& request) const CLUSTER_LOCKED;
  // Refuses a server that has seen more of the metadata than this master has.
  absl::Status CheckHistory(const v1::RegisterRequest& request) CLUSTER_LOCKED;
  // Whether the tables have the server, or could have had it before a restore.
  bool IsMember(uint64_t server_id) const CLUSTER_LOCKED;
  void NoteStranger(const v1::RegisterRequest& request) CLUSTER_LOCKED;
  // Asks at the server's last address whether another process is that server still;
  // if none is, `request` takes its place.
  void AskRival(const v1::RegisterRequest& request, ChunkManager::RegisterDone done) CLUSTER_LOCKED;
  absl::Status RefuseCopy(const v1::RegisterRequest& request) CLUSTER_LOCKED;
  // Once it is admitted and has no rival: checks its history, and logs what is new about it.
  void Enter(const v1::RegisterRequest& request, ChunkManager::RegisterDone done) CLUSTER_LOCKED;
  v1::RegisterResponse Entered(ServerId id, const v1::RegisterRequest& request) CLUSTER_LOCKED;
  // What it holds is to be confirmed by its report.
  void Unconfirm(ServerId id, const ServerTable::Registration& registration) CLUSTER_LOCKED;

  Cluster& cluster_;
  const Handles& handles_;
  Recoveries& recoveries_;
  RepairPlanner& repair_;
  RollbackGuard& rollback_;
  Quarantine& quarantine_;
  Strangers strangers_ ABSL_GUARDED_BY(cluster_.mutex);
  uint64_t servers_end_ ABSL_GUARDED_BY(cluster_.mutex) = 0;  // ids below it have been given out
  // Processes with empty directories, by start id and address, and which server they became; none:
  // not yet. One that has missed the answer asks again, and must not become another server.
  using Newcomer = std::pair<uint64_t, std::string>;
  absl::flat_hash_map<Newcomer, ServerId> newcomers_ ABSL_GUARDED_BY(cluster_.mutex);
};

}  // namespace appendfs
