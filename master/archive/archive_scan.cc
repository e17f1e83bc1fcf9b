#include "master/archive/archive_scan.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "master/state/chunk_objects.h"
#include "master/state/reads.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// Returns the files that have a name under an archive rule. A file is charged to only one
// directory, which with hard links may be any in which it has or had a name.
absl::StatusOr<absl::flat_hash_set<uint64_t>> FindFilesUnderRules(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const auto policies, AllArchivePolicies(tables));
  absl::flat_hash_set<uint64_t> files, with_own_rule;
  std::vector<uint64_t> pending;
  for (const v1::QuotaRecord& policy : policies) {
    with_own_rule.insert(policy.directory());
    if (!policy.archive().exempt()) pending.push_back(policy.directory());
  }
  v1::DentryRecord entry;
  bool parses = true;
  const auto visit = [&](std::string_view, std::string_view value) {
    parses = entry.ParseFromArray(value.data(), static_cast<int>(value.size()));
    if (entry.type() == v1::REGULAR) files.insert(entry.inode());
    if (entry.type() == v1::DIRECTORY && !with_own_rule.contains(entry.inode()))
      pending.push_back(entry.inode());
    return parses;
  };
  while (!pending.empty()) {
    const std::string directory = layout::IdKey(InodeId(pending.back()));
    pending.pop_back();
    APPENDFS_RETURN_IF_ERROR(tables.Scan(Table::kDentries, directory, directory, visit));
    if (!parses) return MakeError(v1::INPUT_OUTPUT, "a name in the metadata tables is damaged");
  }
  return files;
}

}  // namespace

absl::Status ScanChunksWithPolicy(const ArchiveCluster& cluster, const KeyValueReader& tables,
                                  const VisitChunkWithPolicy& visit) {
  uint64_t inode = 0;
  FileArchivePolicy policy;
  std::optional<absl::flat_hash_set<uint64_t>> under_rules;  // found when they are first needed
  const auto step = [&](const v1::ChunkRecord& record) -> absl::Status {
    if (cluster.IsCancelled()) return LeadershipEndedError();
    if (record.chunk().inode() != inode) {
      inode = record.chunk().inode();
      APPENDFS_ASSIGN_OR_RETURN(policy, ArchivePolicyOf(tables, InodeId(inode)));
      if (!policy.is_archived && !policy.is_removed) {
        if (!under_rules) {
          APPENDFS_ASSIGN_OR_RETURN(under_rules, FindFilesUnderRules(tables));
        }
        policy.is_archived = under_rules->contains(inode);
      }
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
  uint64_t lost = 0, accepted = 0;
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
    const bool is_lost = IsLostInArchive(record);
    if (is_lost) ++(HasUnresolvedDamage(record) ? lost : accepted);
    (FirstDamagedObject(record) && !is_lost ? pending
     : !has_no_replica(record.chunk())      ? archived
     : stays_cold || is_lost                ? cold
                                            : recalling) += ArchivedLength(record);
    objects += static_cast<uint64_t>(record.objects_size());
    stored += StoredBytes(record);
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
  usage.set_lost_chunks(lost);
  usage.set_accepted_chunks(accepted);
  return usage;
}

}  // namespace appendfs
