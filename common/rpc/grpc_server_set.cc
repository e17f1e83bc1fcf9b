#include "common/rpc/grpc_server_set.h"

#include <glog/logging.h>
#include <grpcpp/security/auth_metadata_processor.h>
#include <unistd.h>

#include <memory>
#include <string>
#include <utility>

#include "common/rpc/peer.h"
#include "common/security/access.h"
#include "common/security/audit.h"
#include "common/security/credentials.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

// The grace period for plaintext calls when the cluster is closed. One of them is the call that
// closes it, and needs its response.
constexpr Duration kPlaintextGracePeriod = std::chrono::seconds(1);
// The maximum age of a connection on which every call is rejected. Without it, unauthenticated
// clients could exhaust the file descriptors.
constexpr int kRejectedConnectionAgeMs = 5'000;
// After this process gets a new key, existing connections accept new calls for at least the first
// duration. Then clients must reconnect, and running calls get the second duration to finish.
constexpr Duration kOldKeyGracePeriod = std::chrono::minutes(2);
constexpr Duration kMaxCallDuration = std::chrono::minutes(10);

// Authorizes each gRPC call that arrives over TLS. The caller must have a valid identity of this
// cluster, and common/security/access.h must allow the method for its role.
class RpcAuthorizer final : public grpc::AuthMetadataProcessor {
 public:
  // `audit` may be null. Otherwise it must outlive this object.
  RpcAuthorizer(std::shared_ptr<const Credentials> credentials, Audit* audit)
      : credentials_(std::move(credentials)), audit_(audit) {}

  bool IsBlocking() const override { return false; }
  grpc::Status Process(const InputMetadata& metadata, grpc::AuthContext* caller,
                       OutputMetadata* consumed, OutputMetadata* response) override;

 private:
  const std::shared_ptr<const Credentials> credentials_;
  Audit* const audit_;
};

grpc::Status RpcAuthorizer::Process(const InputMetadata& metadata, grpc::AuthContext* caller,
                                    OutputMetadata*, OutputMetadata*) {
  const auto path = metadata.find(":path");
  const std::string method =
      path == metadata.end() ? "" : std::string(path->second.data(), path->second.size());
  const absl::StatusOr<Subject> subject = CertifiedPeer(*caller);
  absl::Status allowed = subject.status();
  if (allowed.ok()) allowed = credentials_->Check(*subject);
  if (allowed.ok()) allowed = MayCall(method, *subject);
  if (allowed.ok()) return grpc::Status::OK;
  if (audit_)
    audit_->Refused({.identity = subject.ok() ? NameOf(*subject) : "",
                     .act = AuditActionOf(method),
                     .result = allowed});
  // gRPC forwards only the code and the message from here, not the error details.
  return {grpc::StatusCode::PERMISSION_DENIED, std::string(FromAbsl(allowed.message()))};
}

}  // namespace

GrpcServerSet::GrpcServerSet(GrpcServerOptions calls,
                             std::shared_ptr<const Credentials> credentials)
    : calls_(std::move(calls)), credentials_(std::move(credentials)), reject_all_(calls_.audit) {}

absl::Status GrpcServerSet::Open() {
  absl::MutexLock lock(&mutex_);
  if (ServerFor(TransportKind::kPlaintext) != nullptr) return absl::OkStatus();
  return MakeError(v1::INPUT_OUTPUT, "gRPC cannot start its server");
}

ConnectionServer* GrpcServerSet::ServerFor(TransportKind transport) {
  if (transport == TransportKind::kTls) return TlsServer();
  const bool refuses = transport == TransportKind::kPlaintext && RefusesPlaintext();
  Server& server = refuses                                  ? refusing_
                   : transport == TransportKind::kPlaintext ? plaintext_
                                                            : local_;
  if (!server)
    server = ConnectionServer::Start(
        refuses
            ? GrpcServerOptions{.others = &reject_all_, .connection_ms = kRejectedConnectionAgeMs}
            : calls_);
  return server.get();
}

ConnectionServer* GrpcServerSet::TlsServer() {
  std::shared_ptr<const Identity> identity = credentials_ ? credentials_->identity() : nullptr;
  if (!identity) return nullptr;
  if (tls_ && tls_identity_ == identity) return tls_.get();
  const Duration now = clock_.Monotonic();
  if (tls_) superseded_.push_back({std::move(tls_), now});
  while (!superseded_.empty() && now - superseded_.front().since > kOldKeyGracePeriod) {
    StartDraining(std::move(superseded_.front().server));
    superseded_.erase(superseded_.begin());
  }
  tls_ = ConnectionServer::StartTls(calls_, *identity,
                                    std::make_shared<RpcAuthorizer>(credentials_, calls_.audit));
  tls_identity_ = std::move(identity);
  return tls_.get();
}

void GrpcServerSet::StartDraining(Server old) {
  std::erase_if(draining_, [](Draining& one) {
    if (!one.server->is_stopped()) return false;
    one.end.join();
    return true;
  });
  const std::shared_ptr<ConnectionServer> server = std::move(old);
  draining_.push_back({server, std::thread([server] { server->Shutdown(kMaxCallDuration); })});
}

void GrpcServerSet::Adopt(int descriptor, TransportKind transport) {
  absl::MutexLock lock(&mutex_);
  if (ConnectionServer* server = ended_ ? nullptr : ServerFor(transport))
    return server->Adopt(descriptor);
  VLOG(1) << "closing a connection because no gRPC server is available for it";
  ::close(descriptor);
}

void GrpcServerSet::Recheck() {
  absl::MutexLock lock(&mutex_);
  if (ended_ || !plaintext_ || !RefusesPlaintext()) return;
  ending_.emplace_back(
      [server = std::move(plaintext_)] { server->Shutdown(kPlaintextGracePeriod); });
}

void GrpcServerSet::Shutdown(Duration grace_period) {
  std::vector<Server> servers;
  std::vector<Draining> old;
  std::vector<std::thread> ending;
  {
    absl::MutexLock lock(&mutex_);
    ended_ = true;
    old.swap(draining_);
    ending.swap(ending_);
    for (Superseded& one : superseded_) servers.push_back(std::move(one.server));
    superseded_.clear();
    for (Server* server : {&plaintext_, &refusing_, &local_, &tls_})
      if (*server) servers.push_back(std::move(*server));
  }
  // Shut all servers down in parallel, so that none accepts new calls during another's grace
  // period.
  for (size_t i = 1; i < servers.size(); ++i)
    ending.emplace_back([&server = *servers[i], grace_period] { server.Shutdown(grace_period); });
  if (!servers.empty()) servers[0]->Shutdown(grace_period);
  for (std::thread& thread : ending) thread.join();
  for (Draining& one : old) {
    one.server->CancelAll();
    one.end.join();
  }
}

}  // namespace appendfs
