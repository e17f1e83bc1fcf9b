#include "master/archive/sweep_job.h"

#include <string>
#include <vector>

#include "common/planted.h"
#include "master/archive/catalogue_codec.h"
#include "master/tables/records.h"
#include "master/tables/restore_keys.h"

namespace appendfs {
namespace {

// Objects from before a restore may have the only copy of data that the restored tables lack. Like
// unknown replicas, they stay until --forget-unknown.
bool IsKeptAfterRestore(const ListedObject& object, const v1::RestoreRecord& restore) {
  return restore.kept_below() != 0 && object.name.round <= restore.restored_ns();
}

}  // namespace

absl::StatusOr<SweepJob::Result> SweepJob::Run(const KeyValueReader& tables,
                                               uint64_t sample_bytes) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::ArchiveRecord archive, GetArchiveRecord(tables));
  APPENDFS_ASSIGN_OR_RETURN(const auto restore,
                            GetRecord<v1::RestoreRecord>(tables, Table::kMeta, kRestoredKey));
  VerifyJob verify(context_);
  APPENDFS_ASSIGN_OR_RETURN(ListedObjects unused, verify.Compare(tables));
  absl::erase_if(unused, [&](const auto& object) {
    return object.second.name.round >= archive.round() ||
           (restore && IsKeptAfterRestore(object.second, *restore));
  });

  Result result;
  APPENDFS_ASSIGN_OR_RETURN(result.is_in_doubt, IsBucketInDoubt(*context_.cluster.Snapshot()));
  const auto spare = [&unused](const v1::ChunkRecord& record) {
    if (!PLANTED(kSweepNamedObject))
      for (const v1::ArchiveObject& object : record.objects()) unused.erase(object.id());
    return absl::OkStatus();
  };
  APPENDFS_RETURN_IF_ERROR(verify.ReadCatalogues(
      result.is_in_doubt ? VerifyJob::Catalogues::kNewestAndDamaged : VerifyJob::Catalogues::kAll,
      [&spare](const v1::BackupFrame& frame) { return ForEachChunkIn(frame, spare); }));
  const auto all_bytes = static_cast<double>(verify.progress().object_bytes + 1);
  APPENDFS_RETURN_IF_ERROR(verify.ReadSample(
      *context_.cluster.Snapshot(), static_cast<double>(sample_bytes) / all_bytes, sample_bytes));
  result.check = verify.progress();

  // An unused object may have an earlier copy of damaged bytes.
  APPENDFS_ASSIGN_OR_RETURN(const bool has_found_damage,
                            IsBucketInDoubt(*context_.cluster.Snapshot()));
  result.is_in_doubt |= has_found_damage || !result.check.damaged_catalogues.empty() ||
                        result.check.unread_chunks > 0;
  if (result.is_in_doubt) return result;
  APPENDFS_RETURN_IF_ERROR(Delete(unused));
  result.deleted = unused.size();
  return result;
}

absl::Status SweepJob::Delete(const ListedObjects& unused) {
  for (auto next = unused.begin(); next != unused.end();) {
    std::vector<std::string> keys;
    for (; next != unused.end() && keys.size() < Bucket::kMaxKeysPerDelete; ++next)
      keys.push_back(ObjectKey(context_.uuid, next->second.name));
    APPENDFS_RETURN_IF_ERROR(context_.Owner().Verify().status());
    APPENDFS_RETURN_IF_ERROR(context_.bucket.DeleteMany(keys));
  }
  return absl::OkStatus();
}

absl::StatusOr<v1::OrphanedObjects> CountOrphanedObjects(const ArchiveJobContext& context,
                                                         const v1::RestoreRecord& restore) {
  APPENDFS_ASSIGN_OR_RETURN(
      const ListedObjects unnamed,
      ListUnnamedObjects(*context.cluster.Snapshot(), context.bucket, context.uuid));
  v1::OrphanedObjects orphans;
  absl::flat_hash_set<uint64_t> files;
  for (const auto& [id, object] : unnamed) {
    if (!IsKeptAfterRestore(object, restore)) continue;
    orphans.set_count(orphans.count() + 1);
    orphans.set_bytes(orphans.bytes() + object.bytes);
    files.insert(object.name.inode);
  }
  orphans.set_files(files.size());
  return orphans;
}

}  // namespace appendfs
