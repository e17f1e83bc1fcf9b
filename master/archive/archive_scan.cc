#include "master/archive/archive_scan.h"

#include <algorithm>

#include "master/state/chunk_objects.h"
#include "master/state/reads.h"

namespace appendfs {

absl::Status ScanChunksWithPolicy(const ArchiveCluster& cluster, const KeyValueReader& tables,
                                  const VisitChunkWithPolicy& visit) {
  uint64_t inode = 0;
  FileArchivePolicy policy;
  const auto step = [&](const v1::ChunkRecord& record) -> absl::Status {
    if (cluster.IsCancelled()) return LeadershipEndedError();
    if (record.chunk().inode() != inode) {
      inode = record.chunk().inode();
      APPENDFS_ASSIGN_OR_RETURN(policy, ArchivePolicyOf(tables, InodeId(inode)));
    }
    return visit(record, policy);
  };
  absl::Status status;
  APPENDFS_RETURN_IF_ERROR(ScanChunks(tables, [&](const v1::ChunkRecord& record) {
    status = step(record);
    return status.ok();
  }));
  return status;
}

uint64_t UnarchivedLength(const v1::ChunkRecord& record, const FileArchivePolicy& policy) {
  const uint64_t length =
      HasKnownLength(record.chunk()) ? record.chunk().length() : policy.tail_bytes;
  return length - std::min(length, ArchivedLength(record));
}

absl::StatusOr<v1::ArchiveUsage> CountArchiveUsage(ArchiveCluster& cluster, uint64_t now_ns) {
  uint64_t local = 0, pending = 0, archived = 0, cold = 0, recalling = 0, objects = 0, stored = 0;
  const bool knows_replicas = cluster.tiers().MayDelete();
  const auto has_no_replica = [&](const v1::Chunk& chunk) {
    if (chunk.tier() != v1::TIER_ARCHIVED) return chunk.tier() == v1::TIER_COLD;
    const ChunkTiers::Replicas replicas = cluster.tiers().ReplicasOf(ChunkHandle(chunk.handle()));
    return replicas == ChunkTiers::Replicas::kNone ||
           (replicas == ChunkTiers::Replicas::kOffline && knows_replicas);
  };
  const auto count = [&](const v1::ChunkRecord& record, const FileArchivePolicy& policy) {
    (policy.is_archived ? pending : local) += UnarchivedLength(record, policy);
    const bool stays_cold = policy.is_removed || policy.MayBeCold(record, now_ns);
    (!has_no_replica(record.chunk()) ? archived
     : stays_cold                    ? cold
                                     : recalling) += ArchivedLength(record);
    objects += static_cast<uint64_t>(record.objects_size());
    for (const v1::ArchiveObject& object : record.objects()) stored += object.stored_bytes();
    return absl::OkStatus();
  };
  APPENDFS_RETURN_IF_ERROR(ScanChunksWithPolicy(cluster, *cluster.Snapshot(), count));
  v1::ArchiveUsage usage;
  usage.set_local_bytes(local);
  usage.set_pending_bytes(pending);
  usage.set_archived_bytes(archived);
  usage.set_cold_bytes(cold);
  usage.set_recalling_bytes(recalling);
  usage.set_objects(objects);
  usage.set_object_bytes(stored);
  return usage;
}

}  // namespace appendfs
