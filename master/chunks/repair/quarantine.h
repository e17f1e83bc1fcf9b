#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "master/chunks/cluster/cluster_state.h"
#include "master/chunks/cluster/handle_allocator.h"
#include "master/chunks/recovery/recovery_result.h"
#include "master/chunks/repair/gc_driver.h"
#include "proto/admin.pb.h"
#include "proto/registry.pb.h"

namespace appendfs {

// Delays the deletion of replicas of chunks that the metadata does not know. Such a replica is
// usually a leftover, but it may be the only trace of data that the metadata has lost, and absence
// is no evidence for a deletion. The replica stays where it is, unchanged, so a master that knows
// its chunk simply uses it again. Bytes that a repair cuts from a replica are quarantined in the
// same way, as a replica of a new handle.
//
// The period is measured by the quarantine clock, which runs only while a master leads. It survives
// restarts and failovers, and a wrong wall clock cannot shorten it. Guarded by the cluster mutex.
class Quarantine {
 public:
  struct Amount {
    uint64_t replicas = 0, bytes = 0;
  };

  Quarantine(ClusterState& cluster, const HandleAllocator& handle_allocator, GcDriver& gc_driver)
      : cluster_(cluster),
        handle_allocator_(handle_allocator),
        gc_driver_(gc_driver),
        period_(cluster.options().quarantine) {}

  absl::Status Load(const KeyValueReader& tables) CLUSTER_LOCKED;
  // Sets the period. It also applies to replicas that are already quarantined.
  void SetPeriod(Duration period) CLUSTER_LOCKED;

  // Called when a server reports a replica of a chunk that is not in the chunk table.
  void OnUnknown(ServerId server, const v1::ReplicaReport& report) CLUSTER_LOCKED;
  // Asks a server whether it has a replica of an unknown chunk, and quarantines it unless it is
  // empty. `inode` is the file that its bytes were meant for. If the server does not respond, its
  // next chunk report reveals the replica.
  void LookFor(ServerId server, ChunkHandle handle, InodeId inode) CLUSTER_LOCKED;
  // Quarantines the replicas that took no part in a recovery which has dropped their chunk as
  // empty.
  void OnSettled(const RecoveryResult& chunk) CLUSTER_LOCKED;
  // Called when the replica's disk is being drained and the replica cannot move. Releases it if it
  // is empty.
  void OnMustMove(ServerId server, ChunkHandle handle) CLUSTER_LOCKED;
  // Stops counting the server's replicas, without deleting them.
  void ForgetServer(ServerId server) CLUSTER_LOCKED;
  void OnTick(Duration now) CLUSTER_LOCKED;

  Amount total() const CLUSTER_LOCKED;
  // Implements ChunkManager::ListQuarantine.
  v1::ListQuarantineResponse List(ChunkHandle after) const CLUSTER_LOCKED;

 private:
  struct Entry {
    Duration entered{};  // when the chunk entered quarantine, by the quarantine clock
    std::map<ServerId, uint64_t> lengths;  // length of each replica reported to this master
    InodeId sealed_empty_in{};             // the file, if this master has sealed the chunk as empty
  };
  struct Held {
    Amount amount;
    Duration next_early_release{};
  };

  Duration ClockAt(Duration now) const CLUSTER_LOCKED;
  void AdmitReported(Duration now) CLUSTER_LOCKED;
  // Returns whether the log or an operator has already decided what happens to the replica.
  bool IsDecided(ChunkHandle handle, ServerId server) const CLUSTER_LOCKED;
  void StopAppends(ServerId server, const v1::ReplicaReport& report) CLUSTER_LOCKED;
  void ReleaseExpired(Duration now) CLUSTER_LOCKED;
  void ReleaseForSpace(ServerId server, Held& held, Duration now) CLUSTER_LOCKED;
  // Hands the server's replica to the garbage collector, and adds it to `released`.
  void Release(ChunkHandle handle, Entry& entry, ServerId server, Amount& released) CLUSTER_LOCKED;
  void Log(const std::vector<ChunkHandle>& entered, const std::vector<ChunkHandle>& left,
           Duration now) CLUSTER_LOCKED;

  ClusterState& cluster_;
  const HandleAllocator& handle_allocator_;
  GcDriver& gc_driver_;
  Duration period_ ABSL_GUARDED_BY(cluster_.mutex);
  // Handles in this range belong to a restore, which has its own rule for unknown chunks.
  uint64_t restored_from_ ABSL_GUARDED_BY(cluster_.mutex) = 0;
  uint64_t restored_below_ ABSL_GUARDED_BY(cluster_.mutex) = 0;
  Duration clock_at_start_ ABSL_GUARDED_BY(cluster_.mutex){};
  Duration last_logged_ ABSL_GUARDED_BY(cluster_.mutex){};
  // A lower bound for the time at which the next quarantine expires, by the quarantine clock.
  Duration next_expiry_ ABSL_GUARDED_BY(cluster_.mutex){};
  // Unknown replicas that are evaluated on the first tick outside safe mode.
  std::map<ServerId, std::vector<v1::ReplicaReport>> reported_ ABSL_GUARDED_BY(cluster_.mutex);
  std::map<ChunkHandle, Entry> entries_ ABSL_GUARDED_BY(cluster_.mutex);
  std::map<ServerId, Held> held_ ABSL_GUARDED_BY(cluster_.mutex);
};

}  // namespace appendfs
