#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "master/activity/activity_window.h"
#include "master/activity/log_path_finder.h"
#include "master/chunks/tails/quota_overruns.h"
#include "proto/admin.pb.h"
#include "proto/registry.pb.h"

namespace appendfs {

// Finds the busiest logs and hosts for `admin top` and the web console. Primaries report appended
// bytes by inode and client, and this class translates those to logs and host names. Its state is
// only in memory, so a new leader starts from zero. Owned by the leader. Thread-safe.
class ActivityMonitor {
 public:
  explicit ActivityMonitor(const Clock& clock) : clock_(clock), window_(clock.Monotonic()) {}

  // Records the host of a client that has connected from `address`. `host` may be empty.
  void OnClient(const KeyValueReader& tables, ClientId client, std::string_view host,
                const std::string& address);
  // Records the result of a client's request for the tail of `file`.
  void OnTail(const KeyValueReader& tables, ClientId client, const v1::Attributes& file,
              const absl::Status& result);
  // Records that a quota has refused a new file in `directory`.
  void OnCreateRefused(const KeyValueReader& tables, InodeId directory);
  // Returns the nearest quotas of the directories in which that has happened recently.
  std::vector<uint64_t> QuotasRefusingFiles();
  void OnHeartbeat(const KeyValueReader& tables, const v1::HeartbeatRequest& heartbeat);

  // May scan the tables, so do not call it on a thread that serves clients or heartbeats.
  absl::StatusOr<v1::Activity> Report(const KeyValueReader& tables,
                                      const v1::ListServersResponse& servers);

 private:
  static constexpr size_t kMaxCached = 32768;

  InodeId LogOf(const KeyValueReader& tables, InodeId file);
  // Returns an empty string if the host is unknown.
  std::string HostOf(const KeyValueReader& tables, ClientId client);

  const Clock& clock_;
  LogPathFinder paths_;

  absl::Mutex mutex_;
  ActivityWindow window_ ABSL_GUARDED_BY(mutex_);
  // When a report arrives, a short command may have exited, and a rotated file may have expired.
  LruMap<ClientId, std::string> hosts_ ABSL_GUARDED_BY(mutex_){kMaxCached};
  LruMap<InodeId, InodeId> logs_ ABSL_GUARDED_BY(mutex_){kMaxCached};
  QuotaOverruns refused_creates_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
