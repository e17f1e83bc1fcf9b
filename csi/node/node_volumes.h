#pragma once

#include <memory>
#include <optional>
#include <string>

#include "common/executor.h"
#include "csi/base/identity_store.h"
#include "csi/base/volume_locks.h"
#include "csi/node/kernel_mounts.h"
#include "csi/node/mount_directory.h"

namespace appendfs::csi {

// The volumes of one node. Staging mounts a volume once, through the MountSupervisor; publishing
// bind-mounts it for a pod. All state is in files and in the kernel's mount table, so the process
// can be restarted and every method can be retried. Owned by `main`. Thread-safe.
//
// Keys come from VolumeKey, and paths from ResolveMountPath.
class NodeVolumes {
 public:
  NodeVolumes(FileSystem& files, std::string masters, std::string state_directory,
              std::string request_directory);

  absl::Status Stage(const std::string& key, const std::string& path,
                     const std::optional<JoinToken>& token, const std::string& options);
  // Returns after the mount has flushed its queue, because its identity is revoked next.
  absl::Status Unstage(const std::string& key, const std::string& path);
  absl::Status Publish(const std::string& key, const std::string& staging_path,
                       const BindTarget& target);
  absl::Status Unpublish(const std::string& key, const std::string& path);
  // Returns NOT_FOUND unless this volume is staged or published at `path`.
  absl::StatusOr<struct statvfs> Stat(const std::string& key, const std::string& path) const;

 private:
  MountDirectory DirectoryOf(const std::string& key) const {
    return {files_, request_directory_, key};
  }
  void RepairBindMounts();
  void RemoveUnusedIdentities();

  FileSystem& files_;
  const std::string masters_, request_directory_;
  IdentityStore identities_;
  VolumeLocks locks_;
  // Declared last, so that its tasks end before the other members are destroyed.
  const std::unique_ptr<Executor> executor_;
};

}  // namespace appendfs::csi
