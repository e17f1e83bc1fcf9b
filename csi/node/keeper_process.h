#pragma once

#include <sys/types.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "csi/node/mount_directory.h"

namespace appendfs::csi {

// One mount.appendfs that runs in the foreground as a child process. Owned by the MountSupervisor,
// and used only on its thread. The child unmounts and exits if that thread dies.
class KeeperProcess {
 public:
  // `lock` is the lock of the volume's MountDirectory. The child shares it, so it stays locked
  // while the child flushes, even if the supervisor has been killed.
  static absl::StatusOr<std::unique_ptr<KeeperProcess>> Start(const std::string& program,
                                                              const std::string& key,
                                                              const MountRequest& request,
                                                              UniqueFd lock);

  // Asks the child to flush its queued appends, unmount and exit. Later calls do nothing, because
  // a second signal would discard the queue.
  void Stop();
  bool is_stopping() const { return is_stopping_; }

  // Copies the child's output to the log. Once the child has exited, returns the reason, and must
  // not be called again. Does not block.
  std::optional<std::string> Poll();

 private:
  KeeperProcess(std::string key, pid_t pid, UniqueFd output, UniqueFd lock)
      : key_(std::move(key)), pid_(pid), output_(std::move(output)), lock_(std::move(lock)) {}
  void ForwardOutput();

  const std::string key_;
  const pid_t pid_;
  const UniqueFd output_, lock_;
  std::string partial_line_, last_line_;
  bool is_stopping_ = false;
};

}  // namespace appendfs::csi
