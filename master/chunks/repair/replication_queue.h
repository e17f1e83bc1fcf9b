#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "common/clock.h"
#include "common/ids.h"
#include "master/chunks/cluster/chunk_table.h"
#include "master/chunks/cluster/server_table.h"
#include "master/chunks/repair/repair_task.h"
#include "master/chunks/repair/replica_counts.h"
#include "master/chunks/repair/replication_priority.h"
#include "master/chunks/repair_options.h"

namespace appendfs {

// Limits the concurrency and bandwidth of chunk copies, to protect client traffic. Each server has
// a byte rate for copies, reduced by its append traffic but never below a tenth. Urgent copies
// ignore the byte rate, but not the concurrency limits. A pure state machine; not thread-safe.
class ReplicationThrottle {
 public:
  explicit ReplicationThrottle(const ReplicationThrottleOptions& options) : options_(options) {}

  void SetBytesPerSecond(uint64_t bytes) { options_.bytes_per_second = bytes; }
  uint64_t bytes_per_second() const { return options_.bytes_per_second; }
  // Sets the server's current append traffic.
  void SetAppendRate(ServerId server, uint64_t bytes_per_second);

  // A large cluster may run one copy per server, so that it heals a rack as fast as a small one.
  bool Full() const { return running_ >= std::max(options_.max_in_cluster, servers_.size()); }
  bool MayWrite(ServerId server, bool urgent, Duration now) const;
  bool MayRead(ServerId server, bool urgent, Duration now) const;
  // Records the start of a copy. Requires MayWrite for the target and MayRead for the source.
  void Begin(ServerId target, ServerId source, uint64_t bytes, Duration now);
  void End(ServerId target, ServerId source);

  size_t running() const { return running_; }

 private:
  struct Server {
    size_t in = 0, out = 0;
    uint64_t appends = 0;        // the server's append traffic, in bytes per second
    Duration throttled_until{};  // the server's byte budget for copies is used up until then
  };
  void Spend(Server& server, uint64_t bytes, Duration now) const;

  ReplicationThrottleOptions options_;
  absl::flat_hash_map<ServerId, Server> servers_;
  size_t running_ = 0;
};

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
