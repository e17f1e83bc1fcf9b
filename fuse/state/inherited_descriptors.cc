#include "fuse/state/inherited_descriptors.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "common/util/first_result.h"
#include "fuse/kernel/caller.h"

namespace appendfs::fuse {

InheritedDescriptors::InheritedDescriptors(std::unique_ptr<Executor> timer,
                                           std::unique_ptr<Executor> inspector, Duration timeout)
    : cluster_wait_(std::min(kMaxClusterWait, timeout / 2)),
      timer_(std::move(timer)),
      inspector_(std::move(inspector)) {}

bool InheritedDescriptors::IsOpenOnlyByOthers(const OpenLogs::Handles& of_file, pid_t process) {
  bool has_writer = false;
  for (const std::shared_ptr<FileHandle>& handle : of_file) {
    if (handle->opener() == process) return false;
    has_writer |= handle->access() != WriteAccess::kNone;
  }
  return has_writer && process != 0;
}

void InheritedDescriptors::Close(const std::shared_ptr<FileHandle>& handle,
                                 const OpenLogs::Handles& of_file, pid_t thread, pid_t process,
                                 FileHandle::Done done) {
  const bool is_spooling = handle->file().spooled_bytes() > 0;
  if (IsInherited(*handle, process)) {
    if (is_spooling) return handle->Close(std::move(done), DurabilityLevel::kInSpool);
    return CloseOrSettle(
        handle, *timer_, cluster_wait_, [] { return true; }, std::move(done));
  }
  // If the process has opened the file twice, its other descriptor need not be a duplicate.
  const InodeId inode = handle->inode();
  if (process == 0 || std::ranges::count(of_file, process, &FileHandle::opener) != 1)
    return handle->Close(std::move(done), DurabilityLevel::kOnServers);
  CloseOrSettle(
      handle, *inspector_, is_spooling ? Duration::zero() : cluster_wait_,
      [this, thread, inode] { return HasWritableDescriptor(thread, device_, inode.value()); },
      std::move(done));
}

void InheritedDescriptors::CloseOrSettle(const std::shared_ptr<FileHandle>& handle,
                                         Executor& executor, Duration delay,
                                         std::function<bool()> may_settle, FileHandle::Done done) {
  const auto first = std::make_shared<FirstResult<absl::Status>>(std::move(done));
  const auto set = [first](absl::Status status) { first->Set(std::move(status)); };
  handle->Close(set, DurabilityLevel::kOnServers);
  executor.PostAfter(
      delay, [weak = std::weak_ptr(handle), first, set, may_settle = std::move(may_settle)] {
        if (first->is_set() || !may_settle()) return;
        if (const std::shared_ptr<FileHandle> still_open = weak.lock())
          still_open->Close(set, DurabilityLevel::kInSpool);
      });
}

void InheritedDescriptors::LimitFstat(const std::shared_ptr<Call>& call, const File& file) {
  const Duration wait =
      file.spooled_bytes() > 0 ? std::min(kMaxWaitWhileSpooling, cluster_wait_) : cluster_wait_;
  InterruptFstatAfter(*timer_, wait, call);
}

void InheritedDescriptors::InterruptFstatAfter(Executor& timer, Duration delay,
                                               std::weak_ptr<Call> call) {
  timer.PostAfter(delay, [this, &timer, call = std::move(call)] {
    const std::shared_ptr<Call> waiting = call.lock();
    if (waiting == nullptr) return;
    // On a busy host the caller may not have gone to sleep yet, and its system call is unknown
    // until it has. So check again later.
    if (!Caller(waiting->caller).IsInFstat())
      return InterruptFstatAfter(timer, cluster_wait_, call);
    waiting->interruption.Fire(MakeError(v1::SPOOLED, "the cluster did not report the size"));
  });
}

}  // namespace appendfs::fuse
