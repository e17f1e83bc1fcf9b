#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/synchronization/mutex.h"
#include "common/s3/lifecycle.h"
#include "common/status.h"
#include "master/base/events.h"

namespace appendfs {

class S3Bucket;

// What the bucket's lifecycle rules are going to do to a cluster's objects.
struct LifecycleReport {
  // The rule that deletes file data or takes it offline, and the remedy; empty if none is known.
  std::string problem;
  std::string expiring_key;           // the object whose header has shown `problem`, if one has
  std::vector<std::string> warnings;  // what could not be checked, and rules for catalogues only
  Lifecycle::Access access = Lifecycle::Access::kRead;
  bool is_bare_404 = false;    // see Lifecycle
  bool is_transition = false;  // `problem` is about a storage class
};

// Reads the lifecycle rules, and the x-amz-expiration headers of `keys` and of two other objects.
// Neither source is enough: the rules need a permission of their own, the header shows no
// transitions, and Garage does not send it. Blocks, and writes nothing.
absl::StatusOr<LifecycleReport> InspectLifecycle(S3Bucket& bucket, std::string_view cluster,
                                                 std::vector<std::string> keys = {});

// Keeps the latest LifecycleReport for the status. It is not stored in the tables, because no
// replica is deleted without a new inspection. Owned by the ArchiveMonitor. Thread-safe.
class LifecycleMonitor {
 public:
  LifecycleMonitor(std::string cluster, ClusterEvents& events)
      : cluster_(std::move(cluster)), events_(events) {}

  // Runs InspectLifecycle. After an error, a known problem stays in the report.
  absl::StatusOr<LifecycleReport> Inspect(S3Bucket& bucket, std::vector<std::string> keys = {});
  // Inspects the bucket, and returns true if the chunks with these objects may lose their replicas.
  // Fails if the rules are unknown and the operator can change that.
  absl::StatusOr<bool> AllowsCold(S3Bucket& bucket, std::vector<std::string> keys,
                                  bool has_cold_data);
  LifecycleReport report() const;

 private:
  const std::string cluster_;
  ClusterEvents& events_;

  mutable absl::Mutex mutex_;
  LifecycleReport report_ ABSL_GUARDED_BY(mutex_);
  bool has_read_rules_ ABSL_GUARDED_BY(mutex_) = false;  // in any inspection
  // Inspections are numbered, so that a slow one does not replace the report of a later one.
  uint64_t last_begun_ ABSL_GUARDED_BY(mutex_) = 0;
  uint64_t last_reported_ ABSL_GUARDED_BY(mutex_) = 0;
};

}  // namespace appendfs
