#include "csi/node/mount_supervisor.h"

#include <glog/logging.h>

#include <csignal>
#include <thread>

#include "common/rate_limited_log.h"
#include "common/str_cat.h"
#include "csi/node/kernel_mounts.h"

namespace appendfs::csi {
namespace {

constexpr Duration kScanInterval = std::chrono::milliseconds(100);
constexpr Duration kRemountDelay = std::chrono::seconds(3);

// Waits for one scan interval. Returns true if a stop signal arrives.
bool AwaitStopSignal() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGTERM);
  sigaddset(&signals, SIGINT);
  const timespec timeout = {.tv_sec = 0, .tv_nsec = kScanInterval.count()};
  return sigtimedwait(&signals, nullptr, &timeout) > 0;
}

}  // namespace

absl::Status MountSupervisor::Run(absl::FunctionRef<void()> on_ready) {
  APPENDFS_ASSIGN_OR_RETURN(const UniqueFd lock, LockRequestDirectory());
  LOG(INFO) << "serving mount requests in " << request_directory_;
  on_ready();
  for (bool stopping = false; !stopping || !running_.empty(); stopping |= AwaitStopSignal()) {
    PollRunning(stopping);
    if (!stopping) StartRequested();
  }
  return absl::OkStatus();
}

absl::StatusOr<UniqueFd> MountSupervisor::LockRequestDirectory() const {
  // The node plugin takes the lock for a moment to check whether a supervisor is running.
  for (int attempt = 0; attempt < 10; ++attempt) {
    absl::StatusOr<UniqueFd> lock = TryLockDirectory(request_directory_);
    if (!HasReason(lock.status(), v1::NOT_READY)) return lock;
    std::this_thread::sleep_for(kScanInterval);
  }
  return absl::FailedPreconditionError(
      StrCat("another 'appendfs-csi mounts' uses ", request_directory_, ": run only one per node"));
}

void MountSupervisor::StartRequested() {
  const absl::StatusOr<std::vector<std::string>> keys = files_.List(request_directory_);
  if (!keys.ok()) {
    APPENDFS_LOG_EVERY(ERROR, 60) << keys.status().message();
    return;
  }
  std::erase_if(retry_at_, [&](const auto& retry) { return retry.second <= clock_.Monotonic(); });
  for (const std::string& key : *keys) {
    const MountDirectory directory = DirectoryOf(key);
    if (running_.contains(key) || !directory.IsRequested()) continue;
    // A new request clears the error, and does not have to wait.
    if (retry_at_.contains(key) && !directory.ReadError().empty()) continue;
    absl::StatusOr<UniqueFd> lock = directory.TryLock();
    if (!lock.ok())
      continue;  // an earlier mount is still flushing, or the volume is being unstaged
    if (const absl::Status started = Start(key, *std::move(lock)); !started.ok())
      RecordFailure(key, std::string(started.message()));
  }
}

absl::Status MountSupervisor::Start(const std::string& key, UniqueFd lock) {
  APPENDFS_ASSIGN_OR_RETURN(const auto request, DirectoryOf(key).ReadRequest());
  if (!request) return absl::OkStatus();
  APPENDFS_RETURN_IF_ERROR(DetachMount(request->path));  // the lock was free, so any mount is dead
  APPENDFS_ASSIGN_OR_RETURN(auto keeper,
                            KeeperProcess::Start(program_, key, *request, std::move(lock)));
  running_.emplace(key, std::move(keeper));
  return absl::OkStatus();
}

void MountSupervisor::PollRunning(bool stop_all) {
  std::erase_if(running_, [&](const auto& entry) {
    KeeperProcess& keeper = *entry.second;
    if (stop_all || !DirectoryOf(entry.first).IsRequested()) keeper.Stop();
    const std::optional<std::string> exit_reason = keeper.Poll();
    if (exit_reason && !keeper.is_stopping()) RecordFailure(entry.first, *exit_reason);
    return exit_reason.has_value();
  });
}

void MountSupervisor::RecordFailure(const std::string& key, const std::string& message) {
  LOG(WARNING) << "volume=" << key << " is not mounted: " << message;
  retry_at_[key] = clock_.Monotonic() + kRemountDelay;
  DirectoryOf(key).WriteError(message).IgnoreError();  // the plugin then reports a timeout
}

}  // namespace appendfs::csi
