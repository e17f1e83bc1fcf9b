#include "master/archive/archive_scan.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "master/archive/settled_files.h"
#include "master/archive/tier_policy.h"
#include "master/archive/upload_job.h"
#include "master/state/chunk_objects.h"
#include "master/state/directory_policy.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

absl::StatusOr<SettledFiles::View> FindSettled(ArchiveCluster& cluster,
                                               const KeyValueReader& tables, uint64_t now_ns,
                                               ScanFor work) {
  if (!cluster.settled_files()) return SettledFiles::View();
  APPENDFS_ASSIGN_OR_RETURN(
      SettledFiles::View view,
      cluster.settled_files()->ViewOf(tables, now_ns, work == ScanFor::kTiersAndLocks));
  // The loss of replicas changes no row.
  if (work != ScanFor::kUploads && !cluster.tiers().AllHaveReplicas()) {
    view.ranges.clear();
    view.usage.Clear();
  }
  return view;
}

absl::Status ScanUnsettled(const ArchiveCluster& cluster, const KeyValueReader& tables,
                           const SettledFiles::View& view, ArchivePolicies& policies,
                           const VisitChunkWithPolicy& visit) {
  uint64_t inode = 0;
  FileArchivePolicy policy;
  v1::ChunkRecord record;
  const auto step = [&](std::string_view row) -> absl::Status {
    if (cluster.IsCancelled()) return LeadershipEndedError();
    if (!ParseChunkRecord(row, record))
      return MakeError(v1::INPUT_OUTPUT, "a chunk in the metadata tables is damaged");
    if (record.chunk().inode() != inode) {
      inode = record.chunk().inode();
      APPENDFS_ASSIGN_OR_RETURN(policy, policies.Of(InodeId(inode)));
    }
    return visit(record, policy);
  };
  const auto scan = [&](uint64_t first, uint64_t end) -> absl::Status {
    const std::string end_key = layout::EncodeNumber(end);
    absl::Status status;
    APPENDFS_RETURN_IF_ERROR(tables.Scan(Table::kChunks, "", layout::EncodeNumber(first),
                                         [&](std::string_view key, std::string_view row) {
                                           if (key >= end_key) return false;
                                           status = step(row);
                                           return status.ok();
                                         }));
    return status;
  };
  uint64_t next = 0;
  for (const auto& [first, end] : view.ranges)
    APPENDFS_RETURN_IF_ERROR(scan(std::exchange(next, end), first));
  return scan(next, UINT64_MAX);
}

// Notes when the chunk needs an upload or a TierStep, provided that it keeps a replica.
void NoteNextStep(const v1::ChunkRecord& record, const FileArchivePolicy& policy, uint64_t now_ns,
                  SettledFiles::Group& group) {
  if (FirstDamagedObject(record) || (policy.is_archived && NextUploadOffset(record)))
    group.due_ns = 0;
  group.due_ns = std::min(group.due_ns, NextTierStepDueNs(record, policy, now_ns));
  group.awaits_lock |= NextTierStep(record, policy, ChunkTiers::Replicas::kAll, now_ns,
                                    /*may_lock=*/true) == TierStep::kLock;
}

v1::ArchiveUsage UsageOfChunk(const v1::ChunkRecord& record, const FileArchivePolicy& policy,
                              bool has_replica, uint64_t now_ns) {
  v1::ArchiveUsage usage;
  if (policy.is_archived)
    usage.set_pending_bytes(UnarchivedLength(record, policy));
  else
    usage.set_local_bytes(UnarchivedLength(record, policy));
  const bool is_lost = IsLostInArchive(record);
  usage.set_lost_chunks(is_lost && HasUnresolvedDamage(record));
  usage.set_accepted_chunks(is_lost && !HasUnresolvedDamage(record));
  if (FirstDamagedObject(record) && !is_lost)
    usage.set_pending_bytes(usage.pending_bytes() + ArchivedLength(record));
  else if (has_replica)
    usage.set_archived_bytes(ArchivedLength(record));
  else if (is_lost || policy.is_removed || policy.MayBeCold(record, now_ns))
    usage.set_cold_bytes(ArchivedLength(record));
  else
    usage.set_recalling_bytes(ArchivedLength(record));
  usage.set_objects(static_cast<uint64_t>(record.objects_size()));
  usage.set_object_bytes(StoredBytes(record));
  return usage;
}

}  // namespace

absl::Status ScanChunksWithPolicy(const ArchiveJobContext& context, const KeyValueReader& tables,
                                  ScanFor work, const VisitChunkWithPolicy& visit) {
  APPENDFS_ASSIGN_OR_RETURN(const SettledFiles::View view,
                            FindSettled(context.cluster, tables, context.clock.WallNanos(), work));
  ArchivePolicies policies(tables, view.linked_files.get());
  return ScanUnsettled(context.cluster, tables, view, policies, visit);
}

uint64_t UnarchivedLength(const v1::ChunkRecord& record, const FileArchivePolicy& policy) {
  const uint64_t length =
      HasKnownLength(record.chunk()) ? record.chunk().length() : policy.tail_bytes;
  return length - std::min(length, ArchivedLength(record));
}

absl::StatusOr<v1::ArchiveUsage> CountArchiveUsage(ArchiveCluster& cluster, uint64_t now_ns) {
  const bool knows_replicas = cluster.tiers().MayDelete();
  const auto may_have_replica = [&](const v1::Chunk& chunk) {
    if (chunk.tier() != v1::TIER_ARCHIVED) return chunk.tier() != v1::TIER_COLD;
    return cluster.tiers().ReplicasOf(ChunkHandle(chunk.handle())) >=
           (knows_replicas ? ChunkTiers::Replicas::kSome : ChunkTiers::Replicas::kOffline);
  };
  SettledFiles::Groups groups;
  const auto count = [&](const v1::ChunkRecord& record, const FileArchivePolicy& policy) {
    SettledFiles::Group& group = groups[record.chunk().inode() / SettledFiles::kInodesPerGroup];
    const bool has_replica = may_have_replica(record.chunk());
    AddArchiveUsage(UsageOfChunk(record, policy, has_replica, now_ns), group.usage);
    NoteNextStep(record, policy, now_ns, group);
    if (!has_replica && record.chunk().tier() != v1::TIER_COLD) group.due_ns = 0;
    return absl::OkStatus();
  };
  const std::unique_ptr<KeyValueReader> tables = cluster.Snapshot();
  APPENDFS_ASSIGN_OR_RETURN(SettledFiles::View view,
                            FindSettled(cluster, *tables, now_ns, ScanFor::kTiers));
  std::shared_ptr<const SettledFiles::Inodes> linked_files = view.linked_files;
  ArchivePolicies policies(*tables, linked_files.get());
  APPENDFS_RETURN_IF_ERROR(ScanUnsettled(cluster, *tables, view, policies, count));
  v1::ArchiveUsage usage = view.usage;
  for (const auto& [number, group] : groups) AddArchiveUsage(group.usage, usage);

  // During a count of quotas, even a new file may be charged to the wrong directory.
  APPENDFS_ASSIGN_OR_RETURN(const bool is_counting, IsCountingAny(*tables));
  if (is_counting || !cluster.settled_files()) return usage;
  if (!linked_files) {
    APPENDFS_ASSIGN_OR_RETURN(SettledFiles::Inodes found, policies.FindLinkedFiles());
    linked_files = std::make_shared<SettledFiles::Inodes>(std::move(found));
  }
  cluster.settled_files()->Update(std::move(view), groups, std::move(linked_files));
  return usage;
}

}  // namespace appendfs
