#include "csi/node/node_volumes.h"

#include <glog/logging.h>

#include <algorithm>
#include <filesystem>
#include <thread>
#include <utility>

#include "common/str_cat.h"
#include "csi/base/mount_options.h"
#include "csi/base/names.h"

namespace appendfs::csi {
namespace {

constexpr Duration kMountTimeout = std::chrono::seconds(60);  // kubelet waits for two minutes
constexpr Duration kMountPollInterval = std::chrono::milliseconds(25);
constexpr Duration kRepairInterval = std::chrono::seconds(2);
constexpr Duration kRevocationScanInterval = std::chrono::seconds(5);
// An identity must outlive its mount: kubelet may stage a volume again without a new attachment,
// and the node is not notified of a detach.
constexpr Duration kKeepUnusedIdentity = std::chrono::days(30);
constexpr Duration kIdentityScanInterval = std::chrono::hours(1);
constexpr char kReattachHint[] =
    "; to get a new identity, stop the volume's pods on this node until it is detached";
constexpr char kRevoked[] = "the cluster refuses the volume's identity";

absl::Status AwaitMounted(const MountDirectory& directory, const std::string& path) {
  const Duration deadline = SystemClock().Monotonic() + kMountTimeout;
  while (true) {
    const absl::Status status = StatMount(path).status();
    if (status.ok()) return absl::OkStatus();
    if (const std::string error = directory.ReadError(); !error.empty())
      return absl::InternalError(error);
    if (SystemClock().Monotonic() >= deadline)
      return absl::DeadlineExceededError(
          StrCat(status.message(), ": see the log of 'appendfs-csi mounts' on this node"));
    std::this_thread::sleep_for(kMountPollInterval);
  }
}

// Stops the volume's mount, and returns the directory's lock once the mount has ended. Returns
// NO_ENTRY if the directory does not exist.
absl::StatusOr<UniqueFd> StopMount(const MountDirectory& directory, const std::string& path) {
  APPENDFS_RETURN_IF_ERROR(directory.RemoveRequest());
  const Duration deadline = SystemClock().Monotonic() + kMountTimeout;
  while (SystemClock().Monotonic() < deadline) {
    absl::StatusOr<UniqueFd> lock = directory.TryLock();
    // A killed keeper leaves its mount behind.
    if (lock.ok()) APPENDFS_RETURN_IF_ERROR(DetachMount(path));
    if (!HasReason(lock.status(), v1::NOT_READY)) return lock;
    std::this_thread::sleep_for(kMountPollInterval);
  }
  return absl::DeadlineExceededError(
      StrCat("the mount at ", path, " is still flushing its queued appends: retry"));
}

// Stops the volume's mount and removes its directory, unless a pod uses it.
absl::Status RemoveMount(const MountDirectory& directory, const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<BindTarget> targets, directory.Targets());
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<MountEntry> table, ReadMountTable());
  for (const BindTarget& target : targets)
    if (FindMount(table, target.path))
      return absl::FailedPreconditionError(
          StrCat("the volume is still published at ", target.path, ": unpublish it first"));
  const absl::StatusOr<UniqueFd> lock = StopMount(directory, path);
  if (HasReason(lock.status(), v1::NO_ENTRY)) return absl::OkStatus();
  APPENDFS_RETURN_IF_ERROR(lock.status());
  return directory.Remove();
}

absl::Status FenceTargets(const MountDirectory& directory) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<BindTarget> targets, directory.Targets());
  for (const BindTarget& target : targets)
    APPENDFS_RETURN_IF_ERROR(directory.AddTarget({.path = target.path, .is_fenced = true}));
  return absl::OkStatus();
}

absl::StatusOr<std::optional<BindTarget>> FindTarget(const MountDirectory& directory,
                                                     const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<BindTarget> targets, directory.Targets());
  const auto found = std::ranges::find(targets, path, &BindTarget::path);
  return found == targets.end() ? std::nullopt : std::optional(*found);
}

// Returns true if a pod's mount is in the table, and shows an earlier, dead mount of the volume.
bool IsStale(const std::optional<MountEntry>& bound, const MountEntry& staged) {
  return bound && bound->device != staged.device;
}

// For each `subPath`, kubelet makes a bind mount of its own, and it starts no container while that
// mount is dead. It makes a missing one again. The layout of a pod's directory is:
//
//   volumes/kubernetes.io~csi/NAME/mount     the target
//   volume-subpaths/NAME/CONTAINER/INDEX     kubelet's mounts
std::vector<std::string> StaleSubPaths(const std::vector<MountEntry>& table,
                                       const std::string& target, const MountEntry& staged) {
  const std::filesystem::path volume = std::filesystem::path(target).parent_path();
  if (volume.parent_path().filename() != "kubernetes.io~csi") return {};
  const std::string directory =
      volume.parent_path().parent_path().parent_path() / "volume-subpaths" / volume.filename();
  std::vector<std::string> paths;
  for (const MountEntry& mount : table)
    if (IsAtOrBelow(mount.mountpoint, directory) && IsStale(mount, staged))
      paths.push_back(mount.mountpoint);
  return paths;
}

// The mounts of a pod that show an earlier mount of the volume.
struct StalePod {
  BindTarget target;
  std::optional<std::string> source;  // the staging path, if the target itself is stale
  std::vector<std::string> sub_paths;
};

absl::StatusOr<std::vector<StalePod>> FindStalePods(const MountDirectory& directory,
                                                    const std::vector<MountEntry>& table) {
  std::vector<StalePod> pods;
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<MountRequest> request, directory.ReadRequest());
  const std::optional<MountEntry> staged = request ? FindMount(table, request->path) : std::nullopt;
  if (!staged) return pods;
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<BindTarget> targets, directory.Targets());
  for (const BindTarget& target : targets) {
    StalePod pod{.target = target, .sub_paths = StaleSubPaths(table, target.path, *staged)};
    if (IsStale(FindMount(table, target.path), *staged)) pod.source = staged->mountpoint;
    if (!target.is_fenced && (pod.source || !pod.sub_paths.empty())) pods.push_back(std::move(pod));
  }
  return pods;
}

// The caller must hold the volume's lock.
absl::Status RepairStalePods(const MountDirectory& directory) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<MountEntry> table, ReadMountTable());
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<StalePod> pods, FindStalePods(directory, table));
  absl::Status status;
  for (const StalePod& pod : pods) {
    LOG(INFO) << "the volume at " << pod.target.path << " was remounted: replacing its mounts";
    if (pod.source) status.Update(BindMount(*pod.source, pod.target.path, pod.target.read_only));
    for (const std::string& path : pod.sub_paths) status.Update(DetachMount(path));
  }
  return status;
}

}  // namespace

NodeVolumes::NodeVolumes(FileSystem& files, std::string masters, std::string state_directory,
                         std::string request_directory)
    : files_(files),
      masters_(std::move(masters)),
      request_directory_(std::move(request_directory)),
      identities_(files, std::move(state_directory), masters_),
      executor_(MakeThreadExecutor("csi-node")),
      blocking_executor_(MakeThreadExecutor("csi-revoked")) {
  executor_->Post([this] { RepairBindMounts(); });
  executor_->Post([this] { RemoveUnusedIdentities(); });
  blocking_executor_->Post([this] { DetachRevokedMounts(); });
}

absl::Status NodeVolumes::Stage(const std::string& key, const Staging& staging) {
  return locks_.Run(key, [&] {
    APPENDFS_ASSIGN_OR_RETURN(const auto staged, DirectoryOf(key).ReadRequest());
    APPENDFS_ASSIGN_OR_RETURN(const bool has_new_identity, RedeemToken(key, staging));
    if (staged &&
        (staged->path != staging.path || (staged->options != staging.options && !has_new_identity)))
      return absl::AlreadyExistsError(StrCat("the volume is staged at ", staged->path,
                                             " with options '", staged->options,
                                             "': unstage it first"));
    return Mount(key, staging, has_new_identity);
  });
}

absl::StatusOr<bool> NodeVolumes::RedeemToken(const std::string& key, const Staging& staging) {
  absl::StatusOr<bool> has_new_identity = identities_.Redeem(key, staging.token, v1::ROLE_GUEST);
  if (HasReason(has_new_identity.status(), v1::ACCESS_DENIED))
    return absl::FailedPreconditionError(
        StrCat(has_new_identity.status().message(), kReattachHint));
  identities_.Touch(key);
  return has_new_identity;
}

absl::Status NodeVolumes::Mount(const std::string& key, const Staging& staging,
                                bool has_new_identity) {
  if (TryLockDirectory(request_directory_).ok())
    return absl::UnavailableError(
        "'appendfs-csi mounts' is not running on this node: check its appendfs-csi-mounts pod");
  const MountDirectory directory = DirectoryOf(key);
  if (!has_new_identity && directory.IsRequested() && directory.ReadError() == kRevoked)
    return absl::FailedPreconditionError(StrCat(kRevoked, kReattachHint));
  // The cluster issues an identity only after it has revoked the previous one, so a running mount
  // is useless. Without a request, a mount may still be exiting, and could be mistaken for the new
  // one.
  if (has_new_identity) APPENDFS_RETURN_IF_ERROR(FenceTargets(directory));
  if (has_new_identity || !directory.IsRequested()) {
    const absl::Status stopped = StopMount(directory, staging.path).status();
    if (!HasReason(stopped, v1::NO_ENTRY)) APPENDFS_RETURN_IF_ERROR(stopped);
  }
  if (has_new_identity) APPENDFS_RETURN_IF_ERROR(identities_.Activate(key));
  APPENDFS_RETURN_IF_ERROR(
      directory.WriteRequest({masters_, staging.path, identities_.PathOf(key), staging.options}));
  absl::Status mounted = AwaitMounted(directory, staging.path);
  // After a definite failure kubelet does not unstage, and the supervisor would retry forever.
  if (absl::IsInternal(mounted)) RemoveMount(directory, staging.path).IgnoreError();
  return mounted;
}

absl::Status NodeVolumes::Unstage(const std::string& key, const std::string& path) {
  return locks_.Run(key, [&] {
    const MountDirectory directory = DirectoryOf(key);
    APPENDFS_ASSIGN_OR_RETURN(const std::optional<MountRequest> staged, directory.ReadRequest());
    if (staged && staged->path != path) return absl::OkStatus();
    return RemoveMount(directory, path);
  });
}

absl::Status NodeVolumes::Publish(const std::string& key, const Staging& staging,
                                  const BindTarget& target, bool compares_options) {
  return locks_.Run(key, [&] {
    APPENDFS_ASSIGN_OR_RETURN(const auto staged, DirectoryOf(key).ReadRequest());
    // With a token, a missing request is that of an interrupted remount.
    if (staged ? staged->path != staging.path : !staging.token)
      return absl::FailedPreconditionError(
          StrCat("the volume is not staged at ", staging.path, ": stage it first"));
    APPENDFS_ASSIGN_OR_RETURN(const bool has_new_identity, RedeemToken(key, staging));
    if (has_new_identity || !staged)
      APPENDFS_RETURN_IF_ERROR(Mount(key, staging, has_new_identity));
    else if (compares_options && !OptionsSuit(staged->options, staging.options, target.read_only))
      return absl::FailedPreconditionError(
          StrCat("this node has mounted the volume with the options '", staged->options, "', not '",
                 staging.options, "': stop its other pods here, or give this PersistentVolume ",
                 "a volumeHandle of its own, as in NAME:/DIRECTORY"));
    return Bind(key, staging.path, target);
  });
}

absl::Status NodeVolumes::Bind(const std::string& key, const std::string& staging_path,
                               const BindTarget& target) {
  const MountDirectory directory = DirectoryOf(key);
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<MountEntry> staged, MountAt(staging_path));
  if (!staged)
    return absl::UnavailableError(
        StrCat("the mount at ", staging_path,
               " is down: check this node's appendfs-csi-mounts pod. If the volume's identity was "
               "revoked, stop its pods on this node until it is detached"));
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<MountEntry> bound, MountAt(target.path));
  if (bound) {
    APPENDFS_ASSIGN_OR_RETURN(const auto known, FindTarget(directory, target.path));
    // A kubelet that restarts publishes all pods again. A fenced one then belongs to the new
    // attachment, and one of a read-only volume may have a writable mount from release 0.2.
    if (!known || (known->read_only && !target.read_only && !known->is_fenced))
      return absl::AlreadyExistsError(
          StrCat(target.path, " has another volume or read-only flag: unpublish it first"));
    if (!IsStale(bound, *staged) && !known->is_fenced && known->read_only == target.read_only)
      return absl::OkStatus();
  } else {
    APPENDFS_RETURN_IF_ERROR(files_.MakeDirectory(target.path));
  }
  APPENDFS_RETURN_IF_ERROR(directory.AddTarget(target));
  return BindMount(staging_path, target.path, target.read_only);
}

absl::Status NodeVolumes::Unpublish(const std::string& key, const std::string& path) {
  return locks_.Run(key, [&] {
    APPENDFS_RETURN_IF_ERROR(DetachMount(path));
    if (rmdir(path.c_str()) != 0 && errno != ENOENT) return ErrnoError("rmdir", path, errno);
    return DirectoryOf(key).RemoveTarget(path);
  });
}

absl::StatusOr<struct statvfs> NodeVolumes::Stat(const std::string& key,
                                                 const std::string& path) const {
  const MountDirectory directory = DirectoryOf(key);
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<MountRequest> request, directory.ReadRequest());
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<BindTarget> target, FindTarget(directory, path));
  if (target || (request && request->path == path)) return StatMount(path);
  return absl::NotFoundError(StrCat("the volume is not mounted at ", path));
}

// A bind mount does not follow a remount, and kubelet does not publish again when it restarts a
// container. Without this repair, a pod would stay broken until it is deleted.
void NodeVolumes::RepairBindMounts() {
  executor_->PostAfter(kRepairInterval, [this] { RepairBindMounts(); });
  const absl::StatusOr<std::vector<std::string>> keys = files_.List(request_directory_);
  if (!keys.ok() || keys->empty()) return;
  const absl::StatusOr<std::vector<MountEntry>> table = ReadMountTable();
  if (!table.ok()) return;
  for (const std::string& key : *keys) {
    const MountDirectory directory = DirectoryOf(key);
    // This first scan takes no lock, because a request can hold it for a minute.
    const absl::StatusOr<std::vector<StalePod>> pods = FindStalePods(directory, *table);
    absl::Status status = pods.status();
    if (pods.ok() && !pods->empty())
      status = locks_.Run(key, [&] { return RepairStalePods(directory); });
    LOG_IF(WARNING, !status.ok()) << "volume=" << key << ": " << status.message();
  }
}

// Kubelet calls stat(2) on the staging path before it stages, and gives up after an error. If it
// restarts after a forced detach, the mount of the revoked identity would block the volume for
// ever. That mount keeps running for the pods that have it.
void NodeVolumes::DetachRevokedMounts() {
  blocking_executor_->PostAfter(kRevocationScanInterval, [this] { DetachRevokedMounts(); });
  for (const std::string& key :
       files_.List(request_directory_).value_or(std::vector<std::string>())) {
    const std::optional<MountRequest> request =
        DirectoryOf(key).ReadRequest().value_or(std::nullopt);
    if (!request || !IsRefused(request->path)) continue;
    const absl::Status status = locks_.Run(key, [&] {
      if (!IsRefused(request->path)) return absl::OkStatus();  // it has a new identity by now
      LOG(WARNING) << "volume=" << key << ": " << kRevoked << "; unmounting " << request->path;
      APPENDFS_RETURN_IF_ERROR(DirectoryOf(key).WriteError(kRevoked));
      return DetachMount(request->path);
    });
    LOG_IF(WARNING, !status.ok()) << "volume=" << key << ": " << status.message();
  }
}

void NodeVolumes::RemoveUnusedIdentities() {
  executor_->PostAfter(kIdentityScanInterval, [this] { RemoveUnusedIdentities(); });
  for (const std::string& key : identities_.Keys()) {
    const auto check = [&] {
      if (DirectoryOf(key).IsRequested())
        identities_.Touch(key);
      else
        identities_.RemoveIfOlder(key, kKeepUnusedIdentity);
      return absl::OkStatus();
    };
    locks_.Run(key, check).IgnoreError();  // a busy volume is in use
  }
}

}  // namespace appendfs::csi
