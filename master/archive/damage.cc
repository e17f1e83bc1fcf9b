#include "master/archive/damage.h"

#include <algorithm>
#include <string>

#include "common/str_cat.h"
#include "master/state/chunk_objects.h"
#include "master/state/paths.h"
#include "master/state/reads.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// A merge can replace a chunk between a snapshot and the commit.
constexpr int kMaxMarkAttempts = 3;
constexpr int kMaxListedLosses = 1000;

std::string SummarizeDamage(const v1::DamagedFile& file) {
  const std::string_view cause =
      file.damage() == v1::ArchiveObject::MISSING      ? "is missing"
      : file.damage() == v1::ArchiveObject::WRONG_SIZE ? "has the wrong size"
      : file.damage() == v1::ArchiveObject::OFFLINE    ? "is in an offline storage class"
                                                       : "does not match its checksum";
  const std::string_view outcome =
      file.state() == v1::DamagedFile::REPAIRING  ? "it is uploaded again from the replicas"
      : file.state() == v1::DamagedFile::ACCEPTED ? "the loss was accepted"
                                                  : "no replica is known";
  return StrCat(file.bytes(), " bytes from offset ", file.offset(), " on: an object ", cause, "; ",
                outcome);
}

v1::ArchiveChunksOp::Mark& AddMark(const v1::ChunkRecord& record, const v1::ArchiveObject& object,
                                   ArchiveCluster::Changes& changes) {
  v1::ArchiveChunksOp::Change& change = changes.emplace_back();
  change.set_handle(record.chunk().handle());
  change.mutable_mark()->set_object(object.id());
  return *change.mutable_mark();
}

// Applies the findings to `record` as the log will, and adds the changes for that to `marks`.
void MarkChunk(const absl::flat_hash_map<uint64_t, ObjectFinding>& findings,
               ChunkTiers::Replicas replicas, v1::ChunkRecord& record, DamageMarks& marks) {
  const bool was_damaged = FirstDamagedObject(record) != nullptr;
  const bool may_have_replica =
      replicas != ChunkTiers::Replicas::kNone && record.chunk().tier() != v1::TIER_COLD;
  for (v1::ArchiveObject& object : *record.mutable_objects()) {
    const auto found = findings.find(object.id());
    if (found == findings.end()) continue;
    ObjectFinding finding = found->second;
    if (object.damage() == v1::ArchiveObject::UNREADABLE && !finding.was_read)
      finding.damage = object.damage();
    finding.is_version_gone &= !object.version().empty();
    if (finding.damage == object.damage() && !finding.is_version_gone) continue;
    v1::ArchiveChunksOp::Mark& mark = AddMark(record, object, marks.changes);
    mark.set_damage(finding.damage);
    mark.set_is_version_gone(finding.is_version_gone);
    mark.set_may_have_replica(may_have_replica);
    object.set_damage(finding.damage);
  }
  if (was_damaged || !FirstDamagedObject(record)) return;
  if (may_have_replica) {
    record.mutable_chunk()->set_tier(v1::TIER_LOCAL);
    ++marks.new_damage.repairable_chunks;
  } else if (marks.new_damage.lost_chunks++ == 0) {
    marks.new_damage.first_lost = record.chunk();
  }
}

}  // namespace

void DamageReport::Update(const v1::ChunkRecord& record, bool has_replica) {
  for (const v1::ArchiveObject& object : record.objects()) {
    const std::pair at(record.chunk().inode(), object.offset());
    if (object.damage() != v1::ArchiveObject::NO_DAMAGE)
      ranges_[at] = {object.length(), object.damage(),
                     has_replica                 ? v1::DamagedFile::REPAIRING
                     : object.is_loss_accepted() ? v1::DamagedFile::ACCEPTED
                                                 : v1::DamagedFile::LOST};
    // A range that has been uploaded again stays in the report.
    else if (const auto known = ranges_.find(at);
             known != ranges_.end() && known->second.state != v1::DamagedFile::REPAIRING)
      ranges_.erase(known);
  }
}

absl::StatusOr<std::vector<v1::DamagedFile>> DamageReport::Files(
    const KeyValueReader& tables) const {
  std::vector<v1::DamagedFile> files;
  absl::flat_hash_set<InodeId> inodes;
  for (const auto& [at, range] : ranges_) {
    const bool is_first = inodes.insert(InodeId(at.first)).second;
    v1::DamagedFile& file = is_first ? files.emplace_back() : files.back();
    if (is_first || range.state > file.state()) {
      file.set_inode(at.first);
      file.set_state(range.state);
      file.set_damage(range.damage);
      file.set_offset(at.second);
      file.set_bytes(0);
    }
    if (range.state == file.state()) file.set_bytes(file.bytes() + range.length);
  }
  if (files.empty()) return files;
  APPENDFS_ASSIGN_OR_RETURN(auto paths, FindPaths(tables, inodes));
  for (v1::DamagedFile& file : files) {
    file.set_path(paths[InodeId(file.inode())]);
    file.set_summary(SummarizeDamage(file));
  }
  std::ranges::stable_sort(files, {}, &v1::DamagedFile::path);
  return files;
}

absl::StatusOr<DamageMarks> PlanDamageMarks(const KeyValueReader& tables,
                                            const ObjectFindings& findings,
                                            const ReplicasOfChunk& replicas_of,
                                            DamageReport& report) {
  DamageMarks marks;
  for (const auto& of_file : findings)
    APPENDFS_RETURN_IF_ERROR(
        ScanChunksOf(tables, InodeId(of_file.first), 0, [&](v1::ChunkRecord& record) {
          const ChunkTiers::Replicas replicas = replicas_of(ChunkHandle(record.chunk().handle()));
          MarkChunk(of_file.second, replicas, record, marks);
          report.Update(record,
                        replicas != ChunkTiers::Replicas::kNone && !IsLostInArchive(record));
          return true;
        }));
  return marks;
}

absl::Status RecordFindings(ArchiveCluster& cluster, const ObjectFindings& findings,
                            DamageReport& report) {
  const auto replicas_of = [&cluster](ChunkHandle handle) {
    return cluster.tiers().ReplicasOf(handle);
  };
  for (int attempt = 0; attempt < kMaxMarkAttempts; ++attempt) {
    APPENDFS_ASSIGN_OR_RETURN(const DamageMarks marks,
                              PlanDamageMarks(*cluster.Snapshot(), findings, replicas_of, report));
    if (marks.changes.empty()) return absl::OkStatus();
    APPENDFS_RETURN_IF_ERROR(cluster.CommitChanges(marks.changes).status());
    cluster.OnDamage(marks.new_damage);
  }
  return MakeError(v1::NOT_READY, "the damaged chunks keep changing: repeat the check");
}

absl::StatusOr<bool> DiagnoseFailedRead(const ArchiveJobContext& context, ChunkHandle handle,
                                        const absl::Status& error, ObjectFindings& findings) {
  const bool has_wrong_bytes = HasReason(error, v1::CHECKSUM_MISMATCH);
  if (!has_wrong_bytes && !HasReason(error, v1::NO_ENTRY) && !HasReason(error, v1::NOT_PERMITTED))
    return false;
  APPENDFS_ASSIGN_OR_RETURN(const auto record, FindChunk(*context.cluster.Snapshot(), handle));
  if (!record) return false;
  const uint64_t inode = record->chunk().inode();
  bool is_explained = false;
  for (const v1::ArchiveObject& object : record->objects()) {
    APPENDFS_ASSIGN_OR_RETURN(const ObjectFinding finding,
                              ProbeObject(context.bucket, context.uuid, inode, object));
    findings[inode][object.id()] = finding;
    is_explained |= finding.damage != v1::ArchiveObject::NO_DAMAGE;
  }
  if (is_explained || !has_wrong_bytes) return is_explained;
  // The chunkserver does not say which of them it is.
  for (const v1::ArchiveObject& object : record->objects())
    findings[inode][object.id()].damage = v1::ArchiveObject::UNREADABLE;
  return true;
}

absl::Status EndDoubtIfResolved(ArchiveCluster& cluster) {
  const std::unique_ptr<KeyValueReader> tables = cluster.Snapshot();
  APPENDFS_ASSIGN_OR_RETURN(const v1::ArchiveDamageRecord damage, GetArchiveDamage(*tables));
  if (damage.marks() == 0) return absl::OkStatus();
  bool is_unresolved = false;
  APPENDFS_RETURN_IF_ERROR(ScanChunks(*tables, [&](const v1::ChunkRecord& record) {
    is_unresolved = HasUnresolvedDamage(record);
    return !is_unresolved;
  }));
  if (is_unresolved) return absl::OkStatus();
  v1::MetaOp op;
  op.mutable_note_archive_damage()->set_resolved_marks(damage.marks());
  return cluster.Commit(std::move(op)).status();
}

absl::StatusOr<v1::AcceptArchiveLossResponse> AcceptLoss(const ArchiveJobContext& context,
                                                         bool confirmed) {
  const std::unique_ptr<KeyValueReader> tables = context.cluster.Snapshot();
  DamageReport report;
  ArchiveCluster::Changes changes;
  APPENDFS_RETURN_IF_ERROR(ScanChunks(*tables, [&](const v1::ChunkRecord& record) {
    if (!IsLostInArchive(record) || !HasUnresolvedDamage(record)) return true;
    report.Update(record, /*has_replica=*/false);
    for (const v1::ArchiveObject& object : record.objects())
      if (object.damage() != v1::ArchiveObject::NO_DAMAGE)
        AddMark(record, object, changes).set_accepts_loss(true);
    return true;
  }));
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<v1::DamagedFile> files, report.Files(*tables));
  APPENDFS_ASSIGN_OR_RETURN(const v1::ArchiveDamageRecord damage, GetArchiveDamage(*tables));
  v1::AcceptArchiveLossResponse response;
  response.set_file_count(files.size());
  for (const v1::DamagedFile& file : files)
    if (response.files_size() < kMaxListedLosses) *response.add_files() = file;
  *response.mutable_catalogues() = damage.catalogues();
  if (!confirmed) return response;

  APPENDFS_RETURN_IF_ERROR(context.cluster.CommitChanges(changes).status());
  APPENDFS_RETURN_IF_ERROR(EndDoubtIfResolved(context.cluster));
  if (damage.catalogues().empty()) return response;
  APPENDFS_RETURN_IF_ERROR(context.Owner().Verify().status());
  APPENDFS_RETURN_IF_ERROR(context.bucket.DeleteMany(
      std::vector<std::string>(damage.catalogues().begin(), damage.catalogues().end())));
  v1::MetaOp op;
  *op.mutable_note_archive_damage()->mutable_other_catalogues() = damage.catalogues();
  APPENDFS_RETURN_IF_ERROR(context.cluster.Commit(std::move(op)).status());
  return response;
}

}  // namespace appendfs
