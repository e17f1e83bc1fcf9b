#pragma once

#include <optional>
#include <string>
#include <thread>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "fuse/kernel/current_call.h"

namespace appendfs::fuse {

// Fails requests with EIO shortly before the kernel's request timeout. Since Linux 6.15, an
// administrator can make the kernel abort a whole mount when a single request takes too long
// (sysctl fs.fuse.max_request_timeout), so one program that waits for a lock could break the mount
// for all. EINTR is not used, because programs retry after it, and for locks the kernel turns it
// into an internal error code that user space must not see. Has its own thread.
class RequestTimeoutGuard {
 public:
  // Returns the kernel's request timeout for new mounts, or nullopt if there is none. `settings` is
  // the sysctl directory.
  static std::optional<Duration> KernelTimeout(const std::string& settings = "/proc/sys/fs/fuse");

  // With `requests`, a request keeps its age when the next daemon serves it again.
  RequestTimeoutGuard(CallTracker& calls, Duration kernel_timeout,
                      RequestJournal* requests = nullptr);
  ~RequestTimeoutGuard();
  RequestTimeoutGuard(const RequestTimeoutGuard&) = delete;

  // Returns the age at which a request is failed.
  Duration max_age() const { return max_age_; }

 private:
  void Run();
  void FailOverdueCalls();
  Duration FirstBegun(const Call& call);

  CallTracker& calls_;
  RequestJournal* const requests_;
  const Duration max_age_;
  absl::Mutex mutex_;
  bool done_ ABSL_GUARDED_BY(mutex_) = false;
  std::thread thread_;
};

}  // namespace appendfs::fuse
