#include "master/state/archive_rules.h"

#include <algorithm>
#include <string>
#include <utility>

#include "master/state/chunk_objects.h"
#include "master/state/directory_policy.h"
#include "master/state/quotas.h"
#include "master/state/retention.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// Returns the nearest rule, or null if there is none or it is an exemption.
const v1::ArchiveRule* NearestArchiveRule(const std::vector<Quota>& quotas) {
  const auto nearest = std::ranges::find_if(quotas, [](const Quota& quota) {
    return !quota.record.removed() && quota.record.has_archive();
  });
  return nearest == quotas.end() || nearest->record.archive().exempt() ? nullptr
                                                                       : &nearest->record.archive();
}

}  // namespace

absl::StatusOr<v1::ArchiveRecord> GetArchiveRecord(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(
      auto record, GetRecord<v1::ArchiveRecord>(tables, Table::kMeta, layout::kArchiveKey));
  return std::move(record).value_or(v1::ArchiveRecord());
}

absl::StatusOr<bool> MayHaveArchivedData(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<std::string> marker,
                            tables.Get(Table::kMeta, layout::kArchiveDataKey));
  return marker.has_value();
}

absl::StatusOr<uint64_t> ValidDataTime(const KeyValueReader& tables, uint64_t data_ns) {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<std::string> since,
                            tables.Get(Table::kMeta, layout::kArchiveDataKey));
  return since && data_ns >= layout::DecodeNumber(*since) ? data_ns : 0;
}

absl::StatusOr<v1::ArchiveDamageRecord> GetArchiveDamage(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(auto record, GetRecord<v1::ArchiveDamageRecord>(
                                             tables, Table::kMeta, layout::kArchiveDamageKey));
  return std::move(record).value_or(v1::ArchiveDamageRecord());
}

absl::StatusOr<bool> IsBucketInDoubt(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::ArchiveDamageRecord damage, GetArchiveDamage(tables));
  return damage.marks() != 0 || !damage.catalogues().empty();
}

absl::Status NoteDamagedObject(KeyValueTransaction& tables, uint64_t now_ns) {
  APPENDFS_ASSIGN_OR_RETURN(v1::ArchiveDamageRecord damage, GetArchiveDamage(tables));
  damage.set_marks(damage.marks() + 1);
  PutRecord(tables, Table::kMeta, layout::kArchiveDamageKey, damage);
  PutNumber(tables, layout::kArchiveDataKey, now_ns);
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> CountArchivedRemovals(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<std::string> count,
                            tables.Get(Table::kMeta, layout::kArchiveRemovalsKey));
  return count ? layout::DecodeNumber(*count).value_or(0) : 0;
}

absl::StatusOr<bool> IsArchivedQuota(const KeyValueReader& tables, uint64_t quota) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Quota> quotas, QuotasFrom(tables, quota));
  return NearestArchiveRule(quotas) != nullptr;
}

absl::StatusOr<bool> AwaitsUpload(const KeyValueReader& tables, InodeId directory, InodeId inode) {
  APPENDFS_ASSIGN_OR_RETURN(const bool has_data, MayHaveArchivedData(tables));
  if (!has_data) return false;
  // Follows the parents, because the quota records lag behind a new rule and a moved directory.
  for (InodeId at = directory;;) {
    APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetDirectory(tables, at));
    APPENDFS_ASSIGN_OR_RETURN(const std::vector<Quota> own, QuotasFrom(tables, record.own_quota()));
    const bool has_rule = !own.empty() && own.front().record.has_archive();
    if (has_rule && !own.front().record.archive().exempt()) break;
    if (has_rule || at == kRootInode) return false;
    at = InodeId(record.attributes().parent());
  }
  bool awaits = false;
  APPENDFS_RETURN_IF_ERROR(ScanChunksOf(tables, inode, 0, [&](const v1::ChunkRecord& record) {
    awaits = !IsFullyArchived(record) || (FirstDamagedObject(record) && !IsLostInArchive(record));
    return !awaits;
  }));
  return awaits;
}

absl::StatusOr<std::vector<v1::QuotaRecord>> AllArchivePolicies(const KeyValueReader& tables) {
  std::vector<v1::QuotaRecord> policies;
  APPENDFS_RETURN_IF_ERROR(ForEachPolicy(tables, [&](uint64_t, const v1::QuotaRecord& policy) {
    if (policy.has_archive()) policies.push_back(policy);
  }));
  return policies;
}

bool FileArchivePolicy::IsOld(const v1::ChunkRecord& record, uint64_t now_ns) const {
  return cold_after_seconds != 0 && now_ns > record.mtime_ns() &&
         (now_ns - record.mtime_ns()) / 1'000'000'000 >= cold_after_seconds;
}

bool FileArchivePolicy::MayBeCold(const v1::ChunkRecord& record, uint64_t now_ns) const {
  return IsOld(record, now_ns) &&
         (retained_seconds == 0 ||
          (is_sealed && record.locked_until_ns() > RetainedUntilNs(now_ns)));
}

uint64_t FileArchivePolicy::RetainedUntilNs(uint64_t now_ns) const {
  return now_ns + retained_seconds * 1'000'000'000;
}

absl::StatusOr<FileArchivePolicy> ArchivePolicyOf(const KeyValueReader& tables, InodeId inode) {
  APPENDFS_ASSIGN_OR_RETURN(
      const auto file, GetRecord<v1::InodeRecord>(tables, Table::kInodes, layout::IdKey(inode)));
  // The chunks of a large file outlive its inode while they are being purged.
  if (!file) return FileArchivePolicy{.is_removed = true};
  FileArchivePolicy policy{.is_removed = file->attributes().nlink() == 0,
                           .tail_bytes = file->tail_bytes()};
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Quota> quotas, QuotasFrom(tables, file->quota()));
  const v1::ArchiveRule* const rule = NearestArchiveRule(quotas);
  if (!rule) return policy;
  policy.is_archived = true;
  policy.cold_after_seconds = rule->cold_after_seconds();
  if (std::ranges::all_of(quotas,
                          [](const Quota& quota) { return quota.record.keep_seconds() == 0; }))
    return policy;
  APPENDFS_ASSIGN_OR_RETURN(const Retention retention, RetentionFrom(tables, file->quota()));
  APPENDFS_ASSIGN_OR_RETURN(const v1::FileRetention status,
                            RetentionStatusOf(tables, *file, retention));
  policy.retained_seconds = status.left_seconds();
  policy.is_sealed = status.sealed();
  return policy;
}

}  // namespace appendfs
