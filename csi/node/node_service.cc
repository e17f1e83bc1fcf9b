#include "csi/node/node_service.h"

#include "common/str_cat.h"
#include "csi/base/mount_options.h"
#include "csi/base/names.h"
#include "csi/base/publish_context.h"
#include "csi/node/kernel_mounts.h"

namespace appendfs::csi {
namespace {

// Calls `handler` with the volume's key and the resolved path.
grpc::Status HandleAtPath(
    std::string_view method, const std::string& id, const std::string& path,
    absl::FunctionRef<absl::Status(const std::string& key, const std::string& path)> handler) {
  return HandleRequest(method, id, [&] {
    APPENDFS_RETURN_IF_ERROR(RequireField("volume id", id));
    APPENDFS_ASSIGN_OR_RETURN(const std::string resolved, ResolveMountPath(path));
    return handler(VolumeKey(id), resolved);
  });
}

// Returns true if the pod's own PersistentVolume, or the pod, does not allow writing.
bool AsksForReadOnly(const spec::PublishRequest& request) {
  // Kubelet sends only the first of a volume's access modes. For a provisioned volume, the
  // attribute `rights` says whether all of them are read-only.
  const bool is_provisioned =
      request.volume_context().contains("storage.kubernetes.io/csiProvisionerIdentity");
  return request.readonly() || HasReadOnlyOption(MountOptionsOf(request.volume_capability())) ||
         (IsReadOnly(request.volume_capability()) && !is_provisioned);
}

// Returns whether the pod's bind mount must be read-only. All pods of a node share the identity of
// the PersistentVolume that was attached first, and a bind mount can narrow it only to reading.
absl::StatusOr<bool> CheckPodAccess(const spec::PublishRequest& request,
                                    const std::optional<PublishContext::Access>& access) {
  APPENDFS_ASSIGN_OR_RETURN(v1::Export wanted,
                            ApplyAttributes(access ? access->defaults : v1::Export(),
                                            DriverParameters(request.volume_context())));
  if (AsksForReadOnly(request) || (access && access->forces_read_only))
    wanted.set_rights(v1::RIGHTS_READ);
  const bool only_reads = wanted.rights() == v1::RIGHTS_READ;
  if (!access) return only_reads;
  const v1::Export& granted = access->granted;
  if (OwnerText(wanted) == OwnerText(granted) &&
      (only_reads || wanted.rights() == granted.rights()))
    return only_reads;
  return absl::FailedPreconditionError(StrCat(
      "this PersistentVolume has rights=", RightsText(wanted), " and owner=", OwnerText(wanted),
      ", but its volumeHandle is attached to this node with rights=", RightsText(granted),
      " and owner=", OwnerText(granted),
      ": give each PersistentVolume a volumeHandle of its own, as in NAME:",
      DirectoryOfVolume(request.volume_id())));
}

void AddUsage(spec::VolumeStats& stats, spec::VolumeStats::Unit unit, uint64_t total, uint64_t free,
              uint64_t available) {
  spec::VolumeStats::Usage& usage = *stats.add_usage();
  usage.set_unit(unit);
  usage.set_total(static_cast<int64_t>(total));
  usage.set_used(static_cast<int64_t>(total - free));
  usage.set_available(static_cast<int64_t>(available));
}

absl::Status GetStats(const NodeVolumes& volumes, const spec::VolumeAtPath& request,
                      spec::VolumeStats& stats) {
  APPENDFS_RETURN_IF_ERROR(RequireField("volume id", request.volume_id()));
  APPENDFS_RETURN_IF_ERROR(RequireField("volume path", request.path()));
  const std::string path = ResolveMountPath(request.path()).value_or(request.path());
  APPENDFS_ASSIGN_OR_RETURN(const auto space, volumes.Stat(VolumeKey(request.volume_id()), path));
  AddUsage(stats, spec::VolumeStats::BYTES, space.f_blocks * space.f_frsize,
           space.f_bfree * space.f_frsize, space.f_bavail * space.f_frsize);
  AddUsage(stats, spec::VolumeStats::INODES, space.f_files, space.f_ffree, space.f_favail);
  return absl::OkStatus();
}

}  // namespace

grpc::Status NodeService::NodeGetCapabilities(grpc::ServerContext*, const spec::Empty*,
                                              spec::NodeCapabilities* response) {
  using Is = spec::NodeCapabilities;
  for (const auto type : {Is::STAGE_UNSTAGE_VOLUME, Is::GET_VOLUME_STATS, Is::VOLUME_MOUNT_GROUP})
    response->add_capabilities()->mutable_rpc()->set_type(type);
  return grpc::Status::OK;
}

grpc::Status NodeService::NodeGetInfo(grpc::ServerContext*, const spec::Empty*,
                                      spec::NodeInfo* response) {
  response->set_node_id(node_id_);
  return grpc::Status::OK;
}

grpc::Status NodeService::NodeStageVolume(grpc::ServerContext*, const spec::StageRequest* request,
                                          spec::Empty*) {
  const auto stage = [&](const std::string& key, const std::string& path) {
    APPENDFS_RETURN_IF_ERROR(CheckCapability(request->volume_capability()));
    APPENDFS_ASSIGN_OR_RETURN(const PublishContext context,
                              DecodePublishContext(request->publish_context()));
    return volumes_.Stage(key, {path, MountOptionsOf(request->volume_capability()), context.token});
  };
  return HandleAtPath("NodeStageVolume", request->volume_id(), request->staging_target_path(),
                      stage);
}

grpc::Status NodeService::NodeUnstageVolume(grpc::ServerContext*, const spec::VolumeAtPath* request,
                                            spec::Empty*) {
  return HandleAtPath(
      "NodeUnstageVolume", request->volume_id(), request->path(),
      [&](const std::string& key, const std::string& path) { return volumes_.Unstage(key, path); });
}

grpc::Status NodeService::NodePublishVolume(grpc::ServerContext*,
                                            const spec::PublishRequest* request, spec::Empty*) {
  const auto publish = [&](const std::string& key, const std::string& path) {
    APPENDFS_RETURN_IF_ERROR(CheckCapability(request->volume_capability()));
    APPENDFS_ASSIGN_OR_RETURN(const std::string staging_path,
                              ResolveMountPath(request->staging_target_path()));
    APPENDFS_ASSIGN_OR_RETURN(const PublishContext context,
                              DecodePublishContext(request->publish_context()));
    APPENDFS_ASSIGN_OR_RETURN(const bool read_only, CheckPodAccess(*request, context.access));
    const Staging staging{staging_path, MountOptionsOf(request->volume_capability()),
                          context.token};
    APPENDFS_RETURN_IF_ERROR(volumes_.Publish(key, staging, {path, read_only},
                                              /*compares_options=*/context.access.has_value()));
    // With an owner, every user already has access.
    const std::string& group = request->volume_capability().mount().volume_mount_group();
    if (group.empty() || read_only || !context.access || context.access->granted.has_owner())
      return absl::OkStatus();
    return GiveToGroup(path, group);
  };
  return HandleAtPath("NodePublishVolume", request->volume_id(), request->target_path(), publish);
}

grpc::Status NodeService::NodeUnpublishVolume(grpc::ServerContext*,
                                              const spec::VolumeAtPath* request, spec::Empty*) {
  return HandleAtPath("NodeUnpublishVolume", request->volume_id(), request->path(),
                      [&](const std::string& key, const std::string& path) {
                        return volumes_.Unpublish(key, path);
                      });
}

// Not logged, because kubelet polls it.
grpc::Status NodeService::NodeGetVolumeStats(grpc::ServerContext*,
                                             const spec::VolumeAtPath* request,
                                             spec::VolumeStats* response) {
  return ToCsiStatus(GetStats(volumes_, *request, *response));
}

}  // namespace appendfs::csi
