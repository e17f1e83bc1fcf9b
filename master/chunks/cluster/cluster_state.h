#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/ids.h"
#include "common/status.h"
#include "master/base/events.h"
#include "master/chunks/chunk_manager.h"
#include "master/chunks/cluster/chunk_map_cache.h"
#include "master/chunks/cluster/chunk_table.h"
#include "master/chunks/cluster/command_sender.h"
#include "master/chunks/cluster/server_client.h"
#include "master/chunks/cluster/server_table.h"
#include "master/tables/kv.h"
#include "master/tables/meta_log.h"

namespace appendfs {

// Marks a function, in any component of the chunk manager, that requires the cluster mutex.
#define CLUSTER_LOCKED ABSL_EXCLUSIVE_LOCKS_REQUIRED(&ClusterState::mutex)

// The state that the components of the chunk manager share: the server and chunk tables, the single
// mutex that guards these and every component, and access to the metadata log, the chunkservers and
// callers' callbacks. Owned by the chunk manager.
//
// No outside code is called with the mutex held: outgoing calls are posted to the executor, and
// their completion callbacks take the mutex again.
class ClusterState {
 public:
  // Owned dependencies that tests replace with fakes.
  struct Dependencies {
    std::unique_ptr<ServerClient> client;
    std::unique_ptr<Executor> executor;
  };
  ClusterState(const ChunkManagerOptions& options, MetaLog& log, const SessionTable& sessions,
               const Clock& clock, uint64_t incarnation, std::string uuid,
               Dependencies dependencies);
  ~ClusterState() { Stop(); }

  // Cancels all work in flight. No callback runs after this returns, so the components can be
  // destroyed. The log must be stopped first.
  void Stop();

  // Loads the servers from `tables`, and the chunks from `loaded`.
  absl::Status Load(const KeyValueReader& tables, LoadedChunks loaded) CLUSTER_LOCKED;

  const ChunkManagerOptions& options() const { return options_; }
  const SessionTable& sessions() const { return sessions_; }
  const std::string& uuid() const { return uuid_; }
  uint64_t incarnation() const { return incarnation_; }
  // Returns the origin for a command, without the fields that identify the target server.
  v1::CommandOrigin origin() const;
  // Sets the position of the metadata in a message to a chunkserver, once SharePosition was called.
  template <class Message>
  void AddPosition(Message& message) const {
    if (auto position = SharedPosition()) *message.mutable_position() = *std::move(position);
  }
  void SharePosition() { shares_position_ = true; }
  bool shares_position() const { return shares_position_; }
  // Called when the metadata turns out to be an old copy. For the rest of this leadership the
  // master stays in safe mode and sends no commands. `why` is shown to operators.
  void HaltForRollback(std::string why) CLUSTER_LOCKED;
  // The argument of HaltForRollback; empty if it was not called.
  const std::string& rollback() const CLUSTER_LOCKED { return rollback_; }
  // Returns whether replicas may be deleted. They may not in safe mode, because only a server that
  // has registered here refuses the commands of an earlier leader, nor without the leader lease.
  bool MayDelete() const CLUSTER_LOCKED { return !safe_mode && options_.lease->Leads(); }
  Duration started() const { return started_; }
  Duration Now() const { return clock_.Monotonic(); }
  uint64_t WallNanos() const { return clock_.WallNanos(); }

  // --- open chunks, with their per-server counts -----------------------------------------
  OpenChunk& AddOpen(const v1::Chunk& record) CLUSTER_LOCKED;
  // Replaces the chunk's record with the one that was just logged.
  void UpdateOpen(OpenChunk& chunk, const v1::Chunk& record) CLUSTER_LOCKED;
  void RemoveOpen(OpenChunk& chunk) CLUSTER_LOCKED;

  // --- outgoing calls ------------------------------------------------------------------
  using ProposeCallback = absl::AnyInvocable<void(absl::StatusOr<v1::MetaResult>) &&>;
  // Proposes `op` to the metadata log. `done` runs with the mutex held, and gets an error status if
  // the operation was refused.
  void Propose(v1::MetaOp op, ProposeCallback done);
  std::unique_ptr<KeyValueReader> Snapshot() const { return log_.Snapshot(); }

  // Sends one command item to a server (see CommandSender for the item types). `done` runs with the
  // mutex held.
  template <class Item, class Done>
  void Send(ServerId server, Item item, Done done) CLUSTER_LOCKED {
    const ServerState& to = *servers.Find(server);
    Post([this, target = CommandTarget{to.id, to.address, to.registration, to.start_id},
          item = std::move(item), done = std::move(done)]() mutable {
      sender_.Send(target, std::move(item), [this, done = std::move(done)](auto answer) mutable {
        absl::MutexLock lock(&mutex);
        std::move(done)(std::move(answer));
      });
    });
  }
  // Reconnects to a server that has just registered. `restarted` means that it is a new process;
  // see CommandSender::Restarted.
  void Reconnect(ServerId server, std::string address, bool restarted);
  // For queries, as opposed to commands. Do not call the client with the mutex held.
  ServerClient& client() { return *client_; }

  // Runs a caller's callback later, without the mutex.
  template <class Done, class Value>
  void Answer(Done done, Value value) {
    Post([done = std::move(done), value = std::move(value)]() mutable {
      std::move(done)(std::move(value));
    });
  }

  // Runs `work` later, without the mutex. Work posted from one thread runs in order.
  void Post(absl::AnyInvocable<void() &&> work);
  void PostAfter(Duration delay, absl::AnyInvocable<void() &&> work);

  ClusterEvents& events() const { return *options_.events; }
  // Called when a chunkserver follows masters of a higher generation. Runs `on_superseded` once.
  void OnSuperseded(const absl::Status& why) CLUSTER_LOCKED;

  // Emits an event with the text "chunkserver N (address) WHAT".
  void EmitServerEvent(std::string_view kind, ClusterEvent::Level level, ServerId server,
                       std::string_view what) const CLUSTER_LOCKED;

  // Sleeps briefly so that waiting threads get the mutex. Call it without the mutex, between steps
  // of a long operation: a thread that unlocks and immediately locks again would starve the
  // waiters.
  static void YieldMutex();

  mutable absl::Mutex mutex;
  ServerTable servers ABSL_GUARDED_BY(mutex);
  ChunkTable chunks ABSL_GUARDED_BY(mutex);
  // True while waiting for the chunkservers' reports. Nothing is repaired or deleted in safe mode.
  bool safe_mode ABSL_GUARDED_BY(mutex) = true;

 private:
  void CountReplicas(const OpenChunk& chunk, int difference) CLUSTER_LOCKED;
  std::optional<v1::MetadataPosition> SharedPosition() const;

  const ChunkManagerOptions options_;
  const std::string uuid_;
  const uint64_t incarnation_;
  MetaLog& log_;
  const SessionTable& sessions_;
  const Clock& clock_;
  const Duration started_;
  bool superseded_ ABSL_GUARDED_BY(mutex) = false;
  std::string rollback_ ABSL_GUARDED_BY(mutex);
  std::atomic<bool> shares_position_{false};

  std::unique_ptr<ServerClient> client_;
  CommandSender sender_;
  absl::Mutex posting_;
  std::unique_ptr<Executor> executor_;
  bool stopped_ ABSL_GUARDED_BY(posting_) = false;
};

}  // namespace appendfs
