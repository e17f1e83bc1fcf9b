#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "master/archive/archive_cluster.h"
#include "master/tables/overlay.h"

namespace appendfs {

// The most objects that a chunk keeps. A growing chunk gets one each round, and every object costs
// metadata, and a request when it is read.
inline constexpr int kMaxGrowingObjects = 16, kMaxSealedObjects = 4;

// Returns the file offset from which the chunk must be uploaded, or nullopt if it needs no upload.
// The offset is before the end of its objects if some of them are to be replaced by one.
std::optional<uint64_t> NextUploadOffset(const v1::ChunkRecord& record);

// The first step of a round: has the chunkservers upload the bytes of archived files that are not
// in the bucket yet, and logs the objects. Used once, by one thread.
class UploadJob {
 public:
  // Gets the bytes that are known to be left, and those that were uploaded since the last call.
  using OnProgress = std::function<void(uint64_t left, uint64_t uploaded)>;
  // After `deadline`, only open chunks are still uploaded, so that a backlog does not delay the
  // catalogue.
  UploadJob(ArchiveJobContext context, Duration deadline, OnProgress on_progress)
      : context_(std::move(context)), deadline_(deadline), on_progress_(std::move(on_progress)) {}

  struct Result {
    // `tables` has all appends that were acknowledged before Run was called.
    bool is_complete = false;
    absl::Status problem;  // why an upload has failed, if one has
    // The tables as they were before the uploads, with the new objects. A later state would have
    // files that were not uploaded, and might lack those from which their contents came.
    std::shared_ptr<Overlay> tables;
  };
  // The cluster must have renewed its owner mark for this round. That stops the sweep of any other
  // copy of the cluster before it can list these objects. Returns the errors of the log.
  absl::StatusOr<Result> Run();
  // Returns true if Run would ask a chunkserver for any upload. Call it instead of Run.
  absl::StatusOr<bool> HasWork(const KeyValueReader& tables);

 private:
  struct Upload {
    v1::Chunk chunk;
    uint64_t offset = 0;
    uint64_t new_bytes = 0;     // as far as the master knows
    uint64_t file_backlog = 0;  // new bytes of the file up to and including this chunk
    bool is_needed = true;      // false if it only replaces intact objects
    bool is_removed = false;    // its file has no name
  };
  absl::StatusOr<std::unique_ptr<KeyValueReader>> SnapshotAfterCounting();
  absl::Status PlanAllFiles(const KeyValueReader& tables);
  absl::Status UploadPlanned();
  absl::Status PlanFailedFiles();
  void Plan(const v1::ChunkRecord& record, const FileArchivePolicy& policy);
  // Gives the chunk in `tables` its objects in `current`. Returns false if they lack bytes.
  static absl::StatusOr<bool> AddNewObjects(const v1::Chunk& chunk, const KeyValueReader& current,
                                            Overlay& tables);
  // Orders the plan by urgency, and leaves what exceeds its limit to the next round.
  void SortPlan();
  absl::Status RunPlan(uint64_t round, int attempt);
  absl::Status LogFinished();
  void OnFailure(const Upload& upload, const absl::Status& why);

  const ArchiveJobContext context_;
  const Duration deadline_;
  const OnProgress on_progress_;

  std::vector<Upload> plan_;
  uint64_t planned_inode_ = 0, file_backlog_ = 0, left_bytes_ = 0;
  std::vector<std::pair<const Upload*, v1::ArchiveObject>> finished_;  // not yet logged
  std::set<uint64_t> failed_files_;
  absl::flat_hash_map<uint64_t, uint64_t> last_offsets_;  // of each file's last planned chunk
  absl::flat_hash_set<uint64_t> refused_chunks_;          // the log has refused their last object
  bool has_postponed_ = false, holds_files_ = false;
  absl::Status problem_;
};

}  // namespace appendfs
