#pragma once

#include <sys/types.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/clock.h"
#include "common/executor.h"
#include "fuse/files/file_handle.h"
#include "fuse/files/open_logs.h"
#include "fuse/kernel/current_call.h"

namespace appendfs::fuse {

// Keeps an outage from blocking the commands of a script that has redirected its output to a mount
// with a spool (`exec >> log`). Each command inherits the descriptor, calls fstat(2) on it and
// closes it. Both calls normally need the cluster. For a process that did not open the file, they
// wait for the cluster only briefly; then close(2) settles for the spool's disk, and fstat(2) for
// the last known attributes. The shell itself duplicates and closes the descriptor around each
// redirection of a builtin, so closing a duplicate is treated alike. The last close(2) of the
// process that opened the file is not affected, and neither is fsync(2).
//
// Process id 0 stands for a process that the mount cannot see, and never counts as inheriting.
// Owned by MountState; thread-safe.
class InheritedDescriptors {
 public:
  // How long a call waits for the cluster, unless that is more than half of the mount's timeout.
  // It is as long as an append waits before it moves to the spool.
  static constexpr Duration kMaxClusterWait = std::chrono::seconds(1);
  // The limit for fstat(2) of a file that already has records in the spool.
  static constexpr Duration kMaxWaitWhileSpooling = std::chrono::milliseconds(50);

  // `inspector` looks at the descriptors of callers, which may block for as long as their close.
  InheritedDescriptors(std::unique_ptr<Executor> timer, std::unique_ptr<Executor> inspector,
                       Duration timeout);
  // Sets the mount's device number, such as "0:53". Call it before the first request.
  void SetDevice(std::string device) { device_ = std::move(device); }
  const std::string& device() const { return device_; }

  // Returns true if another process than `process` opened this handle.
  static bool IsInherited(const FileHandle& handle, pid_t process) {
    return process != 0 && handle.opener() != 0 && handle.opener() != process;
  }
  // Returns true if one of a file's handles is writable, and `process` opened none of them.
  static bool IsOpenOnlyByOthers(const OpenLogs::Handles& of_file, pid_t process);

  // Implements close(2) by `thread` of `process`. Calls `done` once, when the queued records are on
  // two servers, or for an inherited or duplicated descriptor at least on the spool's disk.
  void Close(const std::shared_ptr<FileHandle>& handle, const OpenLogs::Handles& of_file,
             pid_t thread, pid_t process, FileHandle::Done done);
  // Interrupts a getattr request for `file` with SPOOLED if the cluster does not respond promptly
  // and the caller is in fstat(2).
  void LimitFstat(const std::shared_ptr<Call>& call, const File& file);

 private:
  // Waits for the cluster. If that takes longer than `delay` and `may_settle` then returns true on
  // `executor`, the spool's disk is enough.
  static void CloseOrSettle(const std::shared_ptr<FileHandle>& handle, Executor& executor,
                            Duration delay, std::function<bool()> may_settle,
                            FileHandle::Done done);
  void InterruptFstatAfter(Executor& timer, Duration delay, std::weak_ptr<Call> call);

  const Duration cluster_wait_;
  std::string device_;

  // Declared last, because their tasks use the other members.
  const std::unique_ptr<Executor> timer_, inspector_;
};

}  // namespace appendfs::fuse
