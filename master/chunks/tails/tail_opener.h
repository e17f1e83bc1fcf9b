#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "common/clock.h"
#include "common/ids.h"
#include "common/status.h"
#include "master/chunks/cluster/chunk_table.h"
#include "master/chunks/recovery/chunk_recovery.h"
#include "master/chunks/tails/chunk_creation.h"
#include "master/state/dormant_entries.h"
#include "proto/chunkserver.pb.h"
#include "proto/master.pb.h"
#include "proto/meta_log.pb.h"

namespace appendfs {

// Provides files with a chunk to append to: waits for the recovery of a failed chunk, or creates
// the next one. Concurrent requests for one inode share a single run. A pure state machine: its
// owner, the Host, executes its requests and reports each result later, never from inside the call.
class TailOpener {
 public:
  using Done = absl::AnyInvocable<void(absl::StatusOr<v1::Chunk>) &&>;

  class Host {
   public:
    virtual ~Host() = default;
    virtual OpenChunk* OpenChunkOf(InodeId inode) = 0;
    // Returns the chunk's recovery, or null if it is not being recovered.
    virtual const ChunkRecovery* RecoveryOf(const OpenChunk& chunk) = 0;
    // Recovers a chunk that has failed for a waiting client. With `full`, the chunk is sealed. If a
    // recovery is already running, it learns that a client is waiting.
    virtual void Recover(OpenChunk& chunk, std::string_view why, bool full) = 0;
    // Reads the inode, then calls OnInode or OnInodeChanged. If the file's last chunk is parked,
    // its reopening has started by then, and OpenChunkOf returns it. `writers` are the waiting
    // clients.
    virtual void ReadInode(InodeId inode, std::vector<ClientId> writers) = 0;
    virtual absl::StatusOr<ChunkPlacement> Place(PrimaryHint hint) = 0;
    // Returns a new handle. If none is available, returns an invalid one and calls OnHandles later.
    virtual ChunkHandle TakeHandle() = 0;
    virtual uint64_t chunk_bytes() const = 0;
    virtual uint64_t WallNanos() const = 0;
    // Sends `item` to each member of the placement, and calls OnCreateAnswer with each result.
    virtual void CreateReplicas(const ChunkPlacement& placement,
                                v1::CreateChunksRequest::Item item) = 0;
    // Deletes the replicas of a chunk that will not be used.
    virtual void DiscardReplicas(const ChunkCreation& creation) = 0;
    // Logs `op`, then calls OnAllocated. On success, OpenChunkOf returns the chunk by then.
    virtual void Allocate(const ChunkCreation& creation, v1::AllocateChunkOp op) = 0;
    virtual bool IsAlive(ServerId server) const = 0;
    virtual bool SessionIsLive(ClientId client) const = 0;
    virtual void Answer(Done done, absl::StatusOr<v1::Chunk> answer) = 0;
  };

  explicit TailOpener(Host& host) : host_(host) {}

  // Requests a chunk to append to. Calls `done` by `deadline`, which is in monotonic time.
  void Open(const v1::OpenTailRequest& request, Duration deadline, Done done, Duration now);

  // Keeps the inode's requests waiting until Release or `deadline`, and has its open chunk sealed.
  // Calls `done`, with an empty chunk, once the inode has no open chunk.
  void Hold(InodeId inode, Duration deadline, Done done, Duration now);
  void Release(InodeId inode, Duration now);

  // Called when the inode's open chunk was sealed, parked, dropped or reopened.
  void OnChunkSettled(InodeId inode, Duration now);
  // Takes the result of ReadInode; `record` is nullopt if the inode does not exist. `bytes_left` is
  // how much the file's quota still allows. `moves` have been applied to the dedup table in
  // `record`.
  void OnInode(InodeId inode, absl::StatusOr<std::optional<v1::InodeRecord>> record, Duration now,
               uint64_t bytes_left = UINT64_MAX, DormantMoves moves = {});
  // Called instead of OnInode if the inode has changed since it was read.
  void OnInodeChanged(InodeId inode);
  // Called when the inode's open chunk accepts no more appends. `expected` is the file's state once
  // everything in that chunk is committed. The next chunk is created right away, and used if a
  // client requests it soon.
  void OnEnding(InodeId inode, const v1::InodeRecord& expected, PrimaryHint hint, Duration now);
  // Returns the operation that allocates a prepared first chunk, if its replicas exist. The caller
  // logs it and calls OnAllocated, or else ReturnFirstChunk.
  std::optional<v1::AllocateChunkOp> TakeFirstChunk(InodeId inode, Duration now);
  void ReturnFirstChunk(InodeId inode, Duration now);
  // Fails the waiting requests for an inode that can no longer be appended to.
  void Refuse(InodeId inode, const absl::Status& why);
  void OnHandles(Duration now);
  void OnCreateAnswer(InodeId inode, ChunkHandle handle, ServerId server,
                      const absl::Status& status, Duration now);
  void OnAllocated(InodeId inode, ChunkHandle handle, const absl::Status& status, Duration now);
  void OnTick(Duration now);

  // What the waiting requests for an inode have queued.
  struct Demand {
    bool has_records = false;     // false if the master only opens the tail in advance
    uint64_t returned_bytes = 0;  // see OpenTailRequest
  };
  Demand DemandOf(InodeId inode);
  // Returns the capacity of a new chunk, if the file's quota allows `bytes_left`.
  uint64_t CapacityFor(uint64_t bytes_left) const;
  // Returns true if the inode may be about to get a chunk.
  bool IsOpening(InodeId inode) const {
    const auto run = runs_.find(inode);
    return run != runs_.end() && run->second->state != State::kIdle;
  }

  size_t runs() const { return runs_.size(); }

 private:
  struct Waiter {
    ClientId client;
    ChunkHandle failed_handle;
    Epoch failed_epoch;
    v1::Reason failed_reason;
    Duration deadline;
    Done done;
    Demand demand;
    bool is_dormant;
  };
  enum class State {
    kIdle,        // there is an open chunk, or its recovery is awaited
    kReading,     // reading the inode
    kPlacing,     // waiting for a handle and for servers
    kCreating,    // creating the replicas
    kAllocating,  // logging the new chunk
  };
  // A chunk that was created before its predecessor was sealed.
  struct PreallocatedChunk {
    uint64_t begins_at = 0;  // file offset of the chunk's first byte
    uint64_t capacity = 0;
    std::unique_ptr<ChunkCreation> creation;
    Duration until{};
  };
  struct HeldTail {
    Duration deadline{};
    Done done;  // null once it has been called
  };
  struct Run {
    InodeId inode;
    State state = State::kIdle;
    std::vector<Waiter> waiters;
    v1::InodeRecord record;
    DormantMoves moves;
    // Until then, dormant clients do not end the open chunk.
    std::optional<Duration> next_wake;
    uint64_t capacity = 0;  // capacity of the chunk to create, in bytes
    std::unique_ptr<ChunkCreation> creation;
    std::optional<PreallocatedChunk> preallocated;
    std::optional<HeldTail> hold;
    Duration retry{};         // when to retry the placement
    absl::Status last_error;  // why the run is not making progress
  };

  // Any of the following methods may finish the run. The caller then erases the run with
  // EraseIfDone.
  void Advance(Run& run, Duration now);
  void AdvanceHold(Run& run);
  void EndHold(Run& run);
  void AnswerOpen(Run& run, OpenChunk& chunk);
  void Place(Run& run, Duration now);
  std::unique_ptr<ChunkCreation> Create(InodeId inode, const v1::InodeRecord& file,
                                        uint64_t capacity, ChunkHandle handle,
                                        ChunkPlacement placement);
  void DropPreallocated(Run& run);
  // Returns false if a server of the run's preallocated chunk has been lost since its creation.
  bool HasLiveReplicas(const Run& run) const;
  static v1::AllocateChunkOp BeginAllocation(Run& run);
  void EvaluateCreation(Run& run, Duration now);
  void Fail(Run& run, const absl::Status& status);
  void Expire(Run& run, Duration now);
  Run* Find(InodeId inode);
  void EraseIfDone(InodeId inode);

  Host& host_;
  absl::flat_hash_map<InodeId, std::unique_ptr<Run>> runs_;
};

}  // namespace appendfs
