#include "common/security/tls_server_chain.h"

#include <openssl/ssl.h>

#include <memory>

#include "common/security/openssl.h"
#include "common/security/pem.h"
#include "common/security/tls_errors.h"

namespace appendfs {
namespace {

absl::Status VerifyChain(const TlsContext& context, std::string_view certificate,
                         std::string_view chain, const char* purpose) {
  APPENDFS_ASSIGN_OR_RETURN(const OpenSslPtr<X509> leaf, ReadCertificate(certificate));
  APPENDFS_ASSIGN_OR_RETURN(const PemContent presented, ReadPem(chain));
  // The stack does not own its certificates.
  const auto free_stack = [](STACK_OF(X509) * stack) { sk_X509_free(stack); };
  const std::unique_ptr<STACK_OF(X509), decltype(free_stack)> untrusted(sk_X509_new_null());
  const OpenSslPtr<X509_STORE_CTX> check(X509_STORE_CTX_new());
  bool is_ready = untrusted != nullptr && check != nullptr;
  for (const OpenSslPtr<X509>& one : presented.certificates)
    is_ready = is_ready && sk_X509_push(untrusted.get(), one.get()) > 0;
  if (!is_ready ||
      X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(context.get()), leaf.get(),
                          untrusted.get()) != 1 ||
      X509_STORE_CTX_set_default(check.get(), purpose) != 1)
    return OpenSslError(v1::INPUT_OUTPUT, "verify a certificate");
  X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(check.get()),
                                   SSL_CTX_get_security_level(context.get()));
  if (X509_verify_cert(check.get()) == 1) return absl::OkStatus();

  ERR_clear_error();
  const int error = X509_STORE_CTX_get_error(check.get());
  if (error == X509_V_ERR_CERT_HAS_EXPIRED || error == X509_V_ERR_CERT_NOT_YET_VALID)
    if (const auto described = DescribeDateError(*X509_STORE_CTX_get_current_cert(check.get())))
      return MakeError(v1::ACCESS_DENIED, *described);
  return MakeError(v1::ACCESS_DENIED, X509_verify_cert_error_string(error));
}

}  // namespace

absl::Status VerifyServerChain(const TlsContext& context, std::string_view certificate,
                               std::string_view chain) {
  return VerifyChain(context, certificate, chain, "ssl_server");
}

absl::Status VerifyAsPeer(const Identity& identity, const std::vector<std::string>& authorities) {
  APPENDFS_ASSIGN_OR_RETURN(const auto context,
                            TlsContext::Of(*identity.WithTrustedCas(authorities)));
  const std::string& certificate = identity.certificate();
  APPENDFS_RETURN_IF_ERROR(VerifyChain(*context, certificate, certificate, "ssl_client"));
  const v1::Role role = identity.subject().role;
  if (role != v1::ROLE_MASTER && role != v1::ROLE_SERVER) return absl::OkStatus();
  return VerifyServerChain(*context, certificate, certificate);
}

}  // namespace appendfs
