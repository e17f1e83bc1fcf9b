#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "master/chunks/cluster/cluster.h"
#include "master/chunks/cluster/handles.h"
#include "master/chunks/repair/garbage.h"
#include "proto/registry.pb.h"

namespace appendfs {

// Delays the deletion of replicas whose chunk the metadata does not know. Such a replica is usually
// a leftover, but it may be the only trace of data that the metadata has lost, and absence is no
// evidence for a deletion. The replica stays where it is, unchanged, so a master that knows its
// chunk simply uses it again.
//
// The period is counted in time for which masters have led. That survives restarts and failovers,
// and a wrong wall clock cannot shorten it. Guarded by the cluster's mutex.
class Quarantine {
 public:
  struct Amount {
    uint64_t replicas = 0, bytes = 0;
  };

  Quarantine(Cluster& cluster, const Handles& handles, Garbage& garbage)
      : cluster_(cluster),
        handles_(handles),
        garbage_(garbage),
        period_(cluster.options().quarantine) {}

  absl::Status Load(const KeyValueReader& tables) CLUSTER_LOCKED;
  // Also applies to what is in quarantine already.
  void SetPeriod(Duration period) CLUSTER_LOCKED;

  // A server reports a replica of a chunk that the chunk table does not have.
  void OnUnknown(ServerId server, const v1::ReplicaReport& report) CLUSTER_LOCKED;
  // The replica's disk is being drained, and it cannot move. Releases it if it is empty.
  void OnMustMove(ServerId server, ChunkHandle handle) CLUSTER_LOCKED;
  // Stops counting the server's replicas, without deleting them.
  void ForgetServer(ServerId server) CLUSTER_LOCKED;
  void OnTick(Duration now) CLUSTER_LOCKED;

  Amount total() const CLUSTER_LOCKED;

 private:
  struct Entry {
    Duration entered{};                    // by the quarantine clock
    std::map<ServerId, uint64_t> lengths;  // of the replicas that were reported to this master
  };
  struct Held {
    Amount amount;
    Duration next_early_release{};
  };

  Duration ClockAt(Duration now) const CLUSTER_LOCKED;
  void AdmitReported(Duration now) CLUSTER_LOCKED;
  // Whether the log, or an operator, has decided what becomes of the replica.
  bool IsDecided(ChunkHandle handle, ServerId server) const CLUSTER_LOCKED;
  void StopAppends(ServerId server, const v1::ReplicaReport& report) CLUSTER_LOCKED;
  void ReleaseExpired(Duration now) CLUSTER_LOCKED;
  void ReleaseForSpace(ServerId server, Held& held, Duration now) CLUSTER_LOCKED;
  // Hands the server's replica to the garbage collector, and adds it to `released`.
  void Release(ChunkHandle handle, Entry& entry, ServerId server, Amount& released) CLUSTER_LOCKED;
  void Log(const std::vector<ChunkHandle>& entered, const std::vector<ChunkHandle>& left,
           Duration now) CLUSTER_LOCKED;

  Cluster& cluster_;
  const Handles& handles_;
  Garbage& garbage_;
  Duration period_ ABSL_GUARDED_BY(cluster_.mutex);
  // Handles in this range belong to a restore, which has its own rule for unknown chunks.
  uint64_t restored_from_ ABSL_GUARDED_BY(cluster_.mutex) = 0;
  uint64_t restored_below_ ABSL_GUARDED_BY(cluster_.mutex) = 0;
  Duration clock_at_start_ ABSL_GUARDED_BY(cluster_.mutex){};
  Duration last_logged_ ABSL_GUARDED_BY(cluster_.mutex){};
  Duration next_expiry_ ABSL_GUARDED_BY(cluster_.mutex){};  // by the quarantine clock; not later
  // Judged with the first tick outside safe mode.
  std::map<ServerId, std::vector<v1::ReplicaReport>> reported_ ABSL_GUARDED_BY(cluster_.mutex);
  std::map<ChunkHandle, Entry> entries_ ABSL_GUARDED_BY(cluster_.mutex);
  std::map<ServerId, Held> held_ ABSL_GUARDED_BY(cluster_.mutex);
};

}  // namespace appendfs
