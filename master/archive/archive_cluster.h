#pragma once

#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "common/clock.h"
#include "common/s3/bucket.h"
#include "master/archive/prefix_owner.h"
#include "master/chunks/chunk_tiers.h"
#include "proto/archive_data.pb.h"

namespace appendfs {

class SettledFiles;

// A request to one chunkserver.
struct ArchiveTransfer {
  ChunkTiers::Target target;
  v1::TransferRequest request;                      // without its origin
  Duration start_by = Duration::max();              // after this monotonic time it is skipped
  uint64_t objects_to_read = 0, bytes_to_read = 0;  // for the statistics
};
// Returns a transfer that reads all objects of the chunk.
ArchiveTransfer ReadingTransfer(const v1::ChunkRecord& record, ChunkTiers::Target target,
                                v1::TransferRequest request);
// Gets the index of a transfer, and its outcome.
using OnTransferDone = std::function<void(size_t, absl::StatusOr<v1::TransferResponse>)>;

// The cluster as the archive's jobs see it. The jobs are sequential code that does all its I/O
// through this interface and a Bucket, so a test can fail any step, or run other events between
// any two. Calls block, and return soon after the leadership has ended.
class ArchiveCluster {
 public:
  virtual ~ArchiveCluster() = default;

  virtual std::unique_ptr<KeyValueReader> Snapshot() const = 0;
  // Returns once the operation is durable and visible in snapshots. A refusal is an error.
  virtual absl::StatusOr<v1::MetaResult> Commit(v1::MetaOp op) = 0;
  virtual ChunkTiers& tiers() = 0;
  // Returns null if changes are not tracked. Every scan then reads all files.
  virtual SettledFiles* settled_files() = 0;
  // Runs the transfers, each server's in their order and a few at a time. Calls `on_done` on this
  // thread for each one that was not skipped.
  virtual void RunTransfers(std::span<const ArchiveTransfer> transfers,
                            const OnTransferDone& on_done) = 0;
  virtual void Pause(Duration time) = 0;
  virtual bool IsCancelled() const = 0;
  // Keeps the chunks of a file that is removed, as an open does, until ReleaseFiles.
  virtual void HoldFile(InodeId inode) = 0;
  virtual void ReleaseFiles() = 0;
  // Chunks in which a check has just found damage.
  struct NewDamage {
    uint64_t repairable_chunks = 0, lost_chunks = 0, catalogues = 0;
    v1::Chunk first_lost;
  };
  virtual void OnDamage(const NewDamage& damage) = 0;

  PrefixOwner::Log OwnerLog();
  // Commits the changes in as many operations as they need. Returns the chunks that were changed.
  using Changes = std::vector<v1::ArchiveChunksOp::Change>;
  absl::StatusOr<absl::flat_hash_set<uint64_t>> CommitChanges(const Changes& changes);
};

// What a job works on. The references must outlive the job.
struct ArchiveJobContext {
  ArchiveCluster& cluster;
  Bucket& bucket;
  std::string uuid;
  const Clock& clock;

  PrefixOwner Owner() const { return {bucket, uuid, cluster.OwnerLog()}; }
};

// Returns a change of the chunk's tier, which applies only while the chunk has the same objects.
v1::ArchiveChunksOp::Change TierChange(const v1::ChunkRecord& record, v1::ChunkTier tier);
// Returns `status` with the chunk's ids in front of its message.
absl::Status WithChunk(const v1::Chunk& chunk, const absl::Status& status);
absl::Status LeadershipEndedError();

}  // namespace appendfs
