#include "master/archive/archive_cluster.h"

#include <algorithm>
#include <utility>

#include "common/str_cat.h"
#include "master/state/chunk_objects.h"

namespace appendfs {

PrefixOwner::Log ArchiveCluster::OwnerLog() {
  return {.snapshot = [this] { return Snapshot(); },
          .commit =
              [this](const v1::ArchiveRecord& record) {
                v1::MetaOp op;
                *op.mutable_set_archive()->mutable_record() = record;
                return Commit(std::move(op)).status();
              }};
}

absl::StatusOr<absl::flat_hash_set<uint64_t>> ArchiveCluster::CommitChanges(
    const Changes& changes) {
  // Clients' operations wait behind this many.
  constexpr size_t kMaxChangesPerOp = 64;
  absl::flat_hash_set<uint64_t> changed;
  for (size_t next = 0; next < changes.size();) {
    v1::MetaOp op;
    for (size_t i = next; i < std::min(changes.size(), next + kMaxChangesPerOp); ++i)
      *op.mutable_archive_chunks()->add_changes() = changes[i];
    APPENDFS_ASSIGN_OR_RETURN(const v1::MetaResult result, Commit(std::move(op)));
    for (const v1::ArchivedChunks::Applied& chunk : result.archived().applied())
      changed.insert(chunk.handle());
    next += result.archived().examined();
  }
  return changed;
}

ArchiveTransfer ReadingTransfer(const v1::ChunkRecord& record, ChunkTiers::Target target,
                                v1::TransferRequest request) {
  return {.target = std::move(target),
          .request = std::move(request),
          .objects_to_read = static_cast<uint64_t>(record.objects_size()),
          .bytes_to_read = StoredBytes(record)};
}

v1::ArchiveChunksOp::Change TierChange(const v1::ChunkRecord& record, v1::ChunkTier tier) {
  v1::ArchiveChunksOp::Change change;
  change.set_handle(record.chunk().handle());
  change.set_last_object(LastObjectId(record));
  change.set_tier(tier);
  return change;
}

absl::Status WithChunk(const v1::Chunk& chunk, const absl::Status& status) {
  return MakeError(ReasonOf(status), StrCat("chunk=", chunk.handle(), " inode=", chunk.inode(),
                                            ": ", FromAbsl(status.message())));
}

absl::Status LeadershipEndedError() {
  return MakeError(v1::NOT_LEADER, "the master is no longer the leader");
}

}  // namespace appendfs
