#pragma once

#include <grpcpp/security/tls_certificate_verifier.h>
#include <grpcpp/support/client_interceptor.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/security/credentials.h"
#include "common/status.h"

namespace appendfs {

// Verifies the server's certificate for one TLS channel, and remembers why verification failed,
// because gRPC itself reports only that it could not connect. Thread-safe.
class ServerCertVerifier {
 public:
  // `address` is for messages. `credentials` must have an identity.
  ServerCertVerifier(std::string address, std::shared_ptr<const Credentials> credentials,
                     v1::Role role, Duration connect_timeout)
      : address_(std::move(address)),
        credentials_(std::move(credentials)),
        trusted_(credentials_->tls()),
        role_(role),
        connect_timeout_(connect_timeout) {}

  // Verifies the server's certificate, given the chain that it presented (both PEM). This is the
  // channel's only verification. UNREACHABLE: no trusted CA has signed it, or it is outside its
  // validity period. NOT_BELIEVED: it is for another role, or has been revoked.
  absl::Status Check(std::string_view certificate, std::string_view chain);
  // Replaces gRPC's generic connection error with its cause, if that is known. A problem with the
  // client's own identity (ACCESS_DENIED) takes precedence over an untrusted server (NOT_BELIEVED).
  // `took` is the duration of the call.
  grpc::Status Explain(const grpc::Status& failed, Duration took);

 private:
  absl::Status CheckChain(std::string_view certificate, std::string_view chain) const;
  absl::Status CheckSubject(std::string_view certificate) const;
  absl::Status UnknownServer() const;

  const std::string address_;
  const std::shared_ptr<const Credentials> credentials_;
  const std::shared_ptr<const TlsContext> trusted_;  // the trusted CAs when the channel was created
  const v1::Role role_;
  const Duration connect_timeout_;
  mutable absl::Mutex mutex_;
  // gRPC's error after the last handshake timeout. It repeats that error for later calls at once.
  std::string timeout_error_ ABSL_GUARDED_BY(mutex_);
  std::optional<absl::Status> last_
      ABSL_GUARDED_BY(mutex_);  // result of the last Check; nullopt if no handshake got that far
};

// Adapters through which gRPC calls Check and Explain.
std::shared_ptr<grpc::experimental::CertificateVerifier> VerifierOf(
    std::shared_ptr<ServerCertVerifier> check);
std::unique_ptr<grpc::experimental::ClientInterceptorFactoryInterface> ExplainerOf(
    std::shared_ptr<ServerCertVerifier> check);

}  // namespace appendfs
