#pragma once

#include <grpcpp/support/client_interceptor.h>
#include <grpcpp/support/server_interceptor.h>

#include <memory>
#include <vector>

#include "common/rpc_observer.h"
#include "common/security/audit.h"

namespace appendfs {

// The interceptors for all gRPC calls of this process.

// `observer` is notified of every completed call, and `audit` of the calls that need an audit
// record (IsAudited in common/security/access.h). Either may be null.
std::vector<std::unique_ptr<grpc::experimental::ServerInterceptorFactoryInterface>>
ServerInterceptors(RpcObserver* observer, Audit* audit);

// Returns no interceptors, unless a test program emulates another protocol version.
std::vector<std::unique_ptr<grpc::experimental::ClientInterceptorFactoryInterface>>
ClientInterceptors();

}  // namespace appendfs
