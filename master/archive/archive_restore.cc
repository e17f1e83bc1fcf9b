#include "master/archive/archive_restore.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/escape.h"
#include "common/util/units.h"
#include "master/archive/catalogue_codec.h"
#include "master/state/archive_rules.h"
#include "master/storage/restore.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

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
                      CatalogueTime(catalogues.back()), ")");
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
                                          "oldest is from ", CatalogueTime(all.front())));
  return *(later - 1);
}

absl::StatusOr<std::string> Download(Bucket& bucket, const std::string& cluster,
                                     const Catalogue& catalogue) {
  APPENDFS_ASSIGN_OR_RETURN(std::string bytes, bucket.Get(catalogue.key));
  const std::string name = StrCat("the catalogue from ", CatalogueTime(catalogue));
  absl::StatusOr<v1::BackupHead> head =
      DecodeCatalogue(name, bytes, [](const v1::BackupFrame&) { return absl::OkStatus(); });
  if (head.ok() && head->cluster_uuid() != cluster)
    head = MakeError(v1::WRONG_CLUSTER, StrCat(name, " belongs to another cluster"));
  if (head.ok()) return bytes;
  return MakeError(ReasonOf(head.status()), StrCat(FromAbsl(head.status().message()),
                                                   "; --at selects an earlier catalogue"));
}

}  // namespace

absl::StatusOr<Catalogue> RestoreFromArchive(Bucket& bucket, const ArchiveRestoreOptions& options,
                                             DurableTables& tables, uint64_t now_ns) {
  APPENDFS_RETURN_IF_ERROR(CheckEmptyForRestore(tables));
  std::string cluster = options.cluster;
  if (cluster.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(cluster, FindOnlyCluster(bucket));
  }
  APPENDFS_ASSIGN_OR_RETURN(Catalogue catalogue, ChooseCatalogue(bucket, cluster, options.at_ns));
  options.on_progress(StrCat("downloading the catalogue (", BytesToString(catalogue.bytes), ")"));
  APPENDFS_ASSIGN_OR_RETURN(std::string bytes, Download(bucket, cluster, catalogue));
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
    record.set_data_ns(original.data_ns());
    record.set_restored_ns(now_ns);
    PutRecord(meta, Table::kMeta, layout::kArchiveKey, record);
    if (!options.servers_lost) return absl::OkStatus();
    options.on_progress("matching the files with their objects");
    return ApplyServerLoss(tables, meta, options.on_cut);
  };
  APPENDFS_RETURN_IF_ERROR(RestoreBackup(catalogue.key, read, tables, now_ns, finish).status());
  return catalogue;
}

}  // namespace appendfs
