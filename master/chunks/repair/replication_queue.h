#pragma once

#include <array>
#include <cstddef>
#include <optional>
#include <span>

#include "absl/container/btree_set.h"
#include "absl/functional/function_ref.h"
#include "common/clock.h"
#include "common/ids.h"
#include "master/chunks/cluster/chunk_table.h"
#include "master/chunks/cluster/server_table.h"
#include "master/chunks/repair/repair_task.h"
#include "master/chunks/repair/replica_counts.h"
#include "master/chunks/repair/replication_priority.h"
#include "master/chunks/repair/replication_throttle.h"

namespace appendfs {

// The priority queue of sealed chunks that wait to be copied, most endangered first. It also
// chooses the servers for each copy. Copies start at the rate that ReplicationThrottle allows. A
// pure state machine over the server table, which it does not own; not thread-safe.
class ReplicationQueue {
 public:
  ReplicationQueue(const ServerTable& servers, const ReplicationThrottleOptions& throttle)
      : servers_(servers), throttle_(throttle) {}

  // Queues the chunk at `priority`, replacing any earlier entry. nullopt removes it.
  void Put(ChunkHandle handle, std::optional<ReplicationPriority> priority);
  size_t count(ReplicationPriority priority) const { return Of(priority).chunks.size(); }
  // Returns true if a chunk is waiting for a copy other than a move.
  bool endangered() const;

  enum class Decision {
    kStart,      // the copy starts; the chunk may need another one right away
    kBusy,       // the servers are busy; the chunk stays queued
    kNoTarget,   // there is no server to copy to
    kNotNeeded,  // the chunk needs no copy
  };
  // Calls `serve` for queued chunks in priority order. kNoTarget and kNotNeeded remove the chunk.
  // Each call visits a limited number of blocked chunks, and the next call continues with others,
  // so that one busy server does not block the whole queue. If `briefly`, a priority is left at
  // the first blocked chunk after a start, because a finished copy makes room for only one more.
  void Serve(absl::FunctionRef<Decision(ChunkHandle, ReplicationPriority)> serve,
             bool briefly = false);

  // Chooses the source and the target for `task`. If the caller starts the copy, it must record
  // that in `throttle()`. `to` is the target if the copy is a move. `failed` lists the servers to
  // which earlier copies failed, oldest first; they are used as a last resort, in that order.
  Decision Choose(RepairTask& task, const SealedChunk& chunk, const ReplicaCounts& counts,
                  ReplicationPriority priority, ServerId to, std::span<const ServerId> failed,
                  Duration now) const;

  ReplicationThrottle& throttle() { return throttle_; }
  const ReplicationThrottle& throttle() const { return throttle_; }

 private:
  struct Level {
    absl::btree_set<ChunkHandle> chunks;
    ChunkHandle next;  // round-robin cursor: serve the first chunk at or after this handle
  };
  static constexpr size_t kPriorities = 4;
  Level& Of(ReplicationPriority priority) { return levels_[static_cast<size_t>(priority)]; }
  const Level& Of(ReplicationPriority priority) const {
    return levels_[static_cast<size_t>(priority)];
  }
  void ServeLevel(ReplicationPriority priority, bool briefly,
                  absl::FunctionRef<Decision(ChunkHandle, ReplicationPriority)> serve);

  // Returns the target, or an invalid id if there is none. Sets `busy` if all suitable targets are
  // only throttled.
  ServerId ChooseTarget(const SealedChunk& chunk, const ReplicaCounts& counts, bool urgent,
                        std::span<const ServerId> failed, Duration now, bool& busy) const;

  const ServerTable& servers_;
  ReplicationThrottle throttle_;
  std::array<Level, kPriorities> levels_;  // indexed by ReplicationPriority
};

}  // namespace appendfs
