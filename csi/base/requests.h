#pragma once

#include <grpcpp/support/status.h>

#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "common/status.h"
#include "csi/base/volume_parameters.h"
#include "proto/csi.pb.h"

// Request checks and error conversion for the controller and node services.
//
// CSI callers act on the gRPC code of an error, and some of the codes have no Reason. The driver
// therefore creates its own errors with Abseil's functions instead of MakeError.
namespace appendfs::csi {

namespace spec = ::csi::v1;

using StringMap = google::protobuf::Map<std::string, std::string>;

// Returns INVALID_ARGUMENT if `value` is empty.
absl::Status RequireField(std::string_view field, std::string_view value);

// Returns INVALID_ARGUMENT if the driver does not support the capability or its mount options.
absl::Status CheckCapability(const spec::VolumeCapability& capability);
bool IsReadOnly(const spec::VolumeCapability& capability);
// Returns the mount options of a valid capability, separated by commas.
std::string MountOptionsOf(const spec::VolumeCapability& capability);

// Drops the entries that Kubernetes adds to parameters and attributes for its own use.
ParameterMap DriverParameters(const StringMap& all);

// Converts a result for the caller. Unlike ToGrpc it adds no details, because CSI callers would
// parse them as a different message.
grpc::Status ToCsiStatus(const absl::Status& status);
// Runs `handler`, and logs and converts its result.
grpc::Status HandleRequest(std::string_view method, std::string_view volume,
                           absl::FunctionRef<absl::Status()> handler);

}  // namespace appendfs::csi
