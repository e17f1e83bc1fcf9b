#include "csi/base/requests.h"

#include <glog/logging.h>

#include "absl/strings/str_join.h"
#include "common/str_cat.h"
#include "csi/base/mount_options.h"

namespace appendfs::csi {

absl::Status RequireField(std::string_view field, std::string_view value) {
  if (!value.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(StrCat("the request has no ", field));
}

absl::Status CheckCapability(const spec::VolumeCapability& capability) {
  const auto mode = capability.access_mode().mode();
  if (mode == spec::VolumeCapability::UNKNOWN || !spec::VolumeCapability::Mode_IsValid(mode))
    return absl::InvalidArgumentError(
        "the access mode is missing or unknown: use ReadWriteMany, ReadWriteOnce or ReadOnlyMany");
  if (!capability.has_mount())
    return absl::InvalidArgumentError("block volumes are not supported: use volumeMode Filesystem");
  const std::string& type = capability.mount().fs_type();
  if (!type.empty() && type != "appendfs")
    return absl::InvalidArgumentError(StrCat("fsType '", type, "' is not supported: omit it"));
  return CheckOptionNames(MountOptionsOf(capability));
}

bool IsReadOnly(const spec::VolumeCapability& capability) {
  const auto mode = capability.access_mode().mode();
  return mode == spec::VolumeCapability::SINGLE_NODE_READER_ONLY ||
         mode == spec::VolumeCapability::MULTI_NODE_READER_ONLY;
}

std::string MountOptionsOf(const spec::VolumeCapability& capability) {
  return absl::StrJoin(capability.mount().mount_flags(), ",");
}

ParameterMap DriverParameters(const StringMap& all) {
  ParameterMap parameters;
  for (const auto& entry : all)
    if (!entry.first.starts_with("csi.storage.k8s.io/") &&
        !entry.first.starts_with("storage.kubernetes.io/"))
      parameters.emplace(entry.first, entry.second);
  return parameters;
}

grpc::Status ToCsiStatus(const absl::Status& status) {
  // Kubernetes takes most codes as proof that the request had no effect, and then skips cleanup.
  const auto code = HasReason(status, v1::IN_DOUBT) ? grpc::StatusCode::UNAVAILABLE
                                                    : static_cast<grpc::StatusCode>(status.code());
  return {code, std::string(status.message())};
}

grpc::Status HandleRequest(std::string_view method, std::string_view volume,
                           absl::FunctionRef<absl::Status()> handler) {
  const absl::Status status = handler();
  if (status.ok())
    LOG(INFO) << method << " volume=" << volume << ": done";
  else
    LOG(WARNING) << method << " volume=" << volume << ": " << status.message();
  return ToCsiStatus(status);
}

}  // namespace appendfs::csi
