#pragma once

#include <grpcpp/support/status.h>

#include "common/status.h"

namespace appendfs {

// Converts a status for gRPC. The Reason travels as an Error message in the details. A long message
// is shortened in the middle.
grpc::Status ToGrpc(const absl::Status& status);
// Converts a status from gRPC. One without an Error message gets the Reason of its code, so
// UNAVAILABLE becomes UNREACHABLE, and its message is prefixed with `peer`.
absl::Status FromGrpc(const grpc::Status& status, std::string_view peer);

// Returns the error for a server that accepted a connection, but whose handshake took too long.
absl::Status HandshakeTimeoutError(std::string_view peer);

}  // namespace appendfs
