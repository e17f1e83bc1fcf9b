#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/functional/function_ref.h"
#include "absl/synchronization/mutex.h"
#include "master/state/ops/namespace_state_machine.h"

namespace appendfs {

// Gives one job the directory policies that have changed, so that it need not reread all of them. A
// change may not be durable yet, so it can schedule a scan, but is no evidence for a deletion.
class PolicyFeed {
 public:
  // Called on the log's thread.
  void Add(uint64_t quota, const std::string& record);
  // Visits all policies in `tables` at the first call, and then those that have changed. A removed
  // policy is empty. Called on the job's thread.
  absl::Status Poll(const KeyValueReader& tables,
                    absl::FunctionRef<void(uint64_t quota, const v1::QuotaRecord&)> visit);

 private:
  bool has_read_all_ = false;
  absl::Mutex mutex_;
  std::map<uint64_t, std::string> changed_ ABSL_GUARDED_BY(mutex_);
};

// The feeds of one leader's jobs. They must exist for as long as its log runs.
struct PolicyFeeds {
  explicit PolicyFeeds(NamespaceStateMachine& machine);
  PolicyFeed trash, retention, rotation, size_limit_rotation, expiry;
};

}  // namespace appendfs
