#include "common/rpc/connection_server.h"

#include <grpc/grpc.h>
#include <grpcpp/ext/proto_server_reflection_plugin.h>
#include <grpcpp/health_check_service_interface.h>
#include <grpcpp/security/server_credentials.h>
#include <grpcpp/server_posix.h>

#include <mutex>
#include <utility>

#include "common/rpc/deadline.h"
#include "common/rpc/interceptors.h"
#include "common/rpc/prepare.h"
#include "common/rpc/rpc_limits.h"

namespace appendfs {
namespace {

// gRPC's callback threads exit with the last server or channel that uses them. If that happens on a
// callback thread, gRPC 1.51 makes the thread wait for itself and aborts. So one server is kept
// alive forever.
void KeepCallbackThreads() {
  grpc::ServerBuilder builder;
  builder.RegisterCallbackGenericService(new grpc::CallbackGenericService);
  (void)builder.BuildAndStart().release();
}

// One-time setup. Health checks and reflection are process-wide switches that each ServerBuilder
// reads.
void PrepareServers() {
  static std::once_flag once;
  std::call_once(once, [] {
    grpc::EnableDefaultHealthCheckService(true);
    grpc::reflection::InitProtoReflectionServerBuilderPlugin();
    KeepCallbackThreads();
  });
}

void SetLimits(grpc::ServerBuilder& builder) {
  builder.SetMaxReceiveMessageSize(kMaxMessageBytes);
  builder.SetMaxSendMessageSize(kMaxMessageBytes);
  builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_TIME_MS, kKeepaliveMs);
  builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, kKeepaliveTimeoutMs);
  builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1);
  builder.AddChannelArgument(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  builder.AddChannelArgument(GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS,
                             kKeepaliveMs / 2);
  builder.AddChannelArgument(GRPC_ARG_HTTP2_STREAM_LOOKAHEAD_BYTES, kFlowWindowBytes);
  builder.AddChannelArgument(GRPC_ARG_HTTP2_BDP_PROBE, 0);
  builder.AddChannelArgument(GRPC_ARG_SERVER_HANDSHAKE_TIMEOUT_MS, kHandshakeMs);
}

std::shared_ptr<grpc::ServerCredentials> CredentialsOf(
    const Identity& identity, const std::shared_ptr<grpc::AuthMetadataProcessor>& authorizer) {
  grpc::SslServerCredentialsOptions options(
      GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY);
  options.pem_root_certs = identity.trusted_cas();
  options.pem_key_cert_pairs = {{identity.key(), identity.certificate()}};
  std::shared_ptr<grpc::ServerCredentials> credentials = grpc::SslServerCredentials(options);
  credentials->SetAuthMetadataProcessor(authorizer);
  return credentials;
}

}  // namespace

class ConnectionServer::ForwardingService final : public grpc::CallbackGenericService {
 public:
  explicit ForwardingService(grpc::CallbackGenericService& target) : target_(target) {}
  grpc::ServerGenericBidiReactor* CreateReactor(
      grpc::GenericCallbackServerContext* context) override {
    return target_.CreateReactor(context);
  }

 private:
  grpc::CallbackGenericService& target_;
};

ConnectionServer::ConnectionServer() = default;
ConnectionServer::~ConnectionServer() { Shutdown(Duration::zero()); }

std::unique_ptr<ConnectionServer> ConnectionServer::Start(const GrpcServerOptions& calls) {
  PrepareGrpc();
  grpc::ServerBuilder builder;
  return Build(builder, calls);
}

std::unique_ptr<ConnectionServer> ConnectionServer::StartTls(
    const GrpcServerOptions& calls, const Identity& identity,
    const std::shared_ptr<grpc::AuthMetadataProcessor>& authorizer) {
  PrepareGrpc();
  grpc::ServerBuilder builder;
  auto acceptor = builder.experimental().AddExternalConnectionAcceptor(
      grpc::ServerBuilder::experimental_type::ExternalConnectionType::FROM_FD,
      CredentialsOf(identity, authorizer));
  std::unique_ptr<ConnectionServer> server = Build(builder, calls);
  if (server) server->tls_ = std::move(acceptor);
  return server;
}

std::unique_ptr<ConnectionServer> ConnectionServer::Build(grpc::ServerBuilder& builder,
                                                          const GrpcServerOptions& calls) {
  PrepareServers();
  std::unique_ptr<ConnectionServer> server(new ConnectionServer);
  SetLimits(builder);
  if (calls.connection_ms > 0) {
    builder.AddChannelArgument(GRPC_ARG_MAX_CONNECTION_AGE_MS, calls.connection_ms);
    builder.AddChannelArgument(GRPC_ARG_MAX_CONNECTION_AGE_GRACE_MS, calls.connection_ms);
  }
  for (grpc::Service* service : calls.services) builder.RegisterService(service);
  if (calls.others) {
    server->others_ = std::make_unique<ForwardingService>(*calls.others);
    builder.RegisterCallbackGenericService(server->others_.get());
  }
  builder.experimental().SetInterceptorCreators(ServerInterceptors(calls.observer, calls.audit));
  server->server_ = builder.BuildAndStart();
  return server->server_ ? std::move(server) : nullptr;
}

void ConnectionServer::Adopt(int descriptor) {
  if (!tls_) return grpc::AddInsecureChannelFromFd(server_.get(), descriptor);
  grpc::experimental::ExternalConnectionAcceptor::NewConnectionParameters accepted;
  accepted.fd = descriptor;
  accepted.listener_fd = descriptor;  // gRPC's EventEngine only checks that it is not negative
  tls_->HandleNewConnection(&accepted);
}

void ConnectionServer::Shutdown(Duration grace_period) {
  if (!server_) return;
  if (auto* health = server_->GetHealthCheckService()) health->Shutdown();
  server_->Shutdown(After(grace_period));
  server_->Wait();
  absl::MutexLock lock(&mutex_);
  server_.reset();
}

void ConnectionServer::CancelAll() {
  absl::MutexLock lock(&mutex_);
  if (server_) grpc_server_cancel_all_calls(server_->c_server());
}

bool ConnectionServer::is_stopped() const {
  absl::MutexLock lock(&mutex_);
  return server_ == nullptr;
}

}  // namespace appendfs
