#include "master/archive/archive_round.h"

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "master/archive/verify_job.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// A bucket without this cluster's last mark may be new or emptied, or another copy of the cluster
// has owned it. The round must not count missing objects as uploaded.
absl::Status CompareIfUnfamiliar(const ArchiveJobContext& context, bool take_over) {
  std::vector<std::string> marks;
  if (!take_over) {
    APPENDFS_ASSIGN_OR_RETURN(marks, context.Owner().Verify());
  }
  const std::unique_ptr<KeyValueReader> tables = context.cluster.Snapshot();
  APPENDFS_ASSIGN_OR_RETURN(const v1::ArchiveRecord claim, GetArchiveRecord(*tables));
  if (!claim.marks().empty() && std::ranges::count(marks, *claim.marks().rbegin()) != 0)
    return absl::OkStatus();
  if (!context.cluster.tiers().MayDelete())
    return MakeError(v1::NOT_READY,
                     "the chunkservers have not reported their replicas yet: see 'appendfs admin "
                     "safe-mode'");
  return VerifyJob(context).Compare(*tables).status();
}

// Uploads the new data, and returns the tables for the catalogue.
absl::StatusOr<std::shared_ptr<const KeyValueReader>> UploadData(const ArchiveRound& round,
                                                                 ArchiveRound::Result& result) {
  const uint64_t began_ns = round.context.clock.WallNanos();
  APPENDFS_ASSIGN_OR_RETURN(const UploadJob::Result uploads,
                            UploadJob(round.context, round.deadline, round.on_progress).Run());
  result.is_complete = uploads.is_complete;
  result.problem = uploads.problem;
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t removals, CountArchivedRemovals(*uploads.tables));
  if (uploads.is_complete) result.last_complete = {began_ns, removals};
  result.data_ns = removals == result.last_complete.removals ? result.last_complete.began_ns : 0;

  APPENDFS_ASSIGN_OR_RETURN(v1::ArchiveRecord record, GetArchiveRecord(*uploads.tables));
  record.set_data_ns(result.data_ns);
  record.set_is_incomplete(!uploads.is_complete);
  record.set_last_complete_ns(result.last_complete.began_ns);
  PutRecord(*uploads.tables, Table::kMeta, layout::kArchiveKey, record);
  return uploads.tables;
}

}  // namespace

absl::StatusOr<ArchiveRound::Result> ArchiveRound::Run() const {
  ArchiveCluster& cluster = context.cluster;
  Result result{.last_complete = last_complete};
  CatalogueRound round{.bucket = context.bucket,
                       .cluster = context.uuid,
                       .log = cluster.OwnerLog(),
                       .clock = context.clock,
                       .keep = keep,
                       .take_over = take_over,
                       .is_cancelled = [&cluster] { return cluster.IsCancelled(); },
                       .on_listed = on_listed};
  APPENDFS_ASSIGN_OR_RETURN(const bool has_data, MayHaveArchivedData(*cluster.Snapshot()));
  if (has_data) {
    APPENDFS_RETURN_IF_ERROR(CompareIfUnfamiliar(context, take_over));
    result.data_ns = context.clock.WallNanos();  // if the newest catalogue is current
    round.has_work = [this](const KeyValueReader& tables) {
      return UploadJob(context, deadline, on_progress).HasWork(tables);
    };
    round.prepare = [&] { return UploadData(*this, result); };
  }
  APPENDFS_ASSIGN_OR_RETURN(result.catalogue, round.Run());
  APPENDFS_RETURN_IF_ERROR(EndDoubtIfResolved(cluster));
  // A rule or damage that has appeared during the round needs another one.
  const std::unique_ptr<KeyValueReader> tables = cluster.Snapshot();
  APPENDFS_ASSIGN_OR_RETURN(const bool has_data_now, MayHaveArchivedData(*tables));
  APPENDFS_ASSIGN_OR_RETURN(result.data_ns, ValidDataTime(*tables, result.data_ns));
  if (has_data_now && result.data_ns == 0) result.is_complete = false;
  return result;
}

}  // namespace appendfs
