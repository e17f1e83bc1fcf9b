#pragma once

#include <cstddef>
#include <functional>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "chunkserver/engine/engine.h"
#include "chunkserver/engine/membership.h"
#include "chunkserver/engine/replica_reconciler.h"
#include "common/ids.h"
#include "common/util/worker_pool.h"
#include "proto/chunkserver.pb.h"
#include "proto/presence.pb.h"

namespace appendfs {

// Tracks the chunks of Conform commands from arrival to completion, because a command may wait long
// for a thread. If the master times out meanwhile, it orders the replica deleted. Without this
// tracking the deletion would succeed, the command would create the replica afterwards, and the
// master would not know of it. Thread-safe.
class PendingCopies {
 public:
  // Marks the chunks of one command as pending for the lifetime of this object.
  class Command {
   public:
    Command(PendingCopies& owner, std::vector<ChunkHandle> chunks);
    ~Command();
    Command(const Command&) = delete;
    Command& operator=(const Command&) = delete;

   private:
    PendingCopies& owner_;
    const std::vector<ChunkHandle> chunks_;
  };

  bool Contains(ChunkHandle chunk) const;

 private:
  mutable absl::Mutex mutex_;
  absl::flat_hash_map<ChunkHandle, int> commands_ ABSL_GUARDED_BY(mutex_);
};

// Handles the master's commands: checks their origin, executes them, and responds when their
// effects are durable. Each item of a command has its own result; the call itself fails only if the
// whole command is rejected. Thread-safe. Conform blocks and may take long, so it runs on dedicated
// threads.
class CommandHandler {
 public:
  // The maximum size of a fence response: what fits into a frame, with some headroom. An item that
  // does not fit is reported as failed, and the master retries it later.
  static constexpr size_t kFenceAnswerBytes = 48 << 20;

  CommandHandler(Engine& engine, ChunkStore& store, ReplicaReconciler& reconciler,
                 Membership& membership, size_t fence_answer_bytes = kFenceAnswerBytes);

  // The commands are asynchronous, so that one stalled disk does not block threads that the other
  // disks need. The callback runs once, with no locks held, either inside the call or on a store
  // thread.
  template <class Response>
  using Answer = absl::AnyInvocable<void(absl::StatusOr<Response>) &&>;
  void CreateChunks(const v1::CreateChunksRequest& request,
                    Answer<v1::CreateChunksResponse> answer);
  void Fence(const v1::FenceRequest& request, Answer<v1::FenceResponse> answer);
  void OpenChunks(const v1::OpenChunksRequest& request, Answer<v1::OpenChunksResponse> answer);
  void DeleteChunks(const v1::DeleteChunksRequest& request,
                    Answer<v1::DeleteChunksResponse> answer);
  // Runs the command on `copies` when a thread is free. From now until it finishes, DeleteChunks
  // returns NOT_READY for its chunks. Likewise, this command returns NOT_READY for chunks that are
  // being deleted.
  void Conform(v1::ConformRequest request, WorkerPool& copies, Answer<v1::ConformResponse> answer);
  // Blocking versions of the commands.
  absl::Status CreateChunks(const v1::CreateChunksRequest& request,
                            v1::CreateChunksResponse& response);
  absl::Status Fence(const v1::FenceRequest& request, v1::FenceResponse& response);
  absl::Status OpenChunks(const v1::OpenChunksRequest& request, v1::OpenChunksResponse& response);
  absl::Status DeleteChunks(const v1::DeleteChunksRequest& request,
                            v1::DeleteChunksResponse& response);

  absl::Status Conform(const v1::ConformRequest& request, v1::ConformResponse& response);
  absl::Status Inspect(const v1::InspectRequest& request, v1::InspectResponse& response);
  // Handles a master's announcement that it is the leader. Does not block.
  absl::Status HandleLeaderAnnouncement(const v1::GreetRequest& request,
                                        v1::GreetResponse& response);
  // The callback runs for each announcement of a new leader, until this server has registered with
  // that leader. Set it before the first command.
  using NewLeaderCallback = std::function<void(const v1::GreetRequest&)>;
  void SetNewLeaderCallback(NewLeaderCallback callback) { on_new_leader_ = std::move(callback); }
  // Reports this server's cluster, id and start id. Does not check the caller's cluster, because
  // the purpose of the request is to find out which server this is.
  absl::Status Presence(const v1::PresenceRequest& request, v1::PresenceResponse& response);

 private:
  // Returns NOT_READY if the chunk's disk is unresponsive. Otherwise all other items of the same
  // command would have to wait for that disk.
  absl::Status CheckDisk(ChunkHandle handle) const;
  absl::Status Conform(ConformCommand command, bool report_sha256, v1::ConformResponse::Item& item);
  template <class Request, class Response>
  absl::Status WaitFor(void (CommandHandler::*command)(const Request&, Answer<Response>),
                       const Request& request, Response& response);

  Engine& engine_;
  ChunkStore& store_;
  ReplicaReconciler& reconciler_;
  Membership& membership_;
  PendingCopies pending_copies_;
  const size_t fence_answer_bytes_;
  NewLeaderCallback on_new_leader_;
};

}  // namespace appendfs
