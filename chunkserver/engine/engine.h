#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "chunkserver/engine/append_trace.h"
#include "chunkserver/engine/chunk.h"
#include "chunkserver/engine/cluster_clock.h"
#include "chunkserver/engine/links.h"
#include "chunkserver/engine/open_replicas.h"
#include "chunkserver/engine/replica_commands.h"
#include "chunkserver/store/chunk_store.h"
#include "common/clock.h"
#include "common/executor.h"

namespace appendfs {

struct EngineOptions {
  Sequencer::Options sequencer;
  ChainPolicy::Options chain;
  ParkPolicy parking;  // when an idle chunk is reported to the master for parking
  // Backpressure limits on the bytes that are durable in the journal but not yet in chunk files.
  // Above the first limit the server stops reading from clients; above the second it also stops
  // reading from other servers.
  uint64_t client_unapplied_bytes = 48ull << 20;
  uint64_t peer_unapplied_bytes = 96ull << 20;
};

struct LengthQuery {
  ChunkHandle handle;
  Epoch epoch;
  bool readable_here = false;
  absl::AnyInvocable<void(absl::StatusOr<ConfirmedLength>) &&> answer;
};

// The state of a replica as it is reported to the master.
struct ReplicaSummary {
  ReplicaState state;  // the stored state, without the dedup table
  bool primary = false;
  bool degraded = false;
};

// Manages all open chunks of a chunkserver. It receives input from the streams, the store and the
// master, runs the state machines under one lock (OpenReplicas), and passes their output to the
// streams and the store.
//
// Thread-safe. Callbacks run with no locks held, on the thread that completed the operation;
// callbacks that may read from disk never run on a store thread. Owned by the process, and must
// outlive the store's threads.
class Engine final : public StoreListener, private ChunkHost {
 public:
  // Loads the open replicas of `store`. This server starts as the primary of none of them.
  Engine(ChunkStore& store, const Clock& clock, Executor& background, PeerLinks& links,
         EventSink& events, const EngineOptions& options);
  ~Engine() override;

  // Sets the server id, which is assigned at the first registration. No chunk can be created before
  // that.
  void SetSelf(ServerId self);

  // Client streams. All batches of one Append call must come from the same stream.
  StreamId AddClient(std::shared_ptr<ClientSink> sink);
  void RemoveClient(StreamId stream);
  void Append(std::span<const ClientBatch> batches);
  AppendTrace& trace() override { return trace_; }
  bool AdmitsClients() const { return admits_clients_.load(); }
  // Returns the bytes that were accepted since the previous call, by inode and client.
  AppendTally TakeTally();

  // Input for a secondary replica: messages from a primary, or from a replica that forwards them.
  void AddPeer(const std::shared_ptr<VoteSink>& peer);
  void RemovePeer(const std::shared_ptr<VoteSink>& peer);
  void OnReplicate(const std::shared_ptr<VoteSink>& from, std::span<const Ready> ready,
                   std::span<const Commit> commits, std::span<const Confirm> confirms);
  bool AdmitsPeers() const { return admits_peers_.load(); }
  ForwardingCounters forwarding_counters() const;

  // Input for a primary: responses from the other replicas.
  void OnVotes(ServerId from, std::span<const Vote> votes, std::span<const ConfirmAnswer> confirms);
  void OnPeerBroken(ServerId peer);

  void QueryLength(std::vector<LengthQuery> queries);
  // Returns the highest epoch that an open replica has promised, or a null Epoch if the chunk is
  // not open on this server.
  Epoch PromisedEpoch(ChunkHandle handle) const;

  ClusterClock& cluster_clock() { return cluster_clock_; }

  // Returns the object that executes the master's commands on replicas.
  ReplicaCommands& commands() { return commands_; }

  std::vector<ReplicaSummary> List(ChunkHandle after, size_t limit) const;
  absl::StatusOr<ReplicaSummary> Inspect(ChunkHandle handle) const;
  bool store_failed() const { return store_failed_.load(std::memory_order_acquire); }
  // The master's warning, which the server passes on to writers (AppendOutcome.nearly_full).
  void SetClusterNearlyFull(bool is_nearly_full) { is_cluster_nearly_full_ = is_nearly_full; }
  bool is_cluster_nearly_full() const { return is_cluster_nearly_full_; }
  // Counts how often replicas were lost with their disk. After each loss the master needs a new
  // full report.
  uint64_t losses() const { return losses_.load(std::memory_order_acquire); }

  // Requests that the files of these chunks continue in new chunks; see Sequencer::EndSoon.
  void EndSoon(std::span<const uint64_t> handles);

  // Sets when idle chunks are reported to the master for parking, including those that are open.
  void SetParkPolicy(const ParkPolicy& policy);

  // Rejects all further appends. The outcome of uncommitted batches remains in doubt.
  void StopAppends();

  // Implements StoreListener.
  void OnDurable(std::span<const StoreCompletion> completions) override;
  void OnStoreFailed(const absl::Status& why) override;
  void OnReplicasLost(std::span<const ChunkHandle> handles, const absl::Status& why) override;
  void OnReplicaDamaged(ChunkHandle handle, const std::string& why) override;
  void OnReplicaMustMove(ChunkHandle handle, Epoch epoch) override;

  // Tick() handles timeouts and backpressure, and returns true if it has work for the next tick.
  // StartTicks() calls it on `executor`: every kTickInterval while the server is in use, and less
  // often otherwise. The caller must stop the returned ticker before it destroys the executor.
  static constexpr Duration kTickInterval = std::chrono::milliseconds(50);
  bool Tick();
  std::shared_ptr<AdaptiveTicker> StartTicks(Executor& executor);

 private:
  // Implements ChunkHost.
  DeferredActions& deferred() override REPLICAS_LOCKED { return replicas_.deferred(); }
  ChunkStore& store() override { return store_; }
  ChainPolicy& chain_policy() override REPLICAS_LOCKED { return chain_policy_; }
  ForwardingCounters& forwarding() override REPLICAS_LOCKED { return forwarding_; }
  AppendTally& tally() override REPLICAS_LOCKED { return tally_; }
  std::shared_ptr<ClientSink> client(StreamId stream) override REPLICAS_LOCKED;
  void AnswerLengthQuery(uint64_t token,
                         const absl::StatusOr<ConfirmedLength>& answer) override REPLICAS_LOCKED;

  void Refuse(const ClientBatch& batch, absl::Status why) REPLICAS_LOCKED;
  void OnReady(const Ready& batch, const std::shared_ptr<VoteSink>& from) REPLICAS_LOCKED;
  void AddRole(ReplicaSummary& summary) const REPLICAS_LOCKED;
  void CheckIdleChunks(Duration now) REPLICAS_LOCKED;
  void UpdateBackpressure();

  ChunkStore& store_;
  const Clock& clock_;
  const EngineOptions options_;
  ClusterClock cluster_clock_{clock_};
  std::atomic<bool> admits_clients_{true};
  std::atomic<bool> admits_peers_{true};
  std::atomic<bool> store_failed_{false};
  std::atomic<bool> is_cluster_nearly_full_{false};
  std::atomic<uint64_t> losses_{0};

  OpenReplicas replicas_;
  ReplicaCommands commands_;
  absl::flat_hash_map<StreamId, std::shared_ptr<ClientSink>> clients_
      ABSL_GUARDED_BY(replicas_.mutex);
  absl::flat_hash_set<std::shared_ptr<VoteSink>> peers_ ABSL_GUARDED_BY(replicas_.mutex);
  // The newest stream from each server. It carries the votes for batches that others forward.
  absl::flat_hash_map<ServerId, std::shared_ptr<VoteSink>> newest_peers_
      ABSL_GUARDED_BY(replicas_.mutex);
  ChainPolicy chain_policy_ ABSL_GUARDED_BY(replicas_.mutex);
  ForwardingCounters forwarding_ ABSL_GUARDED_BY(replicas_.mutex);
  AppendTally tally_ ABSL_GUARDED_BY(replicas_.mutex);
  StreamId last_stream_ ABSL_GUARDED_BY(replicas_.mutex);
  ParkPolicy parking_ ABSL_GUARDED_BY(replicas_.mutex);
  Duration next_idle_check_ ABSL_GUARDED_BY(replicas_.mutex){};
  uint64_t last_query_token_ ABSL_GUARDED_BY(replicas_.mutex) = 0;
  absl::flat_hash_map<uint64_t, decltype(LengthQuery::answer)> queries_
      ABSL_GUARDED_BY(replicas_.mutex);

  AppendTrace trace_;  // the trace has its own lock
};

}  // namespace appendfs
