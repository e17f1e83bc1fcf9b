#pragma once

#include <cstdint>
#include <optional>

#include "absl/container/flat_hash_map.h"
#include "common/clock.h"
#include "common/ids.h"
#include "master/chunks/cluster/chunk_table.h"
#include "master/chunks/cluster/server_table.h"
#include "master/chunks/repair/repair_planner.h"

namespace appendfs {

// Drops the replicas that the chunk table lists but their server's full report did not contain.
// Finding them takes a pass over all chunks, so one pass serves all servers that have reported
// before it starts. The pass is skipped if the chunk summary shows that no replica is missing. A
// pure state machine over the two tables, which it does not own; not thread-safe.
class MissingReplicaScanner {
 public:
  MissingReplicaScanner(ChunkTable& chunks, ServerTable& servers, RepairPlanner& repair)
      : chunks_(chunks), servers_(servers), repair_(repair) {}

  // Called when the server's full report is complete. If no pass is running, one starts now.
  void OnReported(ServerId server, Duration now);
  // Scans the next batch of chunks, if a pass is running or due.
  void OnTick(Duration now);
  // Returns the number of chunks examined since construction.
  uint64_t scanned_chunks() const { return scanned_chunks_; }

 private:
  struct Report {
    uint64_t registration = 0;
    size_t missing = 0;  // number of replicas dropped so far
  };
  bool MayAnyBeMissing();
  void DropMissing(ChunkHandle handle, SealedChunk& chunk, Duration now);
  void FinishPass();

  ChunkTable& chunks_;
  ServerTable& servers_;
  RepairPlanner& repair_;
  absl::flat_hash_map<ServerSlot, Report> in_pass_, waiting_;
  ChunkHandle next_;  // where the running pass continues
  uint64_t scanned_chunks_ = 0;
};

}  // namespace appendfs
