#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "common/clock.h"
#include "common/ids.h"
#include "master/chunks/cluster/server_table.h"
#include "proto/registry.pb.h"

namespace appendfs {

// How a replica of a sealed or parked chunk stands.
enum class ReplicaHealth : uint8_t {
  kGood,     // sealed, with the chunk's length and checksum; or parked, at its length and epoch
  kHolder,   // holds exactly the chunk's bytes, but has not confirmed that they are sealed
  kStray,    // unsealed, short or long: to be conformed
  kDamaged,  // of no use: to be rebuilt
};

// Where a sealed chunk is, or a parked one: that is like a sealed one until
// somebody appends. 48 bytes with its key: there are many.
class SealedChunk {
 public:
  struct Replica {
    ServerSlot server = 0;
    ReplicaHealth health = ReplicaHealth::kGood;
    uint8_t mark = 0;  // of the registration that has confirmed it; 0: of none

    bool confirmed(const ServerState& by) const { return mark != 0 && mark == by.mark; }
  };
  static constexpr size_t kMaxReplicas = 6;

  SealedChunk() = default;
  explicit SealedChunk(const v1::Chunk& record)  // SEALED or PARKED
      : SealedChunk(record.length(), record.crc32c(), Epoch(record.epoch()),
                    record.state() == v1::PARKED) {}
  SealedChunk(uint64_t length, uint32_t crc32c, Epoch epoch, bool parked = false)
      : length_(static_cast<uint32_t>(length)),
        crc32c_(crc32c),
        epoch_(static_cast<uint32_t>(epoch.value())),
        parked_(parked) {}

  uint64_t length() const { return length_; }
  uint32_t crc32c() const { return crc32c_; }
  Epoch epoch() const { return Epoch(epoch_); }
  bool parked() const { return parked_; }
  // In the log, that is: its good replicas are still to be told.
  void Seal();
  std::span<const Replica> replicas() const { return {replicas_.data(), count_}; }

  // Adds or replaces. False: there is no room, the replica stays unknown.
  bool Set(const ServerState& server, ReplicaHealth health, bool confirmed = true);
  bool Drop(ServerSlot server);
  const Replica* Find(ServerSlot server) const;
  void Unconfirm(ServerSlot server);

 private:
  uint32_t length_ = 0;  // bytes: a chunk has 1 GiB at most
  uint32_t crc32c_ = 0;
  uint32_t epoch_ = 0;
  uint8_t count_ = 0;
  bool parked_ = false;
  std::array<Replica, kMaxReplicas> replicas_;
};

// Nodes full of neighbours take 56 bytes per chunk, a hash table up to 120, and all of
// it twice whenever it grows.
using SealedChunks = absl::btree_map<ChunkHandle, SealedChunk>;

// A chunk that grows, or is being recovered.
struct OpenChunk {
  struct Member {
    ServerId server;
    bool confirmed = true;  // under the server's present registration
    bool lagging = false;   // the others go on without it, until the next epoch
  };

  v1::Chunk record;  // as logged
  std::vector<Member> members;
  Duration since{};  // known to this master, or reopened
  ClientId writer;   // who asked for it last; none: nobody has asked this master

  ChunkHandle handle() const { return ChunkHandle(record.handle()); }
  InodeId inode() const { return InodeId(record.inode()); }
  Epoch epoch() const { return Epoch(record.epoch()); }
  ServerId primary() const { return ServerId(record.primary_id()); }
  bool HasMember(ServerId server) const;
  bool IsLagging(ServerId server) const;
};

// What a server's report says about its replica of a sealed or parked chunk.
ReplicaHealth JudgeReport(const SealedChunk& chunk, const v1::ReplicaReport& report);

// Every chunk of the cluster. Durable facts come from the tables and the log,
// locations from the servers. Not thread-safe.
class ChunkTable {
 public:
  OpenChunk& AddOpen(const v1::Chunk& record, Duration now);
  // SEALED or PARKED.
  SealedChunk& AddSealed(const v1::Chunk& record);
  // All of them.
  void LoadSealed(SealedChunks chunks) { sealed_ = std::move(chunks); }
  // The open chunk is forgotten; its sealed successor, if any, is added anew.
  void RemoveOpen(ChunkHandle handle);
  void RemoveSealed(ChunkHandle handle) { sealed_.erase(handle); }

  bool Knows(ChunkHandle handle) const {
    return open_.contains(handle) || sealed_.contains(handle);
  }
  OpenChunk* FindOpen(ChunkHandle handle);
  const OpenChunk* FindOpen(ChunkHandle handle) const;
  OpenChunk* OpenOf(InodeId inode);
  SealedChunk* FindSealed(ChunkHandle handle);
  const SealedChunk* FindSealed(ChunkHandle handle) const;

  void ForEachOpen(absl::FunctionRef<void(OpenChunk&)> visit);
  void ForEachOpen(absl::FunctionRef<void(const OpenChunk&)> visit) const;
  void ForEachSealed(absl::FunctionRef<void(ChunkHandle, SealedChunk&)> visit);
  // `count` of them, those from `from` on. Where to go on; none: that was all.
  std::optional<ChunkHandle> ForSomeSealed(
      ChunkHandle from, size_t count, absl::FunctionRef<void(ChunkHandle, SealedChunk&)> visit);
  std::optional<ChunkHandle> ForSomeSealed(
      ChunkHandle from, size_t count,
      absl::FunctionRef<void(ChunkHandle, const SealedChunk&)> visit) const;
  void ForEachSealed(absl::FunctionRef<void(ChunkHandle, const SealedChunk&)> visit) const;
  size_t open_count() const { return open_.size(); }
  size_t sealed_count() const { return sealed_.size(); }

 private:
  absl::flat_hash_map<ChunkHandle, std::unique_ptr<OpenChunk>> open_;
  absl::flat_hash_map<InodeId, ChunkHandle> open_by_inode_;
  SealedChunks sealed_;
};

}  // namespace appendfs
