#pragma once

#include <atomic>
#include <cstdint>
#include <string>

#include "absl/functional/any_invocable.h"
#include "common/clock.h"
#include "master/base/events.h"
#include "master/chunks/chunk_manager.h"
#include "master/jobs/leader_job.h"
#include "master/jobs/quota_trash_scan.h"
#include "master/jobs/trash_clock.h"
#include "master/tables/meta_log.h"
#include "proto/meta_log.pb.h"
#include "proto/trash.pb.h"

namespace appendfs {

// Manages the trash through the metadata log. Purges files when they expire, or earlier (oldest
// first) when free space runs out, and serves users' requests. Works in small steps, so that other
// metadata operations never wait long and a new leader can continue with the next step.
//
// Owned by `LeaderJobs`. The log must be stopped before this is destroyed. The methods for requests
// are thread-safe; their callbacks run on the log's thread or before the call returns.
class Trash final : public LeaderJob {
 public:
  template <class Response>
  using Done = absl::AnyInvocable<void(absl::StatusOr<Response>) &&>;

  Trash(MetaLog& log, ChunkManager& chunks, const Clock& clock, PolicyFeed& policies,
        ClusterEvents& events = *ClusterEvents::None());

  absl::StatusOr<JobStep> Step() override;
  void OnResult(const v1::MetaResult& result) override;

  void Set(const v1::SetTrashRequest& request, Done<v1::SetTrashResponse> done);
  // Returns one page of the trash. Blocks for up to two seconds while it queries chunkservers for
  // the sizes of recently written files.
  absl::StatusOr<v1::ListTrashResponse> List(const v1::ListTrashRequest& request);
  // Restores a file. The caller must invalidate the inodes in the result's `changed` in clients'
  // caches.
  void Restore(const v1::RestoreTrashRequest& request, Done<v1::RestoredFile> done);
  void Purge(const v1::PurgeTrashRequest& request, Done<v1::PurgeTrashResponse> done);

 private:
  // Returns the next batch of files to purge automatically.
  absl::StatusOr<v1::PurgeTrashOp> NextStep(uint64_t time);
  absl::StatusOr<v1::PurgeTrashOp> NextStepForQuotas(const KeyValueReader& tables);
  // Returns the time of the trash clock. Emits a warning event when it starts to lag behind the
  // wall clock.
  uint64_t ReadClock();
  // Returns true if the time should be saved for the next leader: once an hour while the trash is
  // in use.
  absl::StatusOr<bool> MustSaveTime(uint64_t time) const;
  void Propose(v1::MetaOp op, Done<v1::MetaResult> done);

  MetaLog& log_;
  ChunkManager& chunks_;
  const Clock& clock_;
  ClusterEvents& events_;
  // The following members, up to `lacks_space_`, are only used by the job.
  TrashClock time_;
  uint64_t saved_time_ = 0;  // the time last saved in the metadata
  QuotaTrashScan quota_scan_;
  ClusterSpace::Shortage to_free_;
  Duration measure_at_{};
  // The key up to which the trash has been scanned. The files that remain before it are under
  // retention (master/state/retention.h), and are checked again by a later scan.
  std::string after_;
  Duration scan_started_at_{};  // when the current scan started
  bool lacks_space_ = false;    // purging all eligible files did not free enough space

  std::atomic<uint64_t> ahead_ns_ = 0;  // how far the wall clock is ahead of the trash clock
};

}  // namespace appendfs
