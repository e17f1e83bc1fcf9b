#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "common/clock.h"
#include "common/ids.h"
#include "common/status.h"
#include "master/chunks/cluster/chunk_table.h"
#include "master/chunks/cluster/server_table.h"
#include "master/chunks/repair/move_tracker.h"
#include "master/chunks/repair/repair_task.h"
#include "master/chunks/repair/replica_counts.h"
#include "master/chunks/repair/replication_priority.h"
#include "master/chunks/repair/replication_queue.h"
#include "master/chunks/repair_options.h"

namespace appendfs {

// Tracks the repair tasks in flight, at most one per replica. Not thread-safe.
class RunningTasks {
 public:
  // `max_concurrent` limits the tasks other than copies.
  explicit RunningTasks(size_t max_concurrent) : max_concurrent_(max_concurrent) {}

  // Records the start of a task. Returns false if it has to wait.
  bool Begin(const RepairTask& task);
  // Records the end of a task. `has_reported` means that the server's full report is complete, so
  // any later report is newer than the task. Returns false if the task was not running.
  bool End(const RepairTask& task, bool has_reported);
  // Returns the servers that have a task running for the chunk.
  std::span<const ServerId> ServersOf(ChunkHandle handle) const;

  // Returns true if a report of this replica may predate a deletion that was sent. Such a report
  // does not prove that the replica exists.
  bool MayBeDeleted(ChunkHandle handle, ServerId server) const {
    return deleting_.contains({handle, server});
  }
  // Called when the server's full chunk report is complete.
  void OnReported(ServerId server);

 private:
  bool Runs(ChunkHandle handle, ServerId server) const;

  const size_t max_concurrent_;
  size_t count_ = 0;  // number of running tasks, excluding copies
  absl::flat_hash_map<ChunkHandle, std::vector<ServerId>> servers_;
  // Deletions that are in flight, or that finished during a full report which is still incomplete.
  absl::flat_hash_set<std::pair<ChunkHandle, ServerId>> deleting_;
};

// Plans the repairs that give every sealed or parked chunk exactly three good replicas, on live
// servers that are not draining, in as many failure domains as possible. It examines only the
// chunks that it is asked to recheck. A pure state machine over the two tables, which it does not
// own; the caller executes the tasks and reports each result. Not thread-safe.
//
// Copies wait in a ReplicationQueue. A chunk is rechecked just before its copy starts, so a copy
// that is no longer needed is skipped.
class RepairPlanner {
 public:
  RepairPlanner(ChunkTable& chunks, ServerTable& servers, const RepairOptions& options)
      : chunks_(chunks),
        servers_(servers),
        options_(options),
        running_(options.max_concurrent_conforms),
        queue_(servers, options.throttle),
        moves_(servers) {}

  // Like SealedChunk::Set. If the chunk has no free slot, replicas on servers that are down are
  // dropped; those servers report them again when they return. If there is still no slot, this
  // replica is deleted as soon as the chunk is fully replicated.
  void SetReplica(ChunkHandle handle, ServerSlot server, ReplicaHealth health);
  void SetReplica(ChunkHandle handle, SealedChunk& chunk, ServerSlot server, ReplicaHealth health);

  // Schedules a check of a chunk that has changed.
  void Recheck(ChunkHandle handle, Duration now);
  // Like Recheck, but skips a chunk that is obviously healthy; meant for bulk use. In safe mode
  // missing replicas are ignored, because most have just not been reported yet.
  void RecheckIfUnhealthy(ChunkHandle handle, Duration now, bool safe_mode);
  void RecheckIfUnhealthy(ChunkHandle handle, const SealedChunk& chunk, Duration now,
                          bool safe_mode);
  // Rechecks every chunk that is not obviously healthy, in batches over the next calls to Plan.
  // Call it when a server has changed or safe mode has ended.
  void RecheckAll(Duration now);
  // Returns the tasks to start now. In safe mode nothing is copied or deleted.
  std::vector<RepairTask> Plan(Duration now, bool safe_mode);
  // Like Plan, but does only a little work, and leaves any backlog of checks to Plan. For callers
  // that run once per task or chunk, and would otherwise hold the cluster mutex without a break.
  std::vector<RepairTask> PlanBriefly(Duration now, bool safe_mode);
  void OnDone(const RepairTask& task, const absl::Status& status, Duration now);

  // Moves a replica: copies it to `to`, then deletes it on `from`. The move is cancelled if the
  // chunk becomes under-replicated. A parked chunk is sealed first. The moves in `then` follow one
  // by one. Returns false if the chunk already has a move.
  bool Move(ChunkHandle handle, ServerId from, ServerId to, Duration now,
            std::vector<ReplicaMove> then = {});
  // Cancels the moves that have not started.
  void ForgetMoves(Duration now);
  size_t moves() const { return moves_.count(); }

  // Returns true if a report of this replica may predate its deletion; see
  // RunningTasks::MayBeDeleted.
  bool MayBeDeleted(ChunkHandle handle, ServerId server) const {
    return running_.MayBeDeleted(handle, server);
  }
  // Seals the chunk if it is parked, even if it is healthy.
  void Seal(ChunkHandle handle, Duration now);

  // Called when the server's full chunk report is complete.
  void OnReported(ServerId server) { running_.OnReported(server); }

  ReplicationThrottle& throttle() { return queue_.throttle(); }
  // Sets how long re-replication waits for a server that is down (RepairOptions::grace).
  void SetGrace(Duration grace, Duration now);
  // Returns true if a chunk is waiting for a copy other than a move.
  bool endangered() const { return queue_.endangered(); }
  struct Totals {
    uint64_t copied_chunks = 0, copied_bytes = 0, moved_chunks = 0, moved_bytes = 0;
  };
  const Totals& totals() const { return totals_; }
  // Returns the number of chunks that may need work, excluding lost chunks.
  size_t waiting() const { return waiting_.size() - lost_.size(); }
  bool rechecking_all() const { return round_.has_value(); }
  bool IsWaiting(ChunkHandle handle) const { return waiting_.contains(handle); }
  size_t waiting_copies(ReplicationPriority priority) const { return queue_.count(priority); }

 private:
  struct Waiting {
    Duration since{};  // when a replica was first found missing
    Duration next{};   // time of the chunk's next check
    std::optional<Duration> surplus_since;
    bool must_seal = false;
    // The attempts to salvage the chunk from `salvaged_replicas` replicas.
    uint8_t salvages = 0, salvaged_replicas = 0;
    Duration next_salvage{};
  };
  using Due = absl::btree_multimap<Duration, ChunkHandle>;
  // As the time of a chunk's next check: do not check the chunk until an event triggers that.
  static constexpr Duration kNever = Duration::max();

  // Adds the tasks to start now for the chunk. Returns the time of its next check, or nullopt if it
  // is healthy.
  std::optional<Duration> Decide(ChunkHandle handle, SealedChunk& chunk, Waiting& waiting,
                                 Duration now, bool safe_mode, std::vector<RepairTask>& tasks);
  // Decide for a parked chunk. Its replicas cannot be repaired until it is sealed in the log.
  std::optional<Duration> DecideParked(ChunkHandle handle, const SealedChunk& chunk,
                                       const ReplicaCounts& counts, const Waiting& waiting,
                                       Duration now, bool safe_mode,
                                       std::vector<RepairTask>& tasks);
  // Decide for a cold chunk, which needs no replicas.
  Duration DecideCold(ChunkHandle handle, SealedChunk& chunk, const ReplicaCounts& counts,
                      Duration now, bool safe_mode, std::vector<RepairTask>& tasks);
  // Conforms or deletes the live replicas that are not good. Returns true if there are any.
  bool FixReplicas(ChunkHandle handle, const ReplicaCounts& counts, Duration now, bool safe_mode,
                   std::vector<RepairTask>& tasks);
  // Rebuilds a replica from the intact blocks of all replicas, none of which is good.
  void Salvage(ChunkHandle handle, const ReplicaCounts& counts, Waiting& waiting, Duration now,
               std::vector<RepairTask>& tasks);
  // Deletes an excess replica once its delay has passed. Returns the time of the next check, or
  // nullopt if there is no excess.
  std::optional<Duration> DeleteExcessReplica(ChunkHandle handle, const ReplicaCounts& counts,
                                              Waiting& waiting, Duration now,
                                              std::vector<RepairTask>& tasks);
  void DropOfflineReplicas(SealedChunk& chunk);
  void RecordPossibleStray(ChunkHandle handle, ServerId server, bool failed, Duration now);
  // Deletes the chunk's possible strays. Returns false if there are none.
  bool DeletePossibleStrays(ChunkHandle handle, const SealedChunk& chunk,
                            std::vector<RepairTask>& tasks);
  // Returns true if the chunk has three good, well-placed replicas and no others.
  bool IsFullyReplicated(ChunkHandle handle, const SealedChunk& chunk) const;
  // Returns true if the chunk summary shows that a recheck of all chunks would find nothing.
  bool AreAllFullyReplicated();
  void RecheckSome(Duration now);
  void UpdateBestSpread(Duration now);
  std::vector<RepairTask> PlanDue(bool briefly, Duration now, bool safe_mode);
  ReplicaCounts CountReplicas(ChunkHandle handle, const SealedChunk& chunk, Duration now) const;
  // Returns when to recheck a chunk for which nothing can be done now.
  Duration NextRecheck(Duration since, Duration now) const;
  void LaunchCopies(bool briefly, Duration now, std::vector<RepairTask>& tasks);
  ReplicationQueue::Decision LaunchCopy(ChunkHandle handle, ReplicationPriority priority,
                                        Duration now, std::vector<RepairTask>& tasks);
  void Launch(RepairTask task, std::vector<RepairTask>& tasks);
  // Schedules a check at `when`. `since` is when a replica was found missing; it is ignored if the
  // chunk is already waiting.
  void Schedule(ChunkHandle handle, Duration when, Duration since);
  void Forget(ChunkHandle handle);

  ChunkTable& chunks_;
  ServerTable& servers_;
  RepairOptions options_;
  RunningTasks running_;
  ReplicationQueue queue_;
  MoveTracker moves_;
  // The chunks that may need repair. This is a B-tree because a B-tree frees memory as it shrinks.
  absl::btree_map<ChunkHandle, Waiting> waiting_;
  Due due_;  // The scheduled checks, by time. Entries may be stale; `waiting_` is authoritative.
  absl::flat_hash_set<ChunkHandle> lost_;  // the chunks in `waiting_` that have no source
  // A server that may have a replica which the chunk table does not list, for example after a
  // failed copy. Such replicas are listed oldest first, and deleted once the chunk is fully
  // replicated.
  struct PossibleStray {
    ServerId server;
    Duration since{};
    bool failed = false;  // if false, a copy to the server may still be in flight
  };
  absl::flat_hash_map<ChunkHandle, std::vector<PossibleStray>> possible_strays_;
  struct Round {
    Duration since{};  // when the recheck was triggered
    ChunkHandle next;  // next chunk to check
  };
  std::optional<Round> round_, next_round_;
  Totals totals_;
  Spread best_spread_{};  // the best failure domain spread that a new chunk could get
};

}  // namespace appendfs
