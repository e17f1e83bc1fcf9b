#include "csi/base/requests.h"

#include <glog/logging.h>

#include <algorithm>

#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "common/str_cat.h"

namespace appendfs::csi {
namespace {

// The other options of mount.appendfs are set by the driver, or name a port or a directory that
// the volumes of a node cannot share.
constexpr const char* kSupportedMountOptions[] = {
    "ack",    "attr_timeout", "cache", "entry_timeout", "inotify", "noatime", "nodev",  "noexec",
    "nosuid", "nosymfollow",  "queue", "readahead",     "ro",      "sync",    "timeout"};

}  // namespace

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
  const std::string options = MountOptionsOf(capability);
  for (const auto option : absl::StrSplit(options, ',', absl::SkipEmpty())) {
    const auto name = option.substr(0, option.find('='));
    if (std::ranges::none_of(kSupportedMountOptions, [&](const char* one) { return name == one; }))
      return absl::InvalidArgumentError(StrCat("mount option '", name,
                                               "' is not supported for volumes: use ",
                                               absl::StrJoin(kSupportedMountOptions, ", ")));
  }
  return absl::OkStatus();
}

bool IsReadOnly(const spec::VolumeCapability& capability) {
  const auto mode = capability.access_mode().mode();
  return mode == spec::VolumeCapability::SINGLE_NODE_READER_ONLY ||
         mode == spec::VolumeCapability::MULTI_NODE_READER_ONLY;
}

std::string MountOptionsOf(const spec::VolumeCapability& capability) {
  return absl::StrJoin(capability.mount().mount_flags(), ",");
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
