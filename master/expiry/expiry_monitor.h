#pragma once

#include <functional>
#include <string_view>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "master/base/events.h"
#include "master/chunks/tail_lengths.h"
#include "master/expiry/expiry_job.h"
#include "master/jobs/rule_reports.h"
#include "master/tables/meta_log.h"
#include "proto/admin.pb.h"
#include "proto/expiry.pb.h"

namespace appendfs {

// Reports what `ExpiryJob` finds and removes, in events, listings and the cluster's status. Owned
// by `LeaderJobs`. The const methods are thread-safe, and only the job calls the others.
class ExpiryMonitor {
 public:
  struct Context {
    const MetaLog& log;
    const Clock& clock;
    ClusterEvents& events;
    // Returns true if uploads take longer than they should, so that waiting for them is a problem.
    std::function<bool()> is_archive_failing;
    TailLengths tail_lengths;
  };
  explicit ExpiryMonitor(Context context) : context_(std::move(context)) {}

  // Returns the rule that applies to `path`, or all rules if it is empty. Blocks for up to two
  // seconds, because it asks the chunkservers for the lengths of growing logs.
  absl::StatusOr<v1::ListExpiryResponse> List(std::string_view path) const;
  absl::Status FillStatus(v1::GetStatusResponse& status) const;

  // Stores the report, and emits events for what has changed since the previous one.
  void Publish(const ExpiryJob::Report& report);
  void OnLifted(InodeId directory) { reports_.Erase(directory); }
  void OnRemoved(const ExpiryCandidate& file);
  // Emits an event for the removals since the previous one, unless that is recent.
  void LogRemovals();

 private:
  absl::StatusOr<v1::ExpiryInfo> Describe(const KeyValueReader& tables,
                                          const DirectoryExpiry& rule) const;

  const Context context_;
  RuleReports<ExpiryJob::Report> reports_;
  ExpiryPlan::Total by_age_, by_size_;  // removed since the last event
  Duration logged_at_{};

  mutable absl::Mutex mutex_;
  v1::ExpiryStatus removed_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
