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

// The node's one mount of a volume, as a request describes it.
struct Staging {
  std::string path, options;
  std::optional<JoinToken> token;
};

// The volumes of one node. Staging mounts a volume once, through the MountSupervisor; publishing
// bind-mounts it for a pod. All state is in files and in the kernel's mount table, so the process
// can be restarted and every method can be retried. Owned by `main`. Thread-safe.
//
// Keys come from VolumeKey, and paths from ResolveMountPath.
class NodeVolumes {
 public:
  NodeVolumes(FileSystem& files, std::string masters, std::string state_directory,
              std::string request_directory);

  absl::Status Stage(const std::string& key, const Staging& staging);
  // Returns after the mount has flushed its queue, because its identity is revoked next.
  absl::Status Unstage(const std::string& key, const std::string& path);
  // After a forced detach, kubelet publishes with a new token and does not stage again, so this
  // remounts if necessary. If `compares_options` is set, the mount must have suitable options.
  absl::Status Publish(const std::string& key, const Staging& staging, const BindTarget& target,
                       bool compares_options);
  absl::Status Unpublish(const std::string& key, const std::string& path);
  // Returns NOT_FOUND unless this volume is staged or published at `path`.
  absl::StatusOr<struct statvfs> Stat(const std::string& key, const std::string& path) const;

 private:
  MountDirectory DirectoryOf(const std::string& key) const {
    return {files_, request_directory_, key};
  }
  // These three run under the volume's lock. RedeemToken is like IdentityStore::Redeem.
  absl::StatusOr<bool> RedeemToken(const std::string& key, const Staging& staging);
  absl::Status Mount(const std::string& key, const Staging& staging, bool has_new_identity);
  absl::Status Bind(const std::string& key, const std::string& staging_path,
                    const BindTarget& target);
  void RepairBindMounts();
  void RemoveUnusedIdentities();
  void DetachRevokedMounts();

  FileSystem& files_;
  const std::string masters_, request_directory_;
  IdentityStore identities_;
  VolumeLocks locks_;
  // Declared last, so that their tasks end before the other members are destroyed. The second runs
  // the task that blocks while the cluster is unavailable.
  const std::unique_ptr<Executor> executor_, blocking_executor_;
};

}  // namespace appendfs::csi
