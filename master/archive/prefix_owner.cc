#include "master/archive/prefix_owner.h"

#include <algorithm>
#include <utility>

#include "common/planted.h"
#include "master/archive/archive_keys.h"
#include "master/state/format.h"
#include "master/state/last_restore.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// Marks that are not in the bucket are remembered for a while, because a write that has timed out
// may still take effect.
constexpr int kRememberedMarks = 16;

}  // namespace

PrefixOwner::PrefixOwner(Bucket& bucket, std::string cluster, Log log)
    : bucket_(bucket), cluster_(std::move(cluster)), log_(std::move(log)) {}

absl::StatusOr<std::vector<std::string>> PrefixOwner::Verify() {
  const std::unique_ptr<KeyValueReader> tables = log_.snapshot();
  APPENDFS_ASSIGN_OR_RETURN(const v1::ArchiveRecord record, GetArchiveRecord(*tables));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t restored_ns, LastRestoreNs(*tables));
  const auto refuse = [this](Reason reason, std::string_view cause) {
    return MakeError(reason, StrCat(bucket_.location(), ": ", cause,
                                    "; if this is the cluster to keep, run 'appendfs archive "
                                    "take-over --local' as root on its leader"));
  };
  if (record.read_only())
    return refuse(v1::READ_ONLY, "the metadata was restored with --read-only");
  if (!record.marks().empty() && record.restored_ns() != restored_ns)
    return refuse(v1::WRONG_CLUSTER, "the metadata was restored from a file or recovered");
  APPENDFS_ASSIGN_OR_RETURN(std::vector<std::string> marks, ListOwnerMarks(bucket_, cluster_));
  // Another thread of this leader may have renewed the mark during the listing.
  APPENDFS_ASSIGN_OR_RETURN(const v1::ArchiveRecord current, GetArchiveRecord(*log_.snapshot()));
  for (const std::string& mark : marks)
    if (std::ranges::count(current.marks(), mark) == 0 && !PLANTED(kIgnoreForeignMark))
      return refuse(v1::WRONG_CLUSTER,
                    "a restored or cloned copy of this cluster has written here");
  return marks;
}

absl::Status PrefixOwner::Renew(bool take_over, uint64_t now_ns) {
  // Verifying first keeps a cluster that has lost the prefix from stopping the new owner.
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<std::string> listed,
                            take_over ? ListOwnerMarks(bucket_, cluster_) : Verify());
  const std::unique_ptr<KeyValueReader> tables = log_.snapshot();
  APPENDFS_ASSIGN_OR_RETURN(const v1::ArchiveRecord before, GetArchiveRecord(*tables));
  APPENDFS_ASSIGN_OR_RETURN(const v1::MasterList masters, GetMasters(*tables));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t incarnation,
                            GetNumber(*tables, layout::kIncarnationKey));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t restored_ns, LastRestoreNs(*tables));
  v1::ArchiveRecord record;
  record.set_restored_ns(restored_ns);
  record.set_round(std::max(before.round() + 1, now_ns));
  for (int i = std::max(0, before.marks_size() - kRememberedMarks); i < before.marks_size(); ++i)
    record.add_marks(before.marks(i));
  for (const std::string& mark : listed)
    if (std::ranges::count(record.marks(), mark) == 0) record.add_marks(mark);
  const std::string mark = NewOwnerMark(masters.generation(), incarnation);
  record.add_marks(mark);
  APPENDFS_RETURN_IF_ERROR(log_.commit(record));
  APPENDFS_RETURN_IF_ERROR(bucket_.Put(OwnerMarkKey(cluster_, mark),
                                       "written by the leader of this AppendFS cluster\n"));
  for (const std::string& old : listed)
    APPENDFS_RETURN_IF_ERROR(bucket_.Delete(OwnerMarkKey(cluster_, old)));
  return absl::OkStatus();
}

}  // namespace appendfs
