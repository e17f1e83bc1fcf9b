#include "master/archive/sweep_job.h"

#include <string>

#include "common/planted.h"
#include "master/archive/catalogue_codec.h"
#include "master/state/reads.h"
#include "master/tables/records.h"
#include "master/tables/restore_keys.h"
#include "master/tables/table_names.h"

namespace appendfs {

absl::StatusOr<absl::flat_hash_set<uint64_t>> SweepJob::CompareWithListing(
    const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::ArchiveRecord archive, GetArchiveRecord(tables));
  // Objects from before a restore may have the only copy of data that the restored tables lack.
  // Like unknown replicas, they stay until --forget-unknown.
  APPENDFS_ASSIGN_OR_RETURN(const auto restore,
                            GetRecord<v1::RestoreRecord>(tables, Table::kMeta, kRestoredKey));
  const uint64_t first_round =
      restore && restore->kept_below() != 0 ? restore->restored_ns() + 1 : 0;

  absl::flat_hash_map<uint64_t, bool> is_listed;
  bool is_cancelled = false;  // not asked again afterwards, because a leader lease can come back
  APPENDFS_RETURN_IF_ERROR(ScanChunks(tables, [&](const v1::ChunkRecord& record) {
    for (const v1::ArchiveObject& object : record.objects()) is_listed[object.id()] = false;
    is_cancelled = context_.cluster.IsCancelled();
    return !is_cancelled;
  }));
  if (is_cancelled) return LeadershipEndedError();
  APPENDFS_RETURN_IF_ERROR(
      context_.bucket.ListTree(DataDirectory(context_.uuid), [&](const Bucket::Object& object) {
        const std::optional<ObjectName> name = ParseObjectKey(context_.uuid, object.key);
        if (!name) return;
        is_bucket_empty_ = false;
        if (const auto named = is_listed.find(name->id); named != is_listed.end())
          named->second = true;
        else if (name->round >= first_round && name->round < archive.round())
          unused_[name->id] = *name;
      }));
  absl::flat_hash_set<uint64_t> unlisted;
  for (const auto& [id, listed] : is_listed)
    if (!listed) unlisted.insert(id);
  return unlisted;
}

absl::StatusOr<bool> SweepJob::LacksObject(const v1::ChunkRecord& record,
                                           const absl::flat_hash_set<uint64_t>& unlisted) {
  for (const v1::ArchiveObject& object : record.objects()) {
    if (!unlisted.contains(object.id())) continue;
    // A new bucket needs no request for each chunk. A locked version survives its deletion from the
    // listing.
    if (is_bucket_empty_ && object.version().empty()) return true;
    const absl::Status found =
        context_.bucket
            .FindVersion(ObjectKey(context_.uuid, record.chunk().inode(), object), object.version())
            .status();
    if (HasReason(found, v1::NO_ENTRY)) return true;
    APPENDFS_RETURN_IF_ERROR(found);
  }
  return false;
}

absl::StatusOr<SweepJob::Audit> SweepJob::FindMissing(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const auto unlisted, CompareWithListing(tables));
  Audit audit;
  if (unlisted.empty()) return audit;
  ArchiveCluster::Changes changes;
  absl::Status status;
  APPENDFS_RETURN_IF_ERROR(ScanChunks(tables, [&](const v1::ChunkRecord& record) {
    const absl::StatusOr<bool> lacks = LacksObject(record, unlisted);
    status = lacks.status();
    if (!lacks.value_or(false)) return status.ok();
    // A chunk without replicas keeps its references: the archive file may just name the wrong
    // bucket.
    const v1::Chunk& chunk = record.chunk();
    if (chunk.tier() != v1::TIER_COLD && context_.cluster.tiers().ReplicasOf(ChunkHandle(
                                             chunk.handle())) >= ChunkTiers::Replicas::kSome)
      changes.push_back(TierChange(record, v1::TIER_LOCAL));
    else if (audit.lost_chunks++ == 0)
      audit.first_lost = chunk;
    return true;
  }));
  APPENDFS_RETURN_IF_ERROR(status);
  APPENDFS_ASSIGN_OR_RETURN(const auto changed, context_.cluster.CommitChanges(changes));
  audit.repaired_chunks = changed.size();
  return audit;
}

absl::Status SweepJob::SpareObjectsOf(const Catalogue& catalogue) {
  const absl::StatusOr<std::string> bytes = context_.bucket.Get(catalogue.key);
  if (HasReason(bytes.status(), v1::NO_ENTRY))
    return absl::OkStatus();  // obsolete since the listing
  if (!bytes.ok()) return bytes.status();
  const auto spare = [this](const v1::BackupFrame& frame) -> absl::Status {
    if (context_.cluster.IsCancelled()) return LeadershipEndedError();
    if (frame.table() != kTableNames[static_cast<size_t>(Table::kChunks)]) return absl::OkStatus();
    v1::ChunkRecord record;
    for (const std::string& value : frame.values()) {
      if (!record.ParseFromString(value))
        return MakeError(v1::INPUT_OUTPUT, "a catalogue has a chunk that does not parse");
      for (const v1::ArchiveObject& object : record.objects()) unused_.erase(object.id());
    }
    return absl::OkStatus();
  };
  return DecodeCatalogue(catalogue.key, *bytes, spare).status();
}

absl::StatusOr<uint64_t> SweepJob::DeleteUnused() {
  if (unused_.empty()) return 0;
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Catalogue> catalogues,
                            ListCatalogues(context_.bucket, context_.uuid));
  for (const Catalogue& catalogue : catalogues)
    if (!unused_.empty() && !PLANTED(kSweepNamedObject))
      APPENDFS_RETURN_IF_ERROR(SpareObjectsOf(catalogue));
  for (auto next = unused_.begin(); next != unused_.end();) {
    std::vector<std::string> keys;
    for (; next != unused_.end() && keys.size() < Bucket::kMaxKeysPerDelete; ++next)
      keys.push_back(ObjectKey(context_.uuid, next->second));
    APPENDFS_RETURN_IF_ERROR(context_.Owner().Verify().status());
    APPENDFS_RETURN_IF_ERROR(context_.bucket.DeleteMany(keys));
  }
  return unused_.size();
}

}  // namespace appendfs
