#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "chunkserver/core/messages.h"
#include "chunkserver/store/chunk_store.h"
#include "proto/meta_log.pb.h"
#include "tests/sim/world.h"

namespace appendfs::sim {

// Checks the chunk invariants of docs/design/testing.md. Tracks what each server has claimed about
// each chunk, and derives from that what is committed. After every event it checks the chunks that
// the event touched. Its only inputs are store completions, messages of primaries and operations in
// the master's log. A violation fails the run through Kernel::Fail.
//
// The files of a rotated log count as one: inodes are log ids, and offsets are those in the log.
class InvariantChecker {
 public:
  explicit InvariantChecker(World& world) : world_(world) {}

  // --- notifications from the nodes --------------------------------------------
  // Called when the replica's state in the store of `server` has changed.
  void Touched(ServerNode& server, ChunkHandle handle) { touched_.emplace(&server, handle); }
  // Called when the server has opened its store, at first or after a crash.
  void Started(ServerNode& server);
  void Stopped(ServerNode& server) {
    std::erase_if(touched_, [&](const auto& what) { return what.first == &server; });
  }
  void Deleting(ServerNode& server, ChunkHandle handle);
  void Deleted(ServerNode& server, ChunkHandle handle);
  // Called when the server claims that its replica has exactly the bytes of a recovery. They count
  // again from then on, and are compared with those of the other replicas.
  void Conformed(ServerNode& server, ChunkHandle handle) {
    chunks_[handle].replicas[&server].left_behind.reset();
  }
  // Called when the server has responded to a fence.
  void Promised(ServerNode& server, ChunkHandle handle, Epoch epoch, uint64_t length);
  // Called when a primary sends a COMMIT to a replica, or a response to a client.
  void Commits(ServerNode& server, const Commit& commit);
  void Answers(ServerNode& server, ClientId client, const ClientOutcome& outcome);
  // Called when an operation is durable in the master's log.
  void Logged(const v1::MetaOp& op);

  // Checks the replicas that have changed. Called after every event.
  void Check();

  // The bytes of a chunk that are known to be committed, and their position in the file.
  struct Committed {
    ChunkHandle handle;
    uint64_t base_offset = 0;
    std::string_view bytes;
  };
  // Returns the number of recoveries of the file's chunks in the master's log so far.
  uint64_t Recoveries(InodeId inode) const;
  InodeId InodeOf(ChunkHandle handle) const;
  // Returns the file of the log that has the byte at `offset`, or else its current file.
  InodeId FileAt(InodeId log, uint64_t offset) const;
  // Returns the chunk in which the byte at `offset` is committed, if there is one.
  std::optional<Committed> Find(InodeId inode, uint64_t offset) const;
  // Bytes can be committed or agreed on while no server that has them is up: two replicas may vote
  // and die before the primary has synced its own copy. The checker does not know their contents
  // yet. If the byte at `offset` is one of those, returns the end of that range, otherwise nullopt.
  std::optional<uint64_t> UnknownUntil(InodeId inode, uint64_t offset) const;

 private:
  // The latest state that one server reported for a replica. It remains valid while the server is
  // down.
  struct Replica {
    bool present = false, damaged = false, sealed = false;
    bool deleting = false, deleted = false;  // on the master's command
    uint64_t deleting_boot = 0;              // boot in which the deletion was ordered
    Epoch epoch;
    uint64_t durable = 0;
    uint64_t compared = 0;  // bytes verified against the committed data
    uint64_t boot = 0;
    // Set if the chunk continued from this length in an epoch that this replica missed. Any bytes
    // that the replica has beyond it, such as a copy from an abandoned recovery, do not count.
    std::optional<uint64_t> left_behind;
    // If the chunk continues without this replica several times, the first length counts.
    void LeaveBehind(uint64_t at) { left_behind = std::min(at, left_behind.value_or(at)); }
    bool LeftBehindAt(uint64_t length) const { return left_behind && length > *left_behind; }
  };
  struct Chunk {
    InodeId inode;
    uint64_t base_offset = 0;
    uint64_t log_offset = 0;  // of the chunk's file
    std::string committed;
    std::vector<uint64_t> seconds;  // the append time of each committed byte that was compared
    std::vector<uint64_t> stamps;   // likewise
    uint64_t claimed = 0;           // durable on a quorum and committed by a primary
    uint64_t parsed = 0;            // bytes passed to History
    Epoch epoch;                    // in the master's log
    std::optional<uint64_t> sealed;
    Epoch resume_epoch;  // older epochs must not commit past `resume_length`
    uint64_t resume_length = 0;
    bool merged = false;  // its bytes now belong to a merged chunk
    std::map<ServerNode*, Replica> replicas;
    // The server that committed in each epoch, and its boot.
    std::map<Epoch, std::pair<ServerNode*, uint64_t>> committer;
  };

  void CheckReplica(ServerNode& server, ChunkHandle handle);
  void UpdateReplica(ServerNode& server, ChunkHandle handle, const ReplicaState& state);
  // Checks that the replica has the same times for the bytes [from, to) as all others.
  void CheckTimes(ServerNode& server, ChunkHandle handle, uint64_t from, uint64_t to);
  // Checks that a restart has not silently lost anything that was durable.
  void CheckRestarted(ServerNode& server, ChunkHandle handle, const Replica& before,
                      const ReplicaState* now);
  void Extend(ChunkHandle handle, uint64_t length, ServerNode& from, const char* why);
  // Returns the number of servers that last reported at least `length` bytes. Servers with
  // corrupted disks always count, because they may have lost the bytes afterwards.
  int Holders(const Chunk& chunk, uint64_t length) const;
  std::string Describe(const Chunk& chunk) const;
  void Allocated(const v1::AllocateChunkOp& op);
  void Rotated(InodeId file);
  void Sealed(const v1::SealChunkOp& op);
  void Merged(const v1::MergeChunksOp& op);
  // Handles a chunk that was reopened or parked, and so continues in `epoch` from `length`.
  void Resumed(ChunkHandle handle, Epoch epoch, uint64_t length, bool reopened);
  // Handles a length that is recorded in the master's log.
  void Agreed(ChunkHandle handle, uint64_t length, const char* how);
  template <class... Args>
  void Fail(ChunkHandle handle, const Args&... args) {
    world_.kernel.Fail(StrCat("chunk=", handle, " ", args..., Describe(chunks_[handle])));
  }

  World& world_;
  std::map<ChunkHandle, Chunk> chunks_;
  std::map<InodeId, std::map<uint64_t, ChunkHandle>> files_;  // by base offset
  std::map<ChunkHandle, InodeId> owners_;
  std::map<InodeId, std::map<uint64_t, InodeId>> successors_;  // by log and log offset
  std::map<InodeId, uint64_t> recoveries_;
  std::set<std::pair<ServerNode*, ChunkHandle>> touched_;
  std::map<std::tuple<InodeId, ClientId, Sequence>, FileOffset> answers_;
};

}  // namespace appendfs::sim
