#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "chunkserver/engine/chunk.h"
#include "chunkserver/engine/deferred_actions.h"
#include "chunkserver/engine/links.h"
#include "chunkserver/store/chunk_store.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/ids.h"
#include "common/invariants.h"
#include "common/util/adaptive_ticker.h"

namespace appendfs {

// The times at which this server checks whether the chunks of which it is the primary are idle. An
// open chunk thus costs no work until it could be due for parking. Not thread-safe.
class IdleCheckQueue {
 public:
  // Schedules the chunk's next check, in place of any other.
  void Schedule(ChunkHandle handle, Duration time);
  void Cancel(ChunkHandle handle);
  // Makes all checks due.
  void ExpireAll();
  // Removes and returns a chunk whose check was due before `now`.
  std::optional<ChunkHandle> TakeDue(Duration now);

 private:
  absl::flat_hash_map<ChunkHandle, Duration> times_;
  absl::btree_set<std::pair<Duration, ChunkHandle>> order_;
};

// Marks functions, in any class of the engine, that require OpenReplicas::mutex.
#define REPLICAS_LOCKED ABSL_EXCLUSIVE_LOCKS_REQUIRED(&OpenReplicas::mutex)

// The state that the engine's classes share: the open replicas, the single mutex that guards them
// and those classes, and the output queues. A Pass takes the mutex. The mutex is never held across
// disk I/O or a network write; such work is deferred until the end of the pass.
class OpenReplicas {
 public:
  // How long small batches linger before they are sent to the replica that is not needed for the
  // quorum. That replica then syncs once for many appends, which saves the cluster a third of its
  // syncs and wake-ups per append.
  static constexpr Duration kLinger = std::chrono::milliseconds(2);

  // `host` provides the engine's services to the chunks, and must outlive this object.
  OpenReplicas(ChunkStore& store, Executor& background, EventSink& events, ChunkHost& host)
      : store_(store), background_(background), events_(events), host_(host) {}

  class Pass;
  // The thread on which a pass runs. kStore is the store's commit thread, which must not read from
  // disk. Any pass but that of kTicker may create work for the next tick.
  enum class Thread { kAny, kStore, kTicker };

  using Chunks = absl::flat_hash_map<ChunkHandle, std::unique_ptr<Chunk>>;
  const Chunks& all() const REPLICAS_LOCKED { return chunks_; }
  Chunk* Find(ChunkHandle handle) const REPLICAS_LOCKED;
  // Returns the error that explains why a chunk is not open on this server.
  absl::Status NotOpenError(ChunkHandle handle) const;
  // Creates or replaces the Chunk for a replica, from its stored state. This server is not the
  // primary of the new Chunk.
  Chunk& Put(const ReplicaState& state) REPLICAS_LOCKED;
  // Removes a chunk. If this server is its primary, pending batches and queries fail with `why`.
  void Drop(ChunkHandle handle, const absl::Status& why) REPLICAS_LOCKED;

  // Adds the chunk to the set that receives Tick calls, if it needs them.
  void TickIfNeeded(ChunkHandle handle, const Chunk& chunk) REPLICAS_LOCKED {
    if (chunk.needs_tick()) needs_tick_.insert(handle);
  }
  void Tick(Duration now) REPLICAS_LOCKED;
  bool needs_tick() const REPLICAS_LOCKED { return !needs_tick_.empty(); }

  // Submit passes a change to the store. When the change is durable, `done` runs in a pass on the
  // store's thread, with the mutex held.
  using Stored = absl::AnyInvocable<void(const StoreCompletion&) &&>;
  void Submit(StoreChange change, Stored done) REPLICAS_LOCKED;
  void OnStored(const StoreCompletion& completion) REPLICAS_LOCKED;

  // Returns the work that is deferred until the end of the current pass.
  DeferredActions& deferred() REPLICAS_LOCKED { return *deferred_; }
  // Defers a callback that may read from disk until the end of the pass. If the pass runs on the
  // store's thread, the callback is posted to the background executor.
  void DeferDiskRead(absl::AnyInvocable<void() &&> call) REPLICAS_LOCKED;

  mutable absl::Mutex mutex;
  ServerId self ABSL_GUARDED_BY(mutex);
  bool stopping ABSL_GUARDED_BY(mutex) = false;  // if set, this server no longer becomes a primary
  std::shared_ptr<AdaptiveTicker> ticker ABSL_GUARDED_BY(mutex);  // may be null
  IdleCheckQueue idle_checks ABSL_GUARDED_BY(mutex);  // has every chunk with this server as primary

 private:
  void AddLingering(std::shared_ptr<MessageSink> sink) REPLICAS_LOCKED;
  void FlushLingering();

  ChunkStore& store_;
  Executor& background_;
  EventSink& events_;
  ChunkHost& host_;

  // The deferred work of the pass that holds the mutex.
  DeferredActions* deferred_ ABSL_GUARDED_BY(mutex) = nullptr;
  Thread thread_ ABSL_GUARDED_BY(mutex) = Thread::kAny;
  Chunks chunks_ ABSL_GUARDED_BY(mutex);
  absl::flat_hash_set<ChunkHandle> needs_tick_ ABSL_GUARDED_BY(mutex);
  uint64_t last_token_ ABSL_GUARDED_BY(mutex) = 0;
  absl::flat_hash_map<uint64_t, Stored> stored_calls_ ABSL_GUARDED_BY(mutex);
  // Sinks to flush at the next tick.
  absl::flat_hash_set<std::shared_ptr<MessageSink>> flush_later_ ABSL_GUARDED_BY(mutex);
  // Sinks that the scheduled FlushLingering call will flush.
  std::vector<std::shared_ptr<MessageSink>> lingering_ ABSL_GUARDED_BY(mutex);
};

// One pass through the engine. Holds the mutex for its lifetime, and runs the deferred work after
// releasing it.
class ABSL_SCOPED_LOCKABLE OpenReplicas::Pass {
 public:
  explicit Pass(OpenReplicas& replicas, Thread thread = Thread::kAny)
      ABSL_EXCLUSIVE_LOCK_FUNCTION(replicas.mutex)
      : replicas_(replicas) {
    replicas_.mutex.Lock();
    replicas_.deferred_ = &deferred_;
    replicas_.thread_ = thread;
  }
  ~Pass() ABSL_UNLOCK_FUNCTION() {
    for (auto& sink : deferred_.TakeLater()) replicas_.flush_later_.insert(std::move(sink));
    for (auto& sink : deferred_.TakeSoon()) replicas_.AddLingering(std::move(sink));
    if (replicas_.ticker != nullptr &&
        (replicas_.thread_ != Thread::kTicker || !replicas_.flush_later_.empty()))
      replicas_.ticker->Wake();
    replicas_.deferred_ = nullptr;
    if (on_broken_invariant != nullptr)
      for (const auto& [handle, chunk] : replicas_.chunks_) CheckIfEnabled(*chunk);
    replicas_.mutex.Unlock();
    deferred_.Run(replicas_.events_);
  }

 private:
  OpenReplicas& replicas_;
  DeferredActions deferred_;
};

}  // namespace appendfs
