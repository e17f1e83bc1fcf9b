#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "absl/functional/function_ref.h"
#include "common/clock.h"
#include "csi/node/keeper_process.h"

namespace appendfs::csi {

// Runs one mount.appendfs for each request in the request directory (mount_directory.h), and starts
// it again if it exits. Mounts die with their container, so this runs in a different pod than the
// node plugin, which can then be restarted at any time. Owned by `main`; single-threaded.
class MountSupervisor {
 public:
  MountSupervisor(FileSystem& files, std::string request_directory, std::string program)
      : files_(files),
        request_directory_(std::move(request_directory)),
        program_(std::move(program)) {}

  // Returns after SIGTERM or SIGINT, once all volumes are unmounted. The caller must have blocked
  // both signals. Fails if another supervisor uses the directory, and otherwise calls `on_ready`
  // first.
  absl::Status Run(absl::FunctionRef<void()> on_ready);

 private:
  absl::StatusOr<UniqueFd> LockRequestDirectory() const;
  void StartRequested();
  absl::Status Start(const std::string& key, UniqueFd lock);
  void PollRunning(bool stop_all);
  void RecordFailure(const std::string& key, const std::string& message);
  MountDirectory DirectoryOf(const std::string& key) const {
    return {files_, request_directory_, key};
  }

  FileSystem& files_;
  const std::string request_directory_, program_;
  const SystemClock clock_{};
  std::map<std::string, std::unique_ptr<KeeperProcess>> running_;
  std::map<std::string, Duration> retry_at_;
};

}  // namespace appendfs::csi
