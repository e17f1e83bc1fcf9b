#include "master/archive/archive_restore.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "absl/strings/str_join.h"
#include "common/escape.h"
#include "common/util/units.h"
#include "master/archive/catalogue_codec.h"
#include "master/archive/damage.h"
#include "master/state/archive_rules.h"
#include "master/state/chunk_objects.h"
#include "master/state/ops/operation.h"
#include "master/storage/restore.h"
#include "master/tables/layout.h"
#include "master/tables/overlay.h"
#include "master/tables/records.h"
#include "master/tables/restore_keys.h"
#include "master/tables/table_names.h"

namespace appendfs {
namespace {

absl::StatusOr<std::string> FindOnlyCluster(Bucket& bucket) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Bucket::Object> entries, bucket.List(""));
  std::vector<std::string> clusters;
  std::string choices;
  for (const Bucket::Object& entry : entries) {
    if (!entry.key.ends_with('/')) continue;
    const std::string cluster = entry.key.substr(0, entry.key.size() - 1);
    APPENDFS_ASSIGN_OR_RETURN(const auto catalogues, ListCatalogues(bucket, cluster));
    if (catalogues.empty()) continue;
    clusters.push_back(cluster);
    choices += StrCat(choices.empty() ? "" : ", ", EscapeControls(cluster), " (as of ",
                      FormatTimestamp(catalogues.back().made_ns), ")");
  }
  if (clusters.size() == 1) return clusters.front();
  if (clusters.empty())
    return MakeError(v1::NO_ENTRY, StrCat(bucket.location(),
                                          " has no catalogue: check the bucket and the prefix"));
  return MakeError(v1::INVALID, StrCat(bucket.location(),
                                       " has several clusters; choose with --cluster: ", choices));
}

absl::StatusOr<Catalogue> ChooseCatalogue(Bucket& bucket, const std::string& cluster,
                                          uint64_t at_ns) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Catalogue> all, ListCatalogues(bucket, cluster));
  if (all.empty())
    return MakeError(v1::NO_ENTRY, StrCat(bucket.location(), " has no catalogue of cluster ",
                                          cluster, ": check --cluster and the prefix"));
  // Times are shown in whole seconds, and such a time must select its catalogue.
  const auto second = [](const Catalogue& one) { return one.made_ns / 1'000'000'000; };
  const auto later = std::ranges::upper_bound(all, at_ns / 1'000'000'000, {}, second);
  if (later == all.begin())
    return MakeError(v1::NO_ENTRY, StrCat(bucket.location(), " has no catalogue that old: the ",
                                          "oldest is from ", FormatTimestamp(all.front().made_ns)));
  return *(later - 1);
}

absl::StatusOr<std::string> Download(Bucket& bucket, const std::string& cluster,
                                     const Catalogue& catalogue) {
  absl::StatusOr<std::string> bytes = bucket.Get(catalogue.key);
  if (!bytes.ok() && !HasReason(bytes.status(), v1::NOT_PERMITTED)) return bytes;
  const absl::Status status =
      bytes.ok() ? ReadCatalogue(catalogue, cluster, *bytes,
                                 [](const v1::BackupFrame&) { return absl::OkStatus(); })
                 : bytes.status();
  if (status.ok()) return bytes;
  return MakeError(ReasonOf(status),
                   StrCat(FromAbsl(status.message()), "; --at selects an earlier catalogue"));
}

// Refuses the catalogue of a cluster whose own restore has left out newer catalogues and is not
// finished. That cluster may be a discarded attempt, or the one that was lost.
absl::Status CheckOnlyHistory(Bucket& bucket, const DownloadedCatalogue& newest) {
  v1::RestoreRecord restore;
  const auto find_restore = [&restore](const v1::BackupFrame& frame) {
    const auto key = std::ranges::find(frame.keys(), kRestoredKey);
    if (frame.table() == kTableNames[static_cast<size_t>(Table::kMeta)] &&
        key != frame.keys().end() &&
        !restore.ParseFromString(frame.values(static_cast<int>(key - frame.keys().begin()))))
      return MakeError(v1::INVALID, "the catalogue's record of its last restore is damaged");
    return absl::OkStatus();
  };
  APPENDFS_RETURN_IF_ERROR(
      ReadCatalogue(newest.catalogue, newest.cluster, newest.bytes, find_restore));
  if (restore.kept_below() == 0) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const auto all, ListCatalogues(bucket, newest.cluster));
  std::map<uint64_t, std::string> left_out;  // the last time of each earlier generation
  for (const Catalogue& one : all)
    if (one.generation < newest.catalogue.generation && one.made_ns > restore.backup_made_ns())
      left_out[one.generation] = StrCat("--at '", FormatTimestamp(one.made_ns), "'");
  if (left_out.empty()) return absl::OkStatus();
  return MakeError(
      v1::INVALID,
      StrCat("the newest catalogue is from a restored cluster, which lacks the changes between ",
             FormatTimestamp(restore.backup_made_ns()), " and its restore: choose ",
             absl::StrJoin(left_out, " or ",
                           [](std::string* out, const auto& one) { *out += one.second; }),
             " for the cluster before that restore, or --at now for the restored cluster"));
}

// Marks the damaged objects in `meta`, so that the restored master knows them from its start.
absl::Status CompareRestoredObjects(Bucket& bucket, const std::string& cluster,
                                    const KeyValueReader& tables, KeyValueTransaction& meta,
                                    uint64_t now_ns, RestoredData& data) {
  const absl::StatusOr<ObjectComparison> comparison =
      CompareObjects(tables, bucket, cluster, [] { return false; });
  // The metadata is of use even if the bucket has just failed.
  data.comparison = comparison.status();
  if (!comparison.ok()) return absl::OkStatus();
  data.objects = comparison->objects;
  DamageReport report;
  const auto no_replicas = [](ChunkHandle) { return ChunkTiers::Replicas::kNone; };
  APPENDFS_ASSIGN_OR_RETURN(const DamageMarks marks,
                            PlanDamageMarks(tables, comparison->findings, no_replicas, report));
  for (const v1::ArchiveChunksOp::Change& change : marks.changes) {
    v1::MetaOp op;
    op.set_now_ns(now_ns);
    *op.mutable_archive_chunks()->add_changes() = change;
    v1::MetaResult result;
    Operation operation{op, meta, result};
    APPENDFS_RETURN_IF_ERROR(ApplyArchiveChunks(op.archive_chunks(), operation));
  }
  APPENDFS_ASSIGN_OR_RETURN(data.damaged_files, report.Files(tables));
  return absl::OkStatus();
}

absl::Status AdoptObjectsOf(const v1::ChunkRecord& newer, KeyValueTransaction& tables) {
  if (newer.objects().empty()) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(auto record, FindChunk(tables, ChunkHandle(newer.chunk().handle())));
  if (!record || record->chunk().inode() != newer.chunk().inode() ||
      ArchivedLength(*record) > ArchivedLength(newer))
    return absl::OkStatus();
  const bool was_sealed_since =
      record->chunk().state() != v1::SEALED && newer.chunk().state() == v1::SEALED;
  if (LastObjectId(*record) == LastObjectId(newer) && !was_sealed_since) return absl::OkStatus();
  *record->mutable_objects() = newer.objects();
  record->set_locked_until_ns(newer.locked_until_ns());
  if (HasWrongObjects(*record)) return absl::OkStatus();
  if (IsFullyArchived(*record)) record->mutable_chunk()->set_tier(v1::TIER_ARCHIVED);
  record->set_is_from_backup(record->chunk().state() != v1::SEALED);
  // The seal is left to the recovery, because only replicas have the deduplication table.
  record->set_has_final_objects(was_sealed_since && IsFullyArchived(newer) &&
                                !FirstDamagedObject(newer));
  PutChunk(tables, *record);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<DownloadedCatalogue> DownloadCatalogue(
    Bucket& bucket, std::string cluster, uint64_t at_ns,
    const std::function<void(std::string_view)>& on_progress) {
  if (cluster.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(cluster, FindOnlyCluster(bucket));
  }
  APPENDFS_ASSIGN_OR_RETURN(Catalogue catalogue, ChooseCatalogue(bucket, cluster, at_ns));
  on_progress(StrCat("downloading the catalogue (", BytesToString(catalogue.bytes), ")"));
  APPENDFS_ASSIGN_OR_RETURN(std::string bytes, Download(bucket, cluster, catalogue));
  return DownloadedCatalogue{std::move(cluster), std::move(catalogue), std::move(bytes)};
}

absl::StatusOr<std::optional<Catalogue>> AdoptNewerObjects(Bucket& bucket,
                                                           const std::string& cluster,
                                                           uint64_t backup_index,
                                                           DurableTables& tables) {
  // Every restore advances the log index by twice as much, and starts another history.
  constexpr uint64_t kMaxIndexDistance = 1ull << 31;
  APPENDFS_ASSIGN_OR_RETURN(std::vector<Catalogue> catalogues, ListCatalogues(bucket, cluster));
  std::erase_if(catalogues, [backup_index](const Catalogue& one) {
    return one.index < backup_index || one.index - backup_index > kMaxIndexDistance;
  });
  if (catalogues.empty()) return std::nullopt;
  const Catalogue& newest = catalogues.back();
  APPENDFS_ASSIGN_OR_RETURN(const std::string bytes, Download(bucket, cluster, newest));
  APPENDFS_RETURN_IF_ERROR(ReadCatalogue(newest, cluster, bytes, [&](const v1::BackupFrame& frame) {
    Overlay changes(&tables);
    APPENDFS_RETURN_IF_ERROR(ForEachChunkIn(
        frame, [&](const v1::ChunkRecord& record) { return AdoptObjectsOf(record, changes); }));
    return changes.empty() ? absl::OkStatus() : tables.Commit(changes);
  }));
  return std::optional(newest);
}

absl::StatusOr<Catalogue> RestoreFromArchive(Bucket& bucket, const ArchiveRestoreOptions& options,
                                             DurableTables& tables, uint64_t now_ns) {
  APPENDFS_RETURN_IF_ERROR(CheckEmptyForRestore(tables));
  APPENDFS_ASSIGN_OR_RETURN(
      DownloadedCatalogue download,
      DownloadCatalogue(bucket, options.cluster, options.at_ns, options.on_progress));
  if (options.at_ns == UINT64_MAX) APPENDFS_RETURN_IF_ERROR(CheckOnlyHistory(bucket, download));
  const std::string& cluster = download.cluster;
  Catalogue& catalogue = download.catalogue;
  std::string& bytes = download.bytes;
  v1::ArchiveRecord record;
  record.set_read_only(options.read_only);
  if (!options.read_only) {
    // The original cluster may still run, and may have written a newer catalogue before it sees
    // the mark.
    APPENDFS_RETURN_IF_ERROR(
        bucket.Put(OwnerMarkKey(cluster, NewOwnerMark(catalogue.generation, 0)),
                   "written by appendfs-master --restore-archive\n"));
    APPENDFS_ASSIGN_OR_RETURN(Catalogue newest, ChooseCatalogue(bucket, cluster, options.at_ns));
    if (newest.key != catalogue.key) {
      catalogue = std::move(newest);
      APPENDFS_ASSIGN_OR_RETURN(bytes, Download(bucket, cluster, catalogue));
    }
    APPENDFS_ASSIGN_OR_RETURN(const auto marks, ListOwnerMarks(bucket, cluster));
    record.mutable_marks()->Add(marks.begin(), marks.end());
  }
  bool is_verified = false;
  const auto read = [&](const BackupParser::Visit& visit) {
    constexpr uint64_t kRecordsPerReport = 1'000'000;
    uint64_t records = 0;
    const std::string_view step = std::exchange(is_verified, true) ? "restored" : "verified";
    return DecodeCatalogue(catalogue.key, bytes, [&](const v1::BackupFrame& frame) {
      const uint64_t before =
          std::exchange(records, records + static_cast<uint64_t>(frame.keys_size()));
      if (records / kRecordsPerReport > before / kRecordsPerReport)
        options.on_progress(StrCat(step, " ", records / kRecordsPerReport, " million records"));
      return visit(frame);
    });
  };
  const auto finish = [&](KeyValueTransaction& meta) -> absl::Status {
    APPENDFS_ASSIGN_OR_RETURN(const v1::ArchiveRecord original, GetArchiveRecord(meta));
    record.set_round(original.round());
    record.set_restored_ns(now_ns);
    PutRecord(meta, Table::kMeta, layout::kArchiveKey, record);
    RestoredData data{.last_complete_ns = original.last_complete_ns()};
    APPENDFS_ASSIGN_OR_RETURN(data.has_rules, MayHaveArchivedData(meta));
    APPENDFS_ASSIGN_OR_RETURN(data.data_ns, ValidDataTime(meta, original.data_ns()));
    if (options.servers_lost) {
      options.on_progress("matching the files with their objects");
      APPENDFS_RETURN_IF_ERROR(ApplyServerLoss(tables, meta, options.on_cut));
    } else if (data.has_rules && options.at_ns != UINT64_MAX) {
      // --at is also the way around a damaged catalogue.
      if (const auto newer = AdoptNewerObjects(bucket, cluster, catalogue.index, tables);
          !newer.ok())
        options.on_progress(
            StrCat("warning: data that has become cold since that time may be missing: ",
                   FromAbsl(newer.status().message())));
    }
    if (data.has_rules) {
      options.on_progress("comparing the objects in the bucket with the metadata");
      APPENDFS_RETURN_IF_ERROR(
          CompareRestoredObjects(bucket, cluster, *tables.Snapshot(), meta, now_ns, data));
    }
    options.on_data(std::move(data));
    return absl::OkStatus();
  };
  APPENDFS_RETURN_IF_ERROR(RestoreBackup(catalogue.key, read, tables, now_ns, finish).status());
  return catalogue;
}

}  // namespace appendfs
