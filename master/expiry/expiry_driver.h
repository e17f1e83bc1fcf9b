#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string_view>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/executor.h"
#include "master/base/events.h"
#include "master/expiry/expiry_job.h"
#include "master/sessions/open_inodes.h"
#include "master/tables/meta_log.h"
#include "proto/expiry.pb.h"

namespace appendfs {

// Runs `ExpiryJob` against the metadata log, and reports the state of the rules. Owned by
// `LeaderState`. The log must be stopped before this is destroyed. Thread-safe.
class ExpiryDriver {
 public:
  struct Context {
    MetaLog& log;
    const OpenInodes& open_inodes;
    const Clock& clock;
    ClusterEvents& events;
    // Returns false in safe mode, in which the metadata may still turn out to be an old copy.
    std::function<bool()> may_delete;
    // Returns true if uploads take longer than they should, so that waiting for them is a problem.
    std::function<bool()> is_archive_failing = [] { return false; };
    // Called on the log's thread with the inodes to invalidate and the chunks to delete.
    std::function<void(const std::vector<InodeId>&, std::vector<ChunkHandle>)> on_removed;
    // Rotates the files, and blocks until that has succeeded or failed.
    std::function<void(const std::vector<v1::RotateOp>&)> rotate;
  };
  // `executor` must be dedicated to this object.
  ExpiryDriver(Context context, std::unique_ptr<Executor> executor);

  // Returns the rule that applies to `path`, or all rules if it is empty.
  absl::StatusOr<v1::ListExpiryResponse> List(std::string_view path) const;
  absl::Status FillStatus(v1::GetStatusResponse& status) const;

 private:
  void Tick(Executor& executor);
  void Propose(v1::MetaOp op, Executor& executor);
  // Stores the report, and emits events for what has changed since the previous one.
  void Publish(const ExpiryJob::Report& report);
  void LogRemovals();
  absl::StatusOr<v1::ExpiryInfo> Describe(const KeyValueReader& tables,
                                          const DirectoryExpiry& rule) const;

  const Context context_;
  ExpiryJob job_;            // only used on the executor
  v1::ExpiryStatus logged_;  // the counters at the last event; only used on the executor
  Duration logged_at_{};

  mutable absl::Mutex mutex_;
  std::map<InodeId, ExpiryJob::Report> reports_ ABSL_GUARDED_BY(mutex_);
  v1::ExpiryStatus removed_ ABSL_GUARDED_BY(mutex_);

  // Declared last because its tasks use the other members.
  const std::unique_ptr<Executor> executor_;
};

}  // namespace appendfs
