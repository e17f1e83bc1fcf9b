#include "common/rpc/server_cert_verifier.h"

#include "common/rpc/peer.h"
#include "common/rpc/status.h"
#include "common/security/certificate.h"
#include "common/security/tls_errors.h"
#include "common/security/tls_server_chain.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

// Returns true if a gRPC error message suggests that the server is listening but the TLS handshake
// failed.
bool IsAboutTls(const std::string& message) {
  for (const char* sign :
       {"handshake", "Handshake", "Socket closed", "Connection reset", "ALPN", "verification"})
    if (message.find(sign) != std::string::npos) return true;
  return false;
}

bool IsHandshakeError(const std::string& message) {
  return message.find("Handshake") != std::string::npos;
}

class Verifier final : public grpc::experimental::ExternalCertificateVerifier {
 public:
  explicit Verifier(std::shared_ptr<ServerCertVerifier> check) : check_(std::move(check)) {}

  bool Verify(grpc::experimental::TlsCustomVerificationCheckRequest* request,
              std::function<void(grpc::Status)>, grpc::Status* answer) override {
    const grpc::string_ref certificate = request->peer_cert();
    const grpc::string_ref chain = request->peer_cert_full_chain();
    *answer = ToGrpc(
        check_->Check({certificate.data(), certificate.size()}, {chain.data(), chain.size()}));
    return true;
  }
  void Cancel(grpc::experimental::TlsCustomVerificationCheckRequest*) override {}

 private:
  const std::shared_ptr<ServerCertVerifier> check_;
};

class Explainer final : public grpc::experimental::Interceptor {
 public:
  explicit Explainer(std::shared_ptr<ServerCertVerifier> check) : check_(std::move(check)) {}
  void Intercept(grpc::experimental::InterceptorBatchMethods* methods) override {
    if (methods->QueryInterceptionHookPoint(
            grpc::experimental::InterceptionHookPoints::POST_RECV_STATUS))
      if (grpc::Status* status = methods->GetRecvStatus())
        *status = check_->Explain(*status, clock_.Monotonic() - began_);
    methods->Proceed();
  }

 private:
  const SystemClock clock_{};
  const Duration began_ = clock_.Monotonic();
  const std::shared_ptr<ServerCertVerifier> check_;
};

class Explainers final : public grpc::experimental::ClientInterceptorFactoryInterface {
 public:
  explicit Explainers(std::shared_ptr<ServerCertVerifier> check) : check_(std::move(check)) {}
  grpc::experimental::Interceptor* CreateClientInterceptor(
      grpc::experimental::ClientRpcInfo*) override {
    return new Explainer(check_);
  }

 private:
  const std::shared_ptr<ServerCertVerifier> check_;
};

}  // namespace

absl::Status ServerCertVerifier::Check(std::string_view certificate, std::string_view chain) {
  absl::Status status = CheckChain(certificate, chain);
  if (status.ok()) status = CheckSubject(certificate);
  absl::MutexLock lock(&mutex_);
  last_ = status;
  timeout_error_.clear();
  return status;
}

// Verifies the certificate chain. The errors are transient, so that the caller tries the other
// masters and retries after a renewal.
absl::Status ServerCertVerifier::CheckChain(std::string_view certificate,
                                            std::string_view chain) const {
  const absl::Status verified = VerifyServerChain(*trusted_, certificate, chain);
  if (verified.ok()) return absl::OkStatus();
  const std::string_view cause = FromAbsl(verified.message());
  if (IsCertificateDateError(verified))
    return MakeError(v1::UNREACHABLE, StrCat(address_, ": ", cause));
  return MakeError(v1::UNREACHABLE, StrCat(FromAbsl(UnknownServer().message()), " (", cause, ")"));
}

absl::Status ServerCertVerifier::UnknownServer() const {
  return MakeError(v1::UNREACHABLE, StrCat(address_,
                                           " does not accept this identity: the server has no "
                                           "identity yet, or belongs to another cluster"));
}

absl::Status ServerCertVerifier::CheckSubject(std::string_view certificate) const {
  APPENDFS_ASSIGN_OR_RETURN(const Subject server, CertifiedSubject(certificate));
  if (server.role != role_)
    return MakeError(v1::NOT_BELIEVED, StrCat(address_, " is ", NameOf(server), ", not a ",
                                              RoleName(role_), ": check the address"));
  const absl::Status allowed = credentials_->Check(server);
  return allowed.ok() ? allowed : MakeError(v1::NOT_BELIEVED, FromAbsl(allowed.message()));
}

grpc::Status ServerCertVerifier::Explain(const grpc::Status& failed, Duration took) {
  if (failed.error_code() != grpc::StatusCode::UNAVAILABLE || !failed.error_details().empty())
    return failed;
  if (const auto identity = credentials_->identity()) {
    if (absl::Status valid = credentials_->Check(identity->subject()); !valid.ok())
      return ToGrpc(valid);
    if (const auto described = DescribeDateError(*identity))
      return ToGrpc(MakeError(v1::UNREACHABLE, *described));
  }
  const bool is_about_tls = IsAboutTls(failed.error_message());
  absl::MutexLock lock(&mutex_);
  // gRPC reports a handshake that it has aborted like one that the server has aborted.
  const bool is_unfinished = !last_ || (last_->ok() && IsHandshakeError(failed.error_message()));
  if (is_about_tls && is_unfinished && took >= connect_timeout_ * 9 / 10)
    timeout_error_ = failed.error_message();
  if (is_about_tls && failed.error_message() == timeout_error_)
    return ToGrpc(HandshakeTimeoutError(address_));
  if (!last_) return is_about_tls ? ToGrpc(UnknownServer()) : failed;
  // A server whose chain was rejected earlier may simply be down now.
  if (last_->ok() || (HasReason(*last_, v1::UNREACHABLE) && !is_about_tls)) return failed;
  return ToGrpc(*last_);
}

std::shared_ptr<grpc::experimental::CertificateVerifier> VerifierOf(
    std::shared_ptr<ServerCertVerifier> check) {
  return grpc::experimental::ExternalCertificateVerifier::Create<Verifier>(std::move(check));
}

std::unique_ptr<grpc::experimental::ClientInterceptorFactoryInterface> ExplainerOf(
    std::shared_ptr<ServerCertVerifier> check) {
  return std::make_unique<Explainers>(std::move(check));
}

}  // namespace appendfs
