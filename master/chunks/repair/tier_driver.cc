#include "master/chunks/repair/tier_driver.h"

#include <algorithm>
#include <utility>

#include "common/str_cat.h"
#include "master/chunks/cluster/chunk_summary.h"
#include "master/chunks/cluster/copyset_placement.h"
#include "master/chunks/cluster/locations.h"
#include "master/chunks/repair/replica_counts.h"

namespace appendfs {

void TierDriver::Propose(v1::ArchiveChunksOp op, Done done) {
  v1::MetaOp logged;
  *logged.mutable_archive_chunks() = std::move(op);
  cluster_.Propose(
      std::move(logged),
      [this, done = std::move(done)](absl::StatusOr<v1::MetaResult> result) CLUSTER_LOCKED mutable {
        if (result.ok())
          for (const v1::ArchivedChunks::Applied& chunk : result->archived().applied())
            if (const ChunkHandle handle(chunk.handle());
                cluster_.chunks.SetTier(handle, chunk.tier()))
              repair_.RecheckIfUnhealthy(handle, cluster_.Now(), cluster_.safe_mode);
        cluster_.Answer(std::move(done), std::move(result));
      });
}

bool TierDriver::MayDelete() const {
  absl::MutexLock lock(&cluster_.mutex);
  return cluster_.MayDelete() && cluster_.servers.alive_count() > 0 &&
         cluster_.servers.LiveReported();
}

ChunkTiers::Replicas TierDriver::ReplicasOf(ChunkHandle handle) const {
  absl::MutexLock lock(&cluster_.mutex);
  if (const OpenChunk* open = cluster_.chunks.FindOpen(handle)) {
    size_t in_sync = 0;
    for (const OpenChunk::Member& member : open->members)
      in_sync += cluster_.servers.IsAlive(member.server) && !member.lagging;
    return in_sync >= kReplicationFactor ? Replicas::kAll
           : in_sync > 0                 ? Replicas::kSome
                                         : Replicas::kOffline;
  }
  const SealedChunk* chunk = cluster_.chunks.FindSealed(handle);
  if (!chunk) return Replicas::kOffline;  // removed since the caller's snapshot
  const ReplicaCounts counts(*chunk, cluster_.servers, {}, cluster_.Now());
  if (counts.confirmed >= kReplicationFactor) return Replicas::kAll;
  if (!counts.sources.empty()) return Replicas::kSome;
  const bool may_have_one =
      counts.absent || !counts.live.empty() || !cluster_.servers.LiveReported();
  return may_have_one ? Replicas::kOffline : Replicas::kNone;
}

bool TierDriver::AllHaveReplicas() const {
  absl::MutexLock lock(&cluster_.mutex);
  for (const auto& [chunk, totals] : cluster_.chunks.UpdateSummary().groups())
    if (!chunk.cold() && !HasSource(chunk, cluster_.servers)) return false;
  return true;
}

ChunkTiers::Target TierDriver::ChooseAmong(const std::vector<ServerId>& servers,
                                           uint64_t number) const {
  const ServerState& server = *cluster_.servers.Find(servers[number % servers.size()]);
  Target target{server.address, cluster_.origin()};
  target.origin.set_server_id(server.id.value());
  target.origin.set_registration(server.registration);
  return target;
}

absl::StatusOr<ChunkTiers::Target> TierDriver::ChooseUploader(const v1::Chunk& chunk, int attempt) {
  const ChunkHandle handle(chunk.handle());
  absl::MutexLock lock(&cluster_.mutex);
  std::vector<ServerId> servers;
  if (chunk.state() == v1::OPEN) {
    if (const ServerId primary(chunk.primary_id()); cluster_.servers.IsAlive(primary))
      servers = {primary};
  } else if (const SealedChunk* sealed = cluster_.chunks.FindSealed(handle);
             sealed && chunk.state() != v1::RECOVERING) {
    servers = ReplicaCounts(*sealed, cluster_.servers, {}, cluster_.Now()).sources;
  }
  if (!servers.empty())
    return ChooseAmong(servers, chunk.handle() + static_cast<uint64_t>(attempt));
  return MakeError(
      v1::NOT_READY,
      "the chunk is being recovered or has no live replica: see 'appendfs admin status'");
}

absl::StatusOr<ChunkTiers::Target> TierDriver::ChooseRecallTarget(const v1::Chunk& chunk) const {
  absl::MutexLock lock(&cluster_.mutex);
  APPENDFS_ASSIGN_OR_RETURN(ChunkPlacement placement,
                            PlaceChunkInCopyset(cluster_.servers, chunk.length(), cluster_.Now()));
  // The bucket may hold more than the cluster can, and appends need the space more.
  for (const ServerId id : placement.members)
    if (const ServerState& server = *cluster_.servers.Find(id);
        server.available_bytes < server.capacity_bytes / 10)
      return MakeError(
          v1::NO_SPACE,
          StrCat(
              Describe(server),
              " has less than a tenth of its space free: add capacity, or shorten --cold-after"));
  return ChooseAmong(placement.members, chunk.handle());
}

absl::StatusOr<ChunkTiers::Target> TierDriver::ChooseReader(const v1::Chunk& chunk,
                                                            int attempt) const {
  absl::MutexLock lock(&cluster_.mutex);
  // The first choice is the server that clients use, whose path to the bucket matters most.
  const ServerState* const usual = ChooseBucketReader(cluster_.chunks, cluster_.servers, chunk);
  if (usual && attempt == 0) return ChooseAmong({usual->id}, 0);
  std::vector<ServerId> servers;
  for (const ServerState& server : cluster_.servers.all())
    if (server.alive) servers.push_back(server.id);
  if (servers.empty()) return MakeError(v1::NOT_READY, "no chunkserver is running");
  return ChooseAmong(servers, chunk.handle() + static_cast<uint64_t>(attempt));
}

bool TierDriver::IsBucketReader(const v1::Chunk& chunk, ServerId server) const {
  absl::MutexLock lock(&cluster_.mutex);
  if (!IsReadFromBucket(cluster_.chunks, cluster_.servers, chunk)) return false;
  const ServerState* reader = ChooseBucketReader(cluster_.chunks, cluster_.servers, chunk);
  return reader && reader->id == server;
}

bool TierDriver::IsAlive(ServerId server) const {
  absl::MutexLock lock(&cluster_.mutex);
  return cluster_.servers.IsAlive(server);
}

void TierDriver::OnRecalled(ChunkHandle handle, ServerId server) {
  absl::MutexLock lock(&cluster_.mutex);
  if (!cluster_.chunks.Contains(handle)) return gc_driver_.Discard(handle, {server});
  // Not kGood, because an earlier deletion may have overtaken the recall. Repair verifies it.
  repair_.SetReplica(handle, cluster_.servers.SlotOf(server), ReplicaHealth::kHolder);
  repair_.Recheck(handle, cluster_.Now());
}

void TierDriver::SealParked(ChunkHandle handle) {
  absl::MutexLock lock(&cluster_.mutex);
  repair_.Seal(handle, cluster_.Now());
}

}  // namespace appendfs
