#include "master/archive/archive_round.h"

#include <algorithm>
#include <vector>

namespace appendfs {

absl::StatusOr<ArchiveRound::Result> ArchiveRound::Run() const {
  Result result;
  ArchiveCluster& cluster = context.cluster;
  APPENDFS_ASSIGN_OR_RETURN(const bool has_data, MayHaveArchivedData(*cluster.Snapshot()));
  if (has_data) {
    // A bucket without this cluster's last mark may be new or emptied, or another copy of the
    // cluster has owned it. The round must not count missing objects as uploaded.
    std::vector<std::string> marks;
    if (!take_over) {
      APPENDFS_ASSIGN_OR_RETURN(marks, context.Owner().Verify());
    }
    APPENDFS_ASSIGN_OR_RETURN(const v1::ArchiveRecord claim, GetArchiveRecord(*cluster.Snapshot()));
    if (claim.marks().empty() || std::ranges::count(marks, *claim.marks().rbegin()) == 0) {
      if (!cluster.tiers().MayDelete())
        return MakeError(v1::NOT_READY,
                         "the chunkservers have not reported their replicas yet: see 'appendfs "
                         "admin safe-mode'");
      APPENDFS_ASSIGN_OR_RETURN(result.audit, SweepJob(context).FindMissing(*cluster.Snapshot()));
    }
    if (take_over)
      APPENDFS_RETURN_IF_ERROR(context.Owner().Renew(take_over, context.clock.WallNanos()));
    const uint64_t began_ns = context.clock.WallNanos();
    APPENDFS_ASSIGN_OR_RETURN(result.uploads, UploadJob(context, deadline, on_progress).Run());
    if (result.uploads.is_complete) result.data_ns = began_ns;
  }

  const CatalogueRound round{.bucket = context.bucket,
                             .cluster = context.uuid,
                             .log = cluster.OwnerLog(),
                             .clock = context.clock,
                             .keep = keep,
                             .take_over = take_over && !has_data,
                             .is_cancelled = [&cluster] { return cluster.IsCancelled(); },
                             .data_ns = result.data_ns};
  APPENDFS_ASSIGN_OR_RETURN(result.catalogue, round.Run());
  const KeyValueReader& tables = *result.catalogue.tables;
  APPENDFS_ASSIGN_OR_RETURN(const v1::ArchiveRecord record, GetArchiveRecord(tables));
  APPENDFS_ASSIGN_OR_RETURN(
      result.data_ns,
      ValidDataTime(tables, result.data_ns != 0 ? result.data_ns : record.data_ns()));
  if (has_data && result.data_ns == 0) result.uploads.is_complete = false;
  return result;
}

}  // namespace appendfs
