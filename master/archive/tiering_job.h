#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "master/archive/archive_cluster.h"
#include "master/archive/tier_policy.h"

namespace appendfs {

// Takes each chunk one step towards its tier (tier_policy.h): makes old chunks cold, recalls chunks
// that need replicas, and forgets the objects of files that are no longer archived. Used once, by
// one thread.
class TieringJob {
 public:
  struct Options {
    // The key of a catalogue with exactly the job's tables. If it is empty, the bucket is failing
    // or belongs to another copy of the cluster, and the job gives up neither replicas nor objects.
    std::string catalogue;
    bool may_lock = false;
    Duration deadline = Duration::max();  // the rest is left for the next run
    std::function<void(uint64_t bytes)> on_recalled = [](uint64_t) {};
    // Returns false if a lifecycle rule is going to delete these or other data objects, or to take
    // them offline.
    std::function<absl::StatusOr<bool>(std::vector<std::string> keys)> keeps_objects =
        [](const std::vector<std::string>&) { return true; };
  };
  TieringJob(ArchiveJobContext context, Options options)
      : context_(std::move(context)), options_(std::move(options)) {}

  struct Result {
    bool has_changed = false, has_locked = false, has_postponed = false;
    absl::Status problem;  // why a step has failed, if one has
  };
  // Returns the errors of the tables, the log and PrefixOwner.
  absl::StatusOr<Result> Run(const KeyValueReader& tables);

 private:
  struct PendingLock {
    v1::ChunkRecord record;
    FileArchivePolicy policy;
    uint64_t until_ns = 0;
  };
  absl::Status Visit(const v1::ChunkRecord& record, const FileArchivePolicy& policy);
  TierStep NextStep(const v1::ChunkRecord& record, const FileArchivePolicy& policy, bool may_lock);
  absl::Status TakeStep(const v1::ChunkRecord& record, TierStep step);
  // Locks the catalogue and the objects of `locks_`.
  absl::Status RunLocks();
  void AddTransfer(const v1::ChunkRecord& record, absl::StatusOr<ChunkTiers::Target> target,
                   v1::TransferRequest request);
  // Records the damage that explains the failed verifications and recalls.
  absl::Status OnFailed(const std::vector<std::pair<size_t, absl::Status>>& failures);
  // Calls Options::keeps_objects. Unless that returns true, this run makes no more chunks cold.
  bool ConfirmBucketKeeps(std::vector<std::string> keys);
  // Adds the changes for the transfers with these indexes, which have read their chunks back.
  void MakeCold(const std::vector<size_t>& verified);
  // Commits `changes_`, runs `transfers_`, and commits their results.
  absl::Status Flush();
  absl::Status CommitChanges();
  bool has_catalogue() const { return !options_.catalogue.empty(); }
  bool can_lock() const {
    return has_catalogue() && options_.may_lock && context_.bucket.has_object_lock();
  }
  bool IsLate() const { return context_.clock.Monotonic() > options_.deadline; }

  const ArchiveJobContext context_;
  const Options options_;

  std::vector<PendingLock> locks_;
  ArchiveCluster::Changes changes_;
  std::vector<ArchiveTransfer> transfers_;
  std::vector<v1::ChunkRecord> records_;  // of each transfer
  uint64_t catalogue_locked_until_ns_ = 0;
  bool may_make_cold_ = false;
  std::optional<bool> bucket_keeps_objects_;  // unknown until the first chunk is due to become cold
  Result result_;
};

}  // namespace appendfs
