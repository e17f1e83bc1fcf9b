// The operations that set archive rules, and record what is in the bucket.
#include <algorithm>
#include <optional>
#include <set>
#include <string>

#include "common/planted.h"
#include "master/state/archive_rules.h"
#include "master/state/chunk_objects.h"
#include "master/state/directory_policy.h"
#include "master/state/ops/operation.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// The next four functions return false if the change does not fit. `record` is then discarded.

bool AddArchiveObject(const v1::ArchiveObject& object, uint64_t round, v1::ChunkRecord& record) {
  if (object.round() != round && !PLANTED(kAddOldObject)) return false;
  // The objects of a cold chunk were read back, and the new one was not.
  if (record.chunk().tier() == v1::TIER_COLD || object.length() == 0) return false;
  const uint64_t before = ArchivedLength(record);
  auto& objects = *record.mutable_objects();
  while (!objects.empty() && objects.rbegin()->offset() >= object.offset()) objects.RemoveLast();
  if (record.chunk().base_offset() + ArchivedLength(record) != object.offset()) return false;
  *objects.Add() = object;
  record.clear_locked_until_ns();
  if (record.chunk().state() == v1::SEALED && IsFullyArchived(record) &&
      !FirstDamagedObject(record))
    record.mutable_chunk()->set_tier(v1::TIER_ARCHIVED);
  return ArchivedLength(record) >= before && !HasWrongObjects(record);
}

absl::StatusOr<bool> SetChunkTier(v1::ChunkTier tier, Operation& operation,
                                  v1::ChunkRecord& record) {
  const v1::ChunkTier before = record.chunk().tier();
  record.mutable_chunk()->set_tier(tier);
  APPENDFS_ASSIGN_OR_RETURN(
      const FileArchivePolicy policy,
      ChargedArchivePolicy(operation.tables, InodeId(record.chunk().inode())));
  if (tier == v1::TIER_LOCAL) {
    if (before == v1::TIER_COLD) return false;
    record.clear_objects();
    record.clear_locked_until_ns();
    if (policy.is_archived)
      PutNumber(operation.tables, layout::kArchiveDataKey, operation.now_ns());
    return true;
  }
  if (record.chunk().state() != v1::SEALED || !IsFullyArchived(record)) return false;
  if (tier == v1::TIER_ARCHIVED) return true;
  // Until a count has reached the file, a new retention period or rule may be missing from its
  // policy.
  APPENDFS_ASSIGN_OR_RETURN(const bool is_counting, IsCountingAny(operation.tables));
  APPENDFS_ASSIGN_OR_RETURN(const bool is_in_doubt, IsBucketInDoubt(operation.tables));
  return !is_counting && !is_in_doubt && !FirstDamagedObject(record) &&
         policy.MayBeCold(record, operation.now_ns());
}

bool RecordObjectLock(const v1::ArchiveChunksOp::Lock& lock, v1::ChunkRecord& record) {
  if (lock.versions_size() != record.objects_size()) return false;
  for (int i = 0; i < lock.versions_size(); ++i)
    record.mutable_objects(i)->set_version(lock.versions(i));
  record.set_locked_until_ns(lock.until_ns());
  return true;
}

absl::StatusOr<bool> MarkArchiveObject(const v1::ArchiveChunksOp::Mark& mark, Operation& operation,
                                       v1::ChunkRecord& record) {
  const auto object =
      std::ranges::find(*record.mutable_objects(), mark.object(), &v1::ArchiveObject::id);
  if (object == record.mutable_objects()->end()) return false;
  const bool was_damaged = object->damage() != v1::ArchiveObject::NO_DAMAGE;
  if (mark.accepts_loss()) {
    object->set_is_loss_accepted(true);
    return was_damaged;
  }
  if (mark.is_version_gone()) {
    object->clear_version();
    record.clear_locked_until_ns();
  }
  object->set_damage(mark.damage());
  if (mark.damage() == v1::ArchiveObject::NO_DAMAGE) object->clear_is_loss_accepted();
  if (was_damaged || mark.damage() == v1::ArchiveObject::NO_DAMAGE) return true;
  // A chunk without replicas is still read from the bucket, where its other bytes may be intact.
  // The deletion of a cold chunk's replicas may already be on its way.
  v1::Chunk& chunk = *record.mutable_chunk();
  if (chunk.tier() == v1::TIER_COLD)
    chunk.set_tier(v1::TIER_ARCHIVED);
  else if (mark.may_have_replica())
    chunk.set_tier(v1::TIER_LOCAL);
  APPENDFS_RETURN_IF_ERROR(NoteDamagedObject(operation.tables, operation.now_ns()));
  return true;
}

absl::StatusOr<bool> ApplyArchiveChange(const v1::ArchiveChunksOp::Change& change, uint64_t round,
                                        Operation& operation, v1::ChunkRecord& record) {
  if (change.has_add()) return AddArchiveObject(change.add(), round, record);
  if (change.has_mark()) return MarkArchiveObject(change.mark(), operation, record);
  if (change.last_object() != LastObjectId(record)) return false;
  if (change.has_tier()) return SetChunkTier(change.tier(), operation, record);
  return change.has_lock() && RecordObjectLock(change.lock(), record);
}

}  // namespace

absl::Status ApplySetArchiveRule(const v1::SetArchiveRuleOp& request, Operation& operation) {
  bool widens = false;
  APPENDFS_RETURN_IF_ERROR(
      ChangePolicy(operation.tables, InodeId(request.inode()), [&](v1::QuotaRecord& policy) {
        widens = (!policy.has_archive() || policy.archive().exempt()) && !request.rule().exempt();
        v1::ArchiveRule rule = request.rule();
        if (request.keep_cold_after())
          rule.set_cold_after_seconds(policy.archive().cold_after_seconds());
        if (request.has_rule())
          *policy.mutable_archive() = rule;
        else
          policy.clear_archive();
      }));
  APPENDFS_ASSIGN_OR_RETURN(const bool has_data, MayHaveArchivedData(operation.tables));
  if (widens || !has_data) PutNumber(operation.tables, layout::kArchiveDataKey, operation.now_ns());
  return absl::OkStatus();
}

absl::Status ApplyArchiveChunks(const v1::ArchiveChunksOp& request, Operation& operation) {
  APPENDFS_ASSIGN_OR_RETURN(const v1::ArchiveRecord archive, GetArchiveRecord(operation.tables));
  v1::ArchivedChunks& result = *operation.result.mutable_archived();
  size_t bytes = 0;
  for (const v1::ArchiveChunksOp::Change& change : request.changes()) {
    if (bytes >= kBytesPerStep) break;
    result.set_examined(result.examined() + 1);
    APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::ChunkRecord> record,
                              FindChunk(operation.tables, ChunkHandle(change.handle())));
    if (!record) continue;
    APPENDFS_ASSIGN_OR_RETURN(const bool fits,
                              ApplyArchiveChange(change, archive.round(), operation, *record));
    if (!fits) continue;
    PutChunk(operation.tables, *record);
    bytes += record->ByteSizeLong();
    v1::ArchivedChunks::Applied& applied = *result.add_applied();
    applied.set_handle(change.handle());
    applied.set_tier(record->chunk().tier());
  }
  return absl::OkStatus();
}

absl::Status ApplyNoteArchiveDamage(const v1::NoteArchiveDamageOp& request, Operation& operation) {
  APPENDFS_ASSIGN_OR_RETURN(v1::ArchiveDamageRecord damage, GetArchiveDamage(operation.tables));
  std::set<std::string> catalogues(damage.catalogues().begin(), damage.catalogues().end());
  catalogues.insert(request.damaged_catalogues().begin(), request.damaged_catalogues().end());
  for (const std::string& key : request.other_catalogues()) catalogues.erase(key);
  damage.mutable_catalogues()->Assign(catalogues.begin(), catalogues.end());
  if (damage.marks() == request.resolved_marks()) damage.clear_marks();
  if (damage.marks() == 0 && catalogues.empty())
    operation.tables.Delete(Table::kMeta, layout::kArchiveDamageKey);
  else
    PutRecord(operation.tables, Table::kMeta, layout::kArchiveDamageKey, damage);
  return absl::OkStatus();
}

}  // namespace appendfs
