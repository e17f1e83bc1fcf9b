#include "master/state/archive_rules.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "master/state/chunk_objects.h"
#include "master/state/directory_policy.h"
#include "master/state/quotas.h"
#include "master/state/retention.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// Returns the nearest rule, or null if there is none or it is an exemption.
const v1::ArchiveRule* ChargedArchiveRule(const std::vector<Quota>& quotas) {
  const auto nearest = std::ranges::find_if(quotas, [](const Quota& quota) {
    return !quota.record.removed() && quota.record.has_archive();
  });
  return nearest == quotas.end() || nearest->record.archive().exempt() ? nullptr
                                                                       : &nearest->record.archive();
}

absl::StatusOr<bool> IsArchivedQuota(const KeyValueReader& tables, uint64_t quota) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Quota> quotas, QuotasFrom(tables, quota));
  return ChargedArchiveRule(quotas) != nullptr;
}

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

absl::StatusOr<bool> IsArchived(const KeyValueReader& tables, InodeId directory,
                                const v1::InodeRecord& file) {
  APPENDFS_ASSIGN_OR_RETURN(const bool has_data, MayHaveArchivedData(tables));
  if (!has_data) return false;
  APPENDFS_ASSIGN_OR_RETURN(const bool is_charged, IsArchivedQuota(tables, file.quota()));
  if (is_charged) return true;
  APPENDFS_ASSIGN_OR_RETURN(const auto nearest, NearestRule<v1::ArchiveRule>(tables, directory));
  return nearest && !nearest->rule.exempt();
}

absl::StatusOr<bool> AwaitsUpload(const KeyValueReader& tables, InodeId directory, InodeId inode) {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::InodeRecord> file, FindInode(tables, inode));
  if (!file) return false;
  APPENDFS_ASSIGN_OR_RETURN(const bool is_archived, IsArchived(tables, directory, *file));
  if (!is_archived) return false;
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

absl::StatusOr<FileArchivePolicy> ChargedArchivePolicy(const KeyValueReader& tables,
                                                       InodeId inode) {
  APPENDFS_ASSIGN_OR_RETURN(
      const auto file, GetRecord<v1::InodeRecord>(tables, Table::kInodes, layout::IdKey(inode)));
  // The chunks of a large file outlive its inode while they are being purged.
  if (!file) return FileArchivePolicy{.is_removed = true};
  FileArchivePolicy policy{.is_removed = file->attributes().nlink() == 0,
                           .tail_bytes = file->tail_bytes()};
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Quota> quotas, QuotasFrom(tables, file->quota()));
  const v1::ArchiveRule* const rule = ChargedArchiveRule(quotas);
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
  policy.awaits_seal = !status.sealed() && retention.seal_after_seconds != 0;
  return policy;
}

absl::StatusOr<bool> ArchivePolicies::HasNameUnderRule(uint64_t inode) {
  if (linked_files_ && !linked_files_->contains(inode)) return false;
  if (!under_rules_) {
    APPENDFS_ASSIGN_OR_RETURN(under_rules_, FindFilesUnderRules(tables_));
  }
  return under_rules_->contains(inode);
}

absl::StatusOr<FileArchivePolicy> ArchivePolicies::Of(InodeId inode) {
  APPENDFS_ASSIGN_OR_RETURN(FileArchivePolicy policy, ChargedArchivePolicy(tables_, inode));
  if (!policy.is_archived && !policy.is_removed) {
    APPENDFS_ASSIGN_OR_RETURN(policy.is_archived, HasNameUnderRule(inode.value()));
  }
  return policy;
}

absl::StatusOr<ArchivePolicies::Inodes> ArchivePolicies::FindLinkedFiles() {
  Inodes files;
  absl::flat_hash_map<uint64_t, bool> is_archived;  // by quota
  v1::InodeRecord file;
  const auto step = [&](std::string_view row) -> absl::Status {
    if (!file.ParseFromArray(row.data(), static_cast<int>(row.size())))
      return MakeError(v1::INPUT_OUTPUT, "an inode in the metadata tables is damaged");
    if (file.attributes().type() != v1::REGULAR) return absl::OkStatus();
    if (!is_archived.contains(file.quota())) {
      APPENDFS_ASSIGN_OR_RETURN(is_archived[file.quota()], IsArchivedQuota(tables_, file.quota()));
    }
    if (is_archived[file.quota()]) return absl::OkStatus();
    APPENDFS_ASSIGN_OR_RETURN(const bool is_linked, HasNameUnderRule(file.attributes().inode()));
    if (is_linked) files.insert(file.attributes().inode());
    return absl::OkStatus();
  };
  absl::Status status;
  APPENDFS_RETURN_IF_ERROR(
      tables_.Scan(Table::kInodes, "", "", [&](std::string_view, std::string_view row) {
        status = step(row);
        return status.ok();
      }));
  APPENDFS_RETURN_IF_ERROR(status);
  return files;
}

}  // namespace appendfs
