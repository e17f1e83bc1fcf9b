#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "master/chunks/cluster/cluster_state.h"
#include "master/chunks/recovery/chunk_recovery.h"
#include "master/chunks/recovery/recovery_queue.h"
#include "master/chunks/recovery/recovery_result.h"
#include "master/chunks/recovery/recovery_steps.h"
#include "proto/admin.pb.h"

namespace appendfs {

// How a chunk is being used when its recovery starts. This decides how the recovery should end.
enum class ChunkUse {
  kNone,      // the chunk may be idle: park it, unless a client requests it
  kAppended,  // a client is appending to the chunk: reopen it
  kFinished,  // the chunk is full or must move: seal it
};

// Runs the recoveries of all chunks (see ChunkRecovery). Starts them, feeds them ticks and server
// state changes, and moves a chunk between the open and sealed tables when its recovery ends.
// Recoveries that no client waits for run in the background, a limited number at a time; the others
// are queued until it is their turn or a client needs the chunk. Guarded by the cluster mutex.
class RecoveryDriver {
 public:
  // `on_settled` is called with each result, after the chunk table has been updated.
  RecoveryDriver(ClusterState& cluster, std::function<void(const RecoveryResult&)> on_settled);

  // Resumes the recoveries that were in progress when the previous leader stopped. Returns their
  // number.
  size_t Load() CLUSTER_LOCKED;

  // Starts a recovery, or updates the one in progress with `use`. With ChunkUse::kNone, the
  // recovery may be queued instead.
  void Recover(OpenChunk& chunk, std::string_view why, ChunkUse use,
               std::optional<ChunkRecovery::Ended> ended = std::nullopt) CLUSTER_LOCKED;
  // Like Recover, for a working chunk that its primary reports as idle.
  void Park(OpenChunk& chunk) CLUSTER_LOCKED;
  // Starts the chunk's recovery if it is queued and the chunk is unusable without it. Never ends a
  // recovery, so references to the chunk stay valid.
  void Expedite(ChunkHandle handle) CLUSTER_LOCKED;
  // Returns false if Expedite would do nothing for any chunk. Needs no lock.
  bool MayExpedite() const { return may_expedite_.load(std::memory_order_relaxed); }
  // Called when a client requests the chunk for appending. Like Expedite, but also cancels the
  // parking of the chunk if that is still queued.
  void OnRequested(ChunkHandle handle) CLUSTER_LOCKED;
  // Like Recover, for a client that is waiting to append. With `full`, the chunk is sealed.
  void RecoverForClient(OpenChunk& chunk, std::string_view why, bool full) CLUSTER_LOCKED;
  // Called when a replica is lost or lags. As long as the primary and one other replica keep up,
  // appends continue without a recovery; MisplacedChunks later moves the file to a new chunk.
  void OnReplicaLost(OpenChunk& chunk, ServerId server, std::string_view why,
                     ChunkUse use) CLUSTER_LOCKED;
  // Moves a parked chunk to the open chunks, and starts a recovery to reopen it.
  void Unpark(const v1::ChunkRecord& record) CLUSTER_LOCKED;
  // Seals the chunk on an operator's request, giving up data that only the missing members have.
  void Force(OpenChunk& chunk, const std::string& host) CLUSTER_LOCKED;
  // Drops an open chunk that no file refers to any more.
  void Drop(OpenChunk& chunk, const absl::Status& why) CLUSTER_LOCKED;
  // Only for the planted bug kResumePrimary: continues the epoch under a primary that has
  // restarted.
  void Resume(const OpenChunk& chunk, uint64_t length) CLUSTER_LOCKED;

  void OnServerUp(ServerId server, bool restarted) CLUSTER_LOCKED;
  void OnSealedElsewhere(ChunkHandle handle, ServerId server) CLUSTER_LOCKED;
  // Called when a server is declared dead or removed from the cluster.
  void OnServerDown(ServerId server) CLUSTER_LOCKED;
  void OnLinksChanged(const ServerState& server) CLUSTER_LOCKED;
  // Recovers the open chunks that cannot accept appends without `server`.
  void RecoverAllWithout(ServerId server, std::string_view why) CLUSTER_LOCKED;
  void OnTick(Duration now) CLUSTER_LOCKED;

  // Returns the chunk's recovery, or null if none is running.
  const ChunkRecovery* Find(ChunkHandle handle) const CLUSTER_LOCKED;
  bool IsQueued(ChunkHandle handle) const CLUSTER_LOCKED { return queue_.Find(handle) != nullptr; }
  // Counts the running recoveries, and the queued ones of unusable chunks.
  size_t count() const CLUSTER_LOCKED { return running_.size() + queue_.unusable(); }
  // Counts the recoveries that have long been waiting for unresponsive servers.
  size_t CountStuck(Duration now) const CLUSTER_LOCKED;
  // Reports the servers whose lost writes keep a recovery waiting.
  void AddProblems(v1::GetStatusResponse& status) const CLUSTER_LOCKED;

 private:
  struct Running {
    Running(const ChunkRecovery::Setup& setup, Duration now)
        : recovery(setup, RecoveryOptions{}), since(now) {}
    bool IsStuck(Duration now) const;

    ChunkRecovery recovery;
    const Duration since;
    bool is_routine =
        false;  // parks an idle chunk or reopens a parked one; logged only for debugging
    bool stuck_reported = false;  // the recovery-stuck event was emitted
    std::string forced_by;        // the host of the operator that forced a seal, if any
  };
  // Backoff state of a chunk that is reopened repeatedly in quick succession.
  struct FlapState {
    int in_a_row = 0;
    Duration not_before{};  // earliest time at which a client can trigger the next recovery
  };

  // Returns true if appends can be acknowledged: the primary and one other replica are up and keep
  // up.
  bool HasWriteQuorum(const OpenChunk& chunk) const CLUSTER_LOCKED;
  ChunkRecovery::Setup SetupOf(const OpenChunk& chunk, ChunkUse use,
                               Duration now) const CLUSTER_LOCKED;
  void Start(OpenChunk& chunk, const ChunkRecovery::Setup& setup, std::string_view why,
             bool is_routine) CLUSTER_LOCKED;
  // Releases the held recoveries together, so that they share their log writes and commands.
  void ReleaseHeld();
  void StartOrQueue(OpenChunk& chunk, std::string_view why, bool is_idle) CLUSTER_LOCKED;
  // Starts queued recoveries until the limit for background recoveries is reached.
  void StartQueued(Duration now) CLUSTER_LOCKED;
  bool HasEnoughLiveMembers(const OpenChunk& chunk) const CLUSTER_LOCKED;
  void WithRecovery(ChunkHandle handle,
                    absl::FunctionRef<void(OpenChunk&, ChunkRecovery&)> action) CLUSTER_LOCKED;
  void ForEachRecovery(absl::FunctionRef<void(ChunkRecovery&)> action) CLUSTER_LOCKED;
  void ReportIfStuck(const OpenChunk& chunk, Running& running, Duration now) CLUSTER_LOCKED;
  // Seals the chunks that ChunkRecovery::has_become_cold with the bytes in the archive.
  void SealColdChunks(Duration now) CLUSTER_LOCKED;
  // Executes the pending actions of the chunk's recovery. This may end the recovery and destroy the
  // OpenChunk.
  void Drive(ChunkHandle handle) CLUSTER_LOCKED;
  template <class Step>
  void Act(OpenChunk& chunk, Step& step) CLUSTER_LOCKED {
    steps_.Do(chunk, step);
  }
  void Act(OpenChunk& chunk, ChunkRecovery::LogSeal& step) CLUSTER_LOCKED;
  void Act(OpenChunk& chunk, ChunkRecovery::PickTarget& step) CLUSTER_LOCKED;
  void Act(OpenChunk& chunk, ChunkRecovery::Reopened&) CLUSTER_LOCKED;
  void Act(OpenChunk& chunk, ChunkRecovery::Parked&) CLUSTER_LOCKED;
  void Act(OpenChunk& chunk, ChunkRecovery::Sealed& end) CLUSTER_LOCKED;
  void Act(OpenChunk& chunk, ChunkRecovery::Abandoned& end) CLUSTER_LOCKED;
  void Reload(ChunkHandle handle);
  // Removes the open chunk and its recovery.
  void Close(OpenChunk& chunk) CLUSTER_LOCKED;

  ClusterState& cluster_;
  const std::function<void(const RecoveryResult&)> on_settled_;
  RecoverySteps steps_;
  // The running recoveries. Every key is an open chunk in the chunk table.
  absl::flat_hash_map<ChunkHandle, std::unique_ptr<Running>> running_
      ABSL_GUARDED_BY(cluster_.mutex);
  absl::flat_hash_map<ChunkHandle, FlapState> flapping_ ABSL_GUARDED_BY(cluster_.mutex);
  // Every entry is an open chunk that has no running recovery.
  RecoveryQueue queue_ ABSL_GUARDED_BY(cluster_.mutex);
  // Chunks that are being unparked, and whose actions wait for ReleaseHeld.
  absl::btree_set<ChunkHandle> held_ ABSL_GUARDED_BY(cluster_.mutex);
  std::atomic<bool> may_expedite_{false};
  Duration last_server_up_ ABSL_GUARDED_BY(cluster_.mutex){};  // when a server last registered
};

}  // namespace appendfs
