#include "csi/base/volume_locks.h"

#include "common/str_cat.h"
#include "common/wait.h"

namespace appendfs::csi {

absl::Status VolumeLocks::Run(const std::string& key, absl::FunctionRef<absl::Status()> work) {
  {
    absl::MutexLock lock(&mutex_);
    const auto is_free = [&]() ABSL_NO_THREAD_SAFETY_ANALYSIS { return !busy_.contains(key); };
    if (!Await(mutex_, absl::Condition(&is_free), std::chrono::seconds(10)))
      return absl::AbortedError(StrCat("another request for volume ", key, " is running: retry"));
    busy_.insert(key);
  }
  absl::Status status = work();
  absl::MutexLock lock(&mutex_);
  busy_.erase(key);
  return status;
}

}  // namespace appendfs::csi
