#pragma once

#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "master/chunks/cluster/cluster_state.h"
#include "master/chunks/cluster/handle_allocator.h"
#include "master/chunks/recovery/recovery_driver.h"
#include "master/chunks/recovery/recovery_result.h"
#include "master/chunks/repair/gc_driver.h"
#include "master/chunks/tails/quota_grants.h"
#include "master/chunks/tails/quota_overruns.h"
#include "master/chunks/tails/tail_opener.h"
#include "proto/registry.pb.h"

namespace appendfs {

// Drives the TailOpener: connects it to the tables, the metadata log and the chunkservers. Guarded
// by the cluster mutex.
class TailDriver final : private TailOpener::Host {
 public:
  TailDriver(ClusterState& cluster, HandleAllocator& handle_allocator,
             RecoveryDriver& recovery_driver, GcDriver& gc_driver)
      : cluster_(cluster),
        handle_allocator_(handle_allocator),
        recovery_driver_(recovery_driver),
        gc_driver_(gc_driver),
        opener_(*this) {}

  // Implements ChunkManager::OpenTail.
  void Open(const v1::OpenTailRequest& request, Duration deadline,
            ChunkManager::TailDone done) CLUSTER_LOCKED;
  // Implements ChunkManager::PrepareFirstChunk, as if an empty previous chunk were ending.
  void PrepareFirstChunk(InodeId inode, ClientId writer) CLUSTER_LOCKED {
    opener_.OnEnding(inode, v1::InodeRecord(), {.writer = writer}, cluster_.Now());
  }
  // Implement the ChunkManager's methods of these names.
  std::optional<v1::AllocateChunkOp> TakeFirstChunk(InodeId inode,
                                                    std::span<const Quota> quotas) CLUSTER_LOCKED;
  void ReviewQuotas() CLUSTER_LOCKED { is_review_due_ = true; }
  void OnFirstChunk(const v1::AllocateChunkOp& taken, const v1::Chunk& tail) CLUSTER_LOCKED;
  // Implement ChunkManager::HoldTail and ReleaseTail.
  void Hold(InodeId inode, ChunkManager::TailDone done) CLUSTER_LOCKED;
  void Release(InodeId inode) CLUSTER_LOCKED { opener_.Release(inode, cluster_.Now()); }
  // Implements ChunkManager::FenceTail.
  bool Fence(InodeId inode, TailEpoch& ending) CLUSTER_LOCKED;
  // Implements ChunkManager::EndFile for a chunk that is open. Otherwise does nothing.
  void EndFile(const v1::Chunk& tail) CLUSTER_LOCKED;
  void OnSettled(const RecoveryResult& chunk) CLUSTER_LOCKED;
  // Called when a chunk's primary reports that the chunk is full, possibly with its final state.
  void OnFull(OpenChunk& chunk, const v1::ServerEvent& event) CLUSTER_LOCKED;
  void OnHandles() CLUSTER_LOCKED { opener_.OnHandles(cluster_.Now()); }
  void OnTick(Duration now) CLUSTER_LOCKED;
  std::vector<uint64_t> QuotasWithRefusals() const CLUSTER_LOCKED {
    return overruns_.RecentlyRefusing(cluster_.Now());
  }

 private:
  OpenChunk* OpenChunkOf(InodeId inode) override CLUSTER_LOCKED;
  const ChunkRecovery* RecoveryOf(const OpenChunk& chunk) override CLUSTER_LOCKED;
  void Recover(OpenChunk& chunk, std::string_view why, bool full) override CLUSTER_LOCKED;
  void ReadInode(InodeId inode, std::vector<ClientId> writers) override;
  // Returns true if a new chunk would have a much smaller dedup table than this parked one.
  bool HasManySilentSpools(const v1::ChunkRecord& parked) const;
  // Returns the capacity for the file's next chunk. `within_quota` is the result of CheckQuota.
  absl::StatusOr<uint64_t> AdmitGrowth(const v1::InodeRecord& file, std::span<const Quota> quotas,
                                       const absl::Status& within_quota) CLUSTER_LOCKED;
  // Grants the file the room that is left in its open chunk. Seals the chunk instead, if that is
  // more than its `quotas` have available, and more than `admitted`.
  void GrantOrSeal(const v1::InodeRecord& file, std::span<const Quota> quotas,
                   uint64_t admitted) CLUSTER_LOCKED;
  // Starts the next step of a review, which calls GrantOrSeal for all open chunks.
  void ContinueReview() CLUSTER_LOCKED;
  // Implements OpenTailRequest.reserves_next.
  void ReserveNext(InodeId inode, ChunkManager::TailDone done);
  // Returns false if the servers or the quota's `bytes_left` lack the space.
  bool TryReserve(InodeId log, uint64_t bytes_left) CLUSTER_LOCKED;
  // Returns true if the file's next chunk is reserved. No other chunk can use that reservation
  // then.
  bool UseReservation(const v1::InodeRecord& file) CLUSTER_LOCKED;
  absl::StatusOr<ChunkPlacement> Place(PrimaryHint hint) override CLUSTER_LOCKED;
  void OnAllocated(const v1::Chunk& logged) CLUSTER_LOCKED;
  // Fails the waiting requests for a sealed file, and new ones until its last chunk is sealed.
  void Refuse(InodeId sealed) CLUSTER_LOCKED;
  // Returns true just after the master's start, if some servers have not registered yet.
  bool ExpectsMoreServers(Duration now) const CLUSTER_LOCKED;
  // Returns true if a server is not alive but has not been declared dead. This lasts a few seconds
  // at most.
  bool HasServerInGrace() const CLUSTER_LOCKED;
  ChunkHandle TakeHandle() override CLUSTER_LOCKED { return handle_allocator_.Take(); }
  uint64_t chunk_bytes() const override { return cluster_.options().chunk_bytes; }
  uint64_t WallNanos() const override { return cluster_.WallNanos(); }
  void CreateReplicas(const ChunkPlacement& placement,
                      v1::CreateChunksRequest::Item item) override CLUSTER_LOCKED;
  void DiscardReplicas(const ChunkCreation& creation) override CLUSTER_LOCKED;
  void Allocate(const ChunkCreation& creation, v1::AllocateChunkOp op) override;
  bool IsAlive(ServerId server) const override CLUSTER_LOCKED;
  bool SessionIsLive(ClientId client) const override;
  void Answer(TailOpener::Done done, absl::StatusOr<v1::Chunk> answer) override CLUSTER_LOCKED;

  ClusterState& cluster_;
  HandleAllocator& handle_allocator_;
  RecoveryDriver& recovery_driver_;
  GcDriver& gc_driver_;
  TailOpener opener_ ABSL_GUARDED_BY(cluster_.mutex);
  // Full chunks for which the primary will report that everything is committed, with the deadline
  // for that report.
  absl::flat_hash_map<ChunkHandle, Duration> ending_ ABSL_GUARDED_BY(cluster_.mutex);
  // Sealed files with a last chunk that is not sealed yet.
  absl::flat_hash_set<InodeId> sealed_ ABSL_GUARDED_BY(cluster_.mutex);
  // The claims of logs to their next chunks, by log id. They are not logged, so the next leader
  // applies the ordinary checks.
  struct Reservation {
    Duration granted_at{};
    // The file that has requested the chunk, and its last chunk at that time.
    std::optional<std::pair<InodeId, ChunkHandle>> used_after;
  };
  absl::flat_hash_map<InodeId, Reservation> reservations_ ABSL_GUARDED_BY(cluster_.mutex);
  QuotaOverruns overruns_ ABSL_GUARDED_BY(cluster_.mutex);
  QuotaGrants grants_ ABSL_GUARDED_BY(cluster_.mutex);
  bool is_review_due_ ABSL_GUARDED_BY(cluster_.mutex) = true;  // a new leader knows no grants
  bool is_reviewing_ ABSL_GUARDED_BY(cluster_.mutex) = false;  // a step is reading the tables
  std::vector<InodeId> to_review_ ABSL_GUARDED_BY(cluster_.mutex);
};

}  // namespace appendfs
