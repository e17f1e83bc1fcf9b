#include "csi/controller/controller_service.h"

#include <algorithm>

#include "common/security/subject.h"
#include "common/str_cat.h"
#include "csi/base/mount_options.h"
#include "csi/base/names.h"
#include "csi/base/publish_context.h"
#include "csi/controller/admin_connection.h"
#include "csi/controller/attachments.h"
#include "csi/controller/volume_store.h"

namespace appendfs::csi {
namespace {

absl::StatusOr<SizeRange> ToSizeRange(const spec::CapacityRange& range) {
  const int64_t min = range.required_bytes(), max = range.limit_bytes();
  if (min < 0 || max < 0 || (max != 0 && max < min))
    return absl::InvalidArgumentError(
        StrCat("the capacity range from ", min, " to ", max, " bytes is negative or empty"));
  return SizeRange{static_cast<uint64_t>(min), static_cast<uint64_t>(max)};
}

// Also checks the values of mount options, which a node would report only when a pod starts.
absl::Status CheckMountable(const spec::VolumeCapability& capability) {
  APPENDFS_RETURN_IF_ERROR(CheckCapability(capability));
  return CheckOptionValues(MountOptionsOf(capability));
}

absl::Status CheckCapabilities(
    const google::protobuf::RepeatedPtrField<spec::VolumeCapability>& capabilities) {
  if (capabilities.empty()) return RequireField("volume capabilities", "");
  for (const auto& capability : capabilities) APPENDFS_RETURN_IF_ERROR(CheckMountable(capability));
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::unique_ptr<ControllerService>> ControllerService::Connect(
    const std::string& masters, const std::string& identity, const std::string& directory) {
  const ClientOptions options{.master = masters, .identity = identity};
  APPENDFS_ASSIGN_OR_RETURN(std::unique_ptr<Client> client, Client::Connect(options));
  return std::make_unique<ControllerService>(std::move(client), directory);
}

ControllerService::ControllerService(std::unique_ptr<Client> client, std::string directory)
    : client_(std::move(client)), directory_(std::move(directory)) {}
ControllerService::~ControllerService() = default;

grpc::Status ControllerService::Handle(const grpc::ServerContext& context, std::string_view method,
                                       const std::string& id,
                                       absl::FunctionRef<absl::Status(const Admin&)> handler) {
  return HandleRequest(method, id, [&] {
    APPENDFS_RETURN_IF_ERROR(RequireField("volume id", id));
    return locks_.Run(id, [&] {
      // A request that timed out while it waited must not undo a later one.
      if (context.IsCancelled()) return absl::CancelledError("the caller cancelled the request");
      APPENDFS_ASSIGN_OR_RETURN(const auto admin, ConnectAdmin(client_->options()));
      return handler(*admin);
    });
  });
}

grpc::Status ControllerService::ControllerGetCapabilities(grpc::ServerContext*, const spec::Empty*,
                                                          spec::ControllerCapabilities* response) {
  using Is = spec::ControllerCapabilities;
  for (const auto type : {Is::CREATE_DELETE_VOLUME, Is::PUBLISH_UNPUBLISH_VOLUME,
                          Is::PUBLISH_READONLY, Is::EXPAND_VOLUME})
    response->add_capabilities()->mutable_rpc()->set_type(type);
  return grpc::Status::OK;
}

grpc::Status ControllerService::CreateVolume(grpc::ServerContext* context,
                                             const spec::CreateRequest* request,
                                             spec::CreateResponse* response) {
  // CSI allows almost any name, including ".." and names with slashes.
  const std::string& name = request->name();
  const std::string id =
      StrCat(directory_, "/", CheckSubjectName(name).ok() ? name : VolumeKey(name));
  return Handle(*context, "CreateVolume", id, [&](const Admin& admin) {
    APPENDFS_RETURN_IF_ERROR(RequireField("name", name));
    APPENDFS_RETURN_IF_ERROR(CheckCapabilities(request->volume_capabilities()));
    if (request->has_volume_content_source())
      return absl::InvalidArgumentError("clones and snapshots are not supported: omit dataSource");
    if (!request->mutable_parameters().empty())
      return absl::InvalidArgumentError(
          "volume attributes classes are not supported: omit volumeAttributesClassName");
    APPENDFS_ASSIGN_OR_RETURN(const SizeRange size, ToSizeRange(request->capacity_range()));
    const ParameterMap parameters = DriverParameters(request->parameters());
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t capacity,
                              VolumeStore(*client_, admin).Create(id, parameters, size));
    response->mutable_volume()->set_volume_id(id);
    response->mutable_volume()->set_capacity_bytes(static_cast<int64_t>(capacity));
    // Kubelet tells a node only the first of a volume's access modes.
    if (std::ranges::all_of(request->volume_capabilities(), IsReadOnly))
      (*response->mutable_volume()->mutable_volume_context())["rights"] = "read";
    return absl::OkStatus();
  });
}

grpc::Status ControllerService::DeleteVolume(grpc::ServerContext* context,
                                             const spec::DeleteRequest* request, spec::Empty*) {
  const std::string& id = request->volume_id();
  return Handle(*context, "DeleteVolume", id,
                [&](const Admin& admin) { return VolumeStore(*client_, admin).Delete(id); });
}

grpc::Status ControllerService::ControllerExpandVolume(grpc::ServerContext* context,
                                                       const spec::ExpandRequest* request,
                                                       spec::ExpandResponse* response) {
  const std::string& id = request->volume_id();
  return Handle(*context, "ControllerExpandVolume", id, [&](const Admin& admin) {
    APPENDFS_ASSIGN_OR_RETURN(const SizeRange size, ToSizeRange(request->capacity_range()));
    if (size.min_bytes == 0 && size.max_bytes == 0) return RequireField("capacity range", "");
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t capacity,
                              VolumeStore(*client_, admin).Expand(id, size));
    response->set_capacity_bytes(static_cast<int64_t>(capacity));
    return absl::OkStatus();
  });
}

grpc::Status ControllerService::ControllerPublishVolume(grpc::ServerContext* context,
                                                        const spec::AttachRequest* request,
                                                        spec::AttachResponse* response) {
  const std::string& id = request->volume_id();
  return Handle(*context, "ControllerPublishVolume", id, [&](const Admin& admin) {
    APPENDFS_RETURN_IF_ERROR(RequireField("node id", request->node_id()));
    APPENDFS_RETURN_IF_ERROR(CheckMountable(request->volume_capability()));
    PublishContext::Access access;
    APPENDFS_ASSIGN_OR_RETURN(access.defaults,
                              VolumeStore(*client_, admin).DefaultAccess(DirectoryOfVolume(id)));
    APPENDFS_ASSIGN_OR_RETURN(
        access.granted,
        ApplyAttributes(access.defaults, DriverParameters(request->volume_context())));
    if (IsReadOnly(request->volume_capability())) access.granted.set_rights(v1::RIGHTS_READ);
    // If the node can see that this volume is read-only, it can refuse a writer of the same handle.
    access.forces_read_only = request->readonly() && access.granted.rights() != v1::RIGHTS_READ &&
                              !HasReadOnlyOption(MountOptionsOf(request->volume_capability()));
    if (request->readonly()) access.granted.set_rights(v1::RIGHTS_READ);
    APPENDFS_ASSIGN_OR_RETURN(const std::string token,
                              Attach(admin, id, request->node_id(), access.granted));
    *response->mutable_publish_context() = EncodePublishContext(token, access);
    return absl::OkStatus();
  });
}

grpc::Status ControllerService::ControllerUnpublishVolume(grpc::ServerContext* context,
                                                          const spec::DetachRequest* request,
                                                          spec::Empty*) {
  const std::string& id = request->volume_id();
  return Handle(*context, "ControllerUnpublishVolume", id,
                [&](const Admin& admin) { return Detach(admin, id, request->node_id()); });
}

grpc::Status ControllerService::ValidateVolumeCapabilities(grpc::ServerContext* context,
                                                           const spec::ValidateRequest* request,
                                                           spec::ValidateResponse* response) {
  const std::string& id = request->volume_id();
  return Handle(*context, "ValidateVolumeCapabilities", id, [&](const Admin& admin) {
    absl::Status supported = CheckCapabilities(request->volume_capabilities());
    if (request->volume_capabilities().empty()) return supported;
    APPENDFS_RETURN_IF_ERROR(VolumeStore(*client_, admin).Find(DirectoryOfVolume(id)).status());
    supported.Update(ApplyAttributes({}, DriverParameters(request->volume_context())).status());
    if (supported.ok()) {
      spec::ValidateResponse::Confirmed& confirmed = *response->mutable_confirmed();
      *confirmed.mutable_volume_context() = request->volume_context();
      *confirmed.mutable_volume_capabilities() = request->volume_capabilities();
    }
    response->set_message(std::string(supported.message()));
    return absl::OkStatus();
  });
}

}  // namespace appendfs::csi
