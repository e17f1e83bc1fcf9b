#include "common/rpc/interceptors.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <grpcpp/support/server_interceptor.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "common/rpc/peer.h"
#include "common/rpc/status.h"
#include "common/security/access.h"
#include "common/security/audit.h"
#include "common/util/message_text.h"

namespace appendfs {
namespace {

using grpc::experimental::InterceptionHookPoints;
using grpc::experimental::Interceptor;
using grpc::experimental::InterceptorBatchMethods;

// Creates interceptors that report each call that changes the cluster to `audit`: the caller, the
// request and the result. `audit` must outlive this object.
class AuditInterceptorFactory final : public grpc::experimental::ServerInterceptorFactoryInterface {
 public:
  explicit AuditInterceptorFactory(Audit& audit) : audit_(audit) {}
  // Returns null for calls that are not audited.
  grpc::experimental::Interceptor* CreateServerInterceptor(
      grpc::experimental::ServerRpcInfo* info) override;

 private:
  Audit& audit_;
};

using grpc::experimental::InterceptionHookPoints;
using grpc::experimental::Interceptor;
using grpc::experimental::InterceptorBatchMethods;

// Returns a request as one line of text, without its protocol version. No audited request contains
// a secret.
std::string TextOf(const google::protobuf::Message& request) {
  const auto* version = request.GetDescriptor()->FindFieldByName("version");
  if (version == nullptr) return MessageText(request);
  const std::unique_ptr<google::protobuf::Message> copy(request.New());
  copy->CopyFrom(request);
  copy->GetReflection()->ClearField(copy.get(), version);
  return MessageText(*copy);
}

class AuditInterceptor final : public Interceptor {
 public:
  AuditInterceptor(Audit& audit, grpc::experimental::ServerRpcInfo& info)
      : audit_(audit), info_(info) {}

  void Intercept(InterceptorBatchMethods* methods) override {
    if (methods->QueryInterceptionHookPoint(InterceptionHookPoints::POST_RECV_MESSAGE))
      if (const void* request = methods->GetRecvMessage())
        target_ = TextOf(*static_cast<const google::protobuf::Message*>(request));
    if (methods->QueryInterceptionHookPoint(InterceptionHookPoints::PRE_SEND_STATUS))
      Report(methods->GetSendStatus());
    methods->Proceed();
  }

 private:
  void Report(const grpc::Status& answer) {
    const grpc::ServerContextBase& context = *info_.server_context();
    const std::optional<Subject> caller = SubjectOf(context);
    audit_.Done({.identity = caller ? NameOf(*caller) : "",
                 .address = AddressOf(context),
                 .act = AuditActionOf(info_.method()),
                 .target = std::move(target_),
                 .result = FromGrpc(answer, "")});
  }

  Audit& audit_;
  grpc::experimental::ServerRpcInfo& info_;  // gRPC keeps the RPC info alive for the whole call
  std::string target_;
};

Interceptor* AuditInterceptorFactory::CreateServerInterceptor(
    grpc::experimental::ServerRpcInfo* info) {
  return IsAudited(info->method()) ? new AuditInterceptor(audit_, *info) : nullptr;
}

// Returns false for health checks and reflection. They are gRPC's own services, and some of their
// messages are not protobuf messages.
bool IsOurs(std::string_view method) { return method.starts_with("/appendfs."); }

class Timer final : public Interceptor {
 public:
  Timer(RpcObserver& observer, std::string method)
      : observer_(observer), method_(std::move(method)), began_(clock_.Monotonic()) {}
  void Intercept(InterceptorBatchMethods* methods) override {
    if (methods->QueryInterceptionHookPoint(InterceptionHookPoints::PRE_SEND_STATUS))
      observer_.OnCall(method_, clock_.Monotonic() - began_, methods->GetSendStatus().ok());
    methods->Proceed();
  }

 private:
  const SystemClock clock_{};
  RpcObserver& observer_;
  const std::string method_;
  const Duration began_;
};

class Timers final : public grpc::experimental::ServerInterceptorFactoryInterface {
 public:
  explicit Timers(RpcObserver& observer) : observer_(observer) {}
  Interceptor* CreateServerInterceptor(grpc::experimental::ServerRpcInfo* info) override {
    const std::string_view method = info->method();
    return IsOurs(method) ? new Timer(observer_, std::string(method.substr(1))) : nullptr;
  }

 private:
  RpcObserver& observer_;
};

}  // namespace

std::vector<std::unique_ptr<grpc::experimental::ServerInterceptorFactoryInterface>>
ServerInterceptors(RpcObserver* observer, Audit* audit) {
  std::vector<std::unique_ptr<grpc::experimental::ServerInterceptorFactoryInterface>> all;
  if (observer) all.push_back(std::make_unique<Timers>(*observer));
  if (audit) all.push_back(std::make_unique<AuditInterceptorFactory>(*audit));
  return all;
}

}  // namespace appendfs
