#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "common/clock.h"
#include "common/ids.h"
#include "master/chunks/cluster/server_table.h"
#include "proto/registry.pb.h"

namespace appendfs {

// The state of one replica of a sealed or parked chunk.
enum class ReplicaHealth : uint8_t {
  // The replica is sealed with the right length and checksum, or parked at the right length and
  // epoch.
  kGood,
  kHolder,   // the replica has exactly the chunk's bytes, but has not confirmed the seal
  kStray,    // the replica is unsealed, too short or too long, and must be conformed
  kDamaged,  // the replica is unusable and must be rebuilt
  // Like kStray, for a replica that is too long. Its excess bytes are saved before it is deleted.
  kOverlong,
};

// The replica locations of a sealed or parked chunk. A parked chunk is treated like a sealed one
// until a client appends to it. There are millions of these, so each takes only 48 bytes including
// its key.
class SealedChunk {
 public:
  struct Replica {
    ServerSlot server = 0;
    ReplicaHealth health = ReplicaHealth::kGood;
    uint8_t mark = 0;  // ServerState::mark when the server confirmed the replica; else 0

    bool confirmed(const ServerState& by) const { return mark != 0 && mark == by.mark; }
    bool operator==(const Replica&) const = default;
  };
  static constexpr size_t kMaxReplicas = 6;

  SealedChunk() = default;
  explicit SealedChunk(const v1::Chunk& record)  // `record` must be SEALED or PARKED
      : SealedChunk(record.length(), record.crc32c(), Epoch(record.epoch()),
                    record.state() == v1::PARKED, record.tier()) {}
  SealedChunk(uint64_t length, uint32_t crc32c, Epoch epoch, bool parked = false,
              v1::ChunkTier tier = v1::TIER_LOCAL)
      : length_(static_cast<uint32_t>(length)),
        crc32c_(crc32c),
        epoch_(static_cast<uint32_t>(epoch.value())),
        parked_(parked),
        tier_(static_cast<uint8_t>(tier)) {}

  uint64_t length() const { return length_; }
  uint32_t crc32c() const { return crc32c_; }
  Epoch epoch() const { return Epoch(epoch_); }
  bool parked() const { return parked_; }
  v1::ChunkTier tier() const { return static_cast<v1::ChunkTier>(tier_); }
  // For a chunk in a ChunkTable, call ChunkTable::SetTier instead.
  void set_tier(v1::ChunkTier tier) { tier_ = static_cast<uint8_t>(tier); }
  // Returns true if the bucket has all bytes, so that the chunk survives without replicas.
  bool in_bucket() const { return tier() != v1::TIER_LOCAL; }
  bool cold() const { return tier() == v1::TIER_COLD; }
  bool only_in_bucket() const { return in_bucket() && count_ == 0; }
  // Records that the parked chunk was sealed in the metadata log. Its good replicas become kHolder
  // until they are sealed too. For a chunk in a ChunkTable, call ChunkTable::SealParked instead.
  void Seal();
  std::span<const Replica> replicas() const { return {replicas_.data(), count_}; }

  // Adds or replaces a replica. Returns false, without recording it, if all slots are taken.
  bool Set(const ServerState& server, ReplicaHealth health, bool confirmed = true);
  bool Drop(ServerSlot server);
  const Replica* Find(ServerSlot server) const;
  void Unconfirm(ServerSlot server);

  // Returns a copy without replicas. Does not read them, so another thread may be changing them.
  SealedChunk WithoutReplicas() const { return {length_, crc32c_, epoch(), parked_, tier()}; }
  // Returns a copy with only the state, the tier and the sorted replicas; see ChunkSummary.
  SealedChunk GroupKey() const;
  bool operator==(const SealedChunk&) const = default;
  template <class Hash>
  friend Hash AbslHashValue(Hash hash, const SealedChunk& chunk) {
    const auto [first, second, third] = std::bit_cast<std::array<uint64_t, 3>>(chunk.replicas_);
    return Hash::combine(std::move(hash), first, second, third, chunk.parked_, chunk.tier_);
  }

 private:
  uint32_t length_ = 0;  // in bytes; a chunk is at most 1 GiB
  uint32_t crc32c_ = 0;
  uint32_t epoch_ = 0;
  uint8_t count_ = 0;
  bool parked_ = false;
  uint8_t tier_ = v1::TIER_LOCAL;
  std::array<Replica, kMaxReplicas> replicas_;
};

// A B-tree with full nodes takes 56 bytes per chunk. A hash table takes up to 120, and twice that
// while it grows.
using SealedChunks = absl::btree_map<ChunkHandle, SealedChunk>;

// A chunk that accepts appends or is being recovered.
struct OpenChunk {
  struct Member {
    ServerId server;
    bool confirmed = true;  // the server has reported the replica since it last registered
    bool lagging = false;   // appends continue without this replica until the next epoch
  };

  v1::Chunk record;  // the chunk's record in the metadata log
  std::vector<Member> members;
  v1::ChunkHistory history;  // valid once the current recovery has logged its epoch
  Duration since{};          // when this master loaded, created or reopened the chunk
  ClientId writer;           // the last client that requested the chunk from this master, if any

  ChunkHandle handle() const { return ChunkHandle(record.handle()); }
  InodeId inode() const { return InodeId(record.inode()); }
  Epoch epoch() const { return Epoch(record.epoch()); }
  ServerId primary() const { return ServerId(record.primary_id()); }
  bool HasMember(ServerId server) const;
  bool IsLagging(ServerId server) const;
};

// Returns the health of a replica of a sealed or parked chunk, according to its server's report.
ReplicaHealth ClassifyReport(const SealedChunk& chunk, const v1::ReplicaReport& report);

class ChunkSummary;
class SealedChunkMap;

// All chunks of the cluster. Durable state comes from the tables and the log; replica locations
// come from the servers' reports. Not thread-safe.
//
// A caller may change the replicas of a SealedChunk through a returned pointer or reference. That
// permission expires when a sealed chunk is added, replaced or removed, when the sealed chunks are
// visited, and with UpdateSummary.
class ChunkTable {
 public:
  ChunkTable() { LoadSealed({}); }

  OpenChunk& AddOpen(const v1::Chunk& record, Duration now);
  // Adds a chunk in state SEALED or PARKED.
  SealedChunk& AddSealed(const v1::Chunk& record);
  // Replaces all sealed and parked chunks.
  void LoadSealed(SealedChunks chunks);
  // Like LoadSealed, but uses the map that a ChunkMapCache has lent.
  void UseSealed(std::shared_ptr<SealedChunkMap> map);
  // Applies SealedChunk::Seal to a chunk in the table.
  void SealParked(ChunkHandle handle);
  // Returns false if there is no such sealed chunk, or it already has the tier.
  bool SetTier(ChunkHandle handle, v1::ChunkTier tier);
  // Removes the open chunk. If it was sealed or parked, the caller adds it with AddSealed.
  void RemoveOpen(ChunkHandle handle);
  void RemoveSealed(ChunkHandle handle);

  bool Contains(ChunkHandle handle) const {
    return open_.contains(handle) || sealed_->contains(handle);
  }
  OpenChunk* FindOpen(ChunkHandle handle);
  const OpenChunk* FindOpen(ChunkHandle handle) const;
  OpenChunk* OpenOf(InodeId inode);
  SealedChunk* FindSealed(ChunkHandle handle);
  const SealedChunk* FindSealed(ChunkHandle handle) const;

  void ForEachOpen(absl::FunctionRef<void(OpenChunk&)> visit);
  void ForEachOpen(absl::FunctionRef<void(const OpenChunk&)> visit) const;
  // Visits the open chunks that have `server` as a member.
  void ForEachOpenOn(ServerId server, absl::FunctionRef<void(OpenChunk&)> visit);
  void ForEachSealed(absl::FunctionRef<void(ChunkHandle, SealedChunk&)> visit);
  // Visits up to `count` chunks, starting at handle `from`. Returns the handle to continue from, or
  // nullopt at the end.
  std::optional<ChunkHandle> ForSomeSealed(
      ChunkHandle from, size_t count, absl::FunctionRef<void(ChunkHandle, SealedChunk&)> visit);
  std::optional<ChunkHandle> ForSomeSealed(
      ChunkHandle from, size_t count,
      absl::FunctionRef<void(ChunkHandle, const SealedChunk&)> visit) const;
  void ForEachSealed(absl::FunctionRef<void(ChunkHandle, const SealedChunk&)> visit) const;
  // Returns the current summary of the sealed and parked chunks. Call it regularly, because the
  // table keeps a copy of each chunk that was accessed since the last call.
  const ChunkSummary& UpdateSummary();
  size_t open_count() const { return open_.size(); }
  size_t sealed_count() const { return sealed_->size(); }

 private:
  absl::flat_hash_map<ChunkHandle, std::unique_ptr<OpenChunk>> open_;
  absl::flat_hash_map<InodeId, ChunkHandle> open_by_inode_;
  absl::flat_hash_map<ServerId, absl::btree_set<ChunkHandle>> open_by_server_;
  std::shared_ptr<SealedChunkMap> sealed_map_;
  SealedChunks* sealed_ = nullptr;  // the chunks in `sealed_map_`
};

}  // namespace appendfs
