#pragma once

#include <set>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/functional/function_ref.h"
#include "absl/synchronization/mutex.h"
#include "common/status.h"

namespace appendfs::csi {

// Serializes the requests for each volume. A caller that has timed out sends its request again
// while the first attempt is still running. Owned by a service. Thread-safe.
class VolumeLocks {
 public:
  // Runs `work` while no other work runs for `key`. Returns ABORTED, after which CSI callers retry,
  // if the volume stays busy for ten seconds.
  absl::Status Run(const std::string& key, absl::FunctionRef<absl::Status()> work);

 private:
  absl::Mutex mutex_;
  std::set<std::string> busy_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs::csi
