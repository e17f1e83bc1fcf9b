#pragma once

#include <grpcpp/support/server_interceptor.h>

#include <memory>
#include <vector>

#include "common/rpc_observer.h"
#include "common/security/audit.h"

namespace appendfs {

// Returns the interceptors of a gRPC server.
// `observer` is notified of every completed call, and `audit` of the calls that need an audit
// record (IsAudited in common/security/access.h). Either may be null.
std::vector<std::unique_ptr<grpc::experimental::ServerInterceptorFactoryInterface>>
ServerInterceptors(RpcObserver* observer, Audit* audit);

}  // namespace appendfs
