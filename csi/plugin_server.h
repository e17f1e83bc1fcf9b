#pragma once

#include <string>

#include "absl/functional/function_ref.h"
#include "common/status.h"

namespace grpc {
class Service;
}

namespace appendfs::csi {

// Serves `service` and the CSI Identity service on a Unix socket until `wait_for_stop` returns.
// CSI has no authentication, so only this process's user may connect.
absl::Status ServePlugin(const std::string& socket, grpc::Service& service,
                         absl::FunctionRef<void()> wait_for_stop);

}  // namespace appendfs::csi
