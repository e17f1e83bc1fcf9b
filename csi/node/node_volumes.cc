#include "csi/node/node_volumes.h"

#include <glog/logging.h>

#include <algorithm>
#include <thread>
#include <utility>

#include "common/str_cat.h"

namespace appendfs::csi {
namespace {

constexpr Duration kMountTimeout = std::chrono::seconds(60);  // kubelet waits for two minutes
constexpr Duration kMountPollInterval = std::chrono::milliseconds(25);
constexpr Duration kRepairInterval = std::chrono::seconds(2);
// An identity must outlive its mount: kubelet may stage a volume again without a new attachment,
// and the node is not notified of a detach.
constexpr Duration kKeepUnusedIdentity = std::chrono::days(30);
constexpr Duration kIdentityScanInterval = std::chrono::hours(1);
constexpr char kReattachHint[] =
    "; to get a new identity, stop the volume's pods on this node until it is detached";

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

// Stops the volume's mount, unless a pod uses it.
absl::Status StopMount(const MountDirectory& directory, const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<BindTarget> targets, directory.Targets());
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<MountEntry> table, ReadMountTable());
  for (const BindTarget& target : targets)
    if (FindMount(table, target.path))
      return absl::FailedPreconditionError(
          StrCat("the volume is still published at ", target.path, ": unpublish it first"));
  APPENDFS_RETURN_IF_ERROR(directory.RemoveRequest());
  const Duration deadline = SystemClock().Monotonic() + kMountTimeout;
  while (SystemClock().Monotonic() < deadline) {
    const absl::StatusOr<UniqueFd> lock = directory.TryLock();
    if (lock.ok()) {
      APPENDFS_RETURN_IF_ERROR(DetachMount(path));  // a killed keeper leaves its mount behind
      return directory.Remove();
    }
    if (HasReason(lock.status(), v1::NO_ENTRY)) return absl::OkStatus();
    if (!HasReason(lock.status(), v1::NOT_READY)) return lock.status();
    std::this_thread::sleep_for(kMountPollInterval);
  }
  return absl::DeadlineExceededError(
      StrCat("the mount at ", path, " is still flushing its queued appends: retry"));
}

absl::StatusOr<std::optional<BindTarget>> FindTarget(const MountDirectory& directory,
                                                     const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<BindTarget> targets, directory.Targets());
  const auto found = std::ranges::find(targets, path, &BindTarget::path);
  return found == targets.end() ? std::nullopt : std::optional(*found);
}

// Calls `visit` for each bind mount that still shows an earlier, dead mount of the volume.
absl::Status ForEachStaleTarget(
    const MountDirectory& directory, const std::vector<MountEntry>& table,
    absl::FunctionRef<absl::Status(const std::string& source, const BindTarget&)> visit) {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<MountRequest> request, directory.ReadRequest());
  if (!request) return absl::OkStatus();
  const std::optional<MountEntry> staged = FindMount(table, request->path);
  if (!staged) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<BindTarget> targets, directory.Targets());
  absl::Status status;
  for (const BindTarget& target : targets) {
    const std::optional<MountEntry> bound = FindMount(table, target.path);
    if (bound && bound->device != staged->device) status.Update(visit(staged->mountpoint, target));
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
      executor_(MakeThreadExecutor("csi-node")) {
  executor_->Post([this] { RepairBindMounts(); });
  executor_->Post([this] { RemoveUnusedIdentities(); });
}

absl::Status NodeVolumes::Stage(const std::string& key, const std::string& path,
                                const std::optional<JoinToken>& token, const std::string& options) {
  return locks_.Run(key, [&]() -> absl::Status {
    const MountDirectory directory = DirectoryOf(key);
    APPENDFS_ASSIGN_OR_RETURN(const std::optional<MountRequest> staged, directory.ReadRequest());
    if (staged && (staged->path != path || staged->options != options))
      return absl::AlreadyExistsError(StrCat("the volume is staged at ", staged->path,
                                             " with options '", staged->options,
                                             "': unstage it first"));
    // Finish an interrupted Unstage, or its exiting mount could be mistaken for the new one.
    if (!staged) APPENDFS_RETURN_IF_ERROR(StopMount(directory, path));
    const absl::StatusOr<std::string> identity = identities_.Ensure(key, token, v1::ROLE_GUEST);
    if (HasReason(identity.status(), v1::ACCESS_DENIED))
      return absl::FailedPreconditionError(StrCat(identity.status().message(), kReattachHint));
    APPENDFS_RETURN_IF_ERROR(identity.status());
    identities_.Touch(key);
    if (TryLockDirectory(request_directory_).ok())
      return absl::UnavailableError(
          "'appendfs-csi mounts' is not running on this node: check its appendfs-csi-mounts pod");
    APPENDFS_RETURN_IF_ERROR(directory.WriteRequest({masters_, path, *identity, options}));
    absl::Status mounted = AwaitMounted(directory, path);
    // After a definite failure kubelet does not unstage, and the supervisor would retry forever.
    if (absl::IsInternal(mounted)) StopMount(directory, path).IgnoreError();
    return mounted;
  });
}

absl::Status NodeVolumes::Unstage(const std::string& key, const std::string& path) {
  return locks_.Run(key, [&] {
    const MountDirectory directory = DirectoryOf(key);
    APPENDFS_ASSIGN_OR_RETURN(const std::optional<MountRequest> staged, directory.ReadRequest());
    if (staged && staged->path != path) return absl::OkStatus();
    return StopMount(directory, path);
  });
}

absl::Status NodeVolumes::Publish(const std::string& key, const std::string& staging_path,
                                  const BindTarget& target) {
  return locks_.Run(key, [&] {
    const MountDirectory directory = DirectoryOf(key);
    APPENDFS_ASSIGN_OR_RETURN(const std::optional<MountRequest> request, directory.ReadRequest());
    APPENDFS_ASSIGN_OR_RETURN(const std::optional<MountEntry> staged, MountAt(staging_path));
    if (!request || request->path != staging_path)
      return absl::FailedPreconditionError(
          StrCat("the volume is not staged at ", staging_path, ": stage it first"));
    if (!staged)
      return absl::UnavailableError(StrCat("the mount at ", staging_path,
                                           " is down: check this node's appendfs-csi-mounts pod"));
    APPENDFS_ASSIGN_OR_RETURN(const std::optional<MountEntry> bound, MountAt(target.path));
    if (bound) {
      APPENDFS_ASSIGN_OR_RETURN(const auto known, FindTarget(directory, target.path));
      if (!known || known->read_only != target.read_only)
        return absl::AlreadyExistsError(
            StrCat(target.path, " has another volume or read-only flag: unpublish it first"));
      if (bound->device == staged->device) return absl::OkStatus();
    } else {
      APPENDFS_RETURN_IF_ERROR(files_.MakeDirectory(target.path));
      APPENDFS_RETURN_IF_ERROR(directory.AddTarget(target));
    }
    return BindMount(staging_path, target.path, target.read_only);
  });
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
    const auto rebind = [&](const std::string& source, const BindTarget& target) {
      return locks_.Run(key, [&] {
        // The pod may have been unpublished since the scan.
        APPENDFS_ASSIGN_OR_RETURN(const auto current, FindTarget(directory, target.path));
        if (!current) return absl::OkStatus();
        LOG(INFO) << "volume=" << key << " was remounted: replacing the mount at " << target.path;
        return BindMount(source, current->path, current->read_only);
      });
    };
    const absl::Status status = ForEachStaleTarget(directory, *table, rebind);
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
