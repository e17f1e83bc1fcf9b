#include "common/security/tls_context.h"

#include <openssl/ssl.h>

#include <string_view>
#include <utility>

#include "common/security/certificate.h"
#include "common/security/openssl.h"
#include "common/security/pem.h"

namespace appendfs {
namespace {

// Disables OpenSSL's atexit cleanup, because threads may still use TLS when an application exits
// without closing its client. Only the first initialization call can set this option.
[[maybe_unused]] const int kNoCleanup = OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr);

// AES-GCM is fastest with hardware support, and ChaCha20 without it.
constexpr char kCiphers[] = "TLS_AES_128_GCM_SHA256:TLS_CHACHA20_POLY1305_SHA256";

// The ALPN callback. Selects the session's protocol if the client offers exactly that one.
int ChooseProtocol(SSL* session, const unsigned char** chosen, unsigned char* chosen_bytes,
                   const unsigned char* offered, unsigned int offered_bytes, void*) {
  const auto& ours = *static_cast<const std::string*>(SSL_get_app_data(session));
  if (ours != std::string_view(reinterpret_cast<const char*>(offered), offered_bytes))
    return SSL_TLSEXT_ERR_ALERT_FATAL;
  *chosen = offered + 1;  // skip the length byte of the ALPN name
  *chosen_bytes = offered[0];
  return SSL_TLSEXT_ERR_OK;
}

// A private extension of the ClientHello, which servers ignore. If the address is an HTTP port by
// mistake, the end of a line makes that server respond, and the error can name the cause.
constexpr unsigned int kLineEndExtension = 0xff42;
int AddLineEnd(SSL*, unsigned int, unsigned int, const unsigned char** data, size_t* bytes, X509*,
               size_t, int*, void*) {
  static constexpr unsigned char kLineEnd[] = {'\r', '\n'};
  *data = kLineEnd;
  *bytes = sizeof(kLineEnd);
  return 1;
}

// Returns true if `presented` is a master's certificate, signed by the CA with this KeyHash.
// Masters send the CA certificate too, but it is public, so only the signature proves anything.
bool IsMasterOf(const std::string& authority, X509& presented, const STACK_OF(X509) * others) {
  const absl::StatusOr<Subject> subject = CertifiedSubject(presented);
  if (!subject.ok() || subject->role != v1::ROLE_MASTER) return false;
  for (int i = 0; i < sk_X509_num(others); ++i) {
    X509* const signer = sk_X509_value(others, i);
    const absl::StatusOr<std::string> hash = KeyHash(*signer);
    if (hash.ok() && *hash == authority && X509_verify(&presented, X509_get0_pubkey(signer)) == 1)
      return true;
  }
  return false;
}

int VerifyAgainstJoinToken(X509_STORE_CTX* check, void* authority) {
  if (IsMasterOf(*static_cast<const std::string*>(authority), *X509_STORE_CTX_get0_cert(check),
                 X509_STORE_CTX_get0_untrusted(check)))
    return 1;
  X509_STORE_CTX_set_error(check, X509_V_ERR_CERT_UNTRUSTED);
  return 0;
}

}  // namespace

TlsContext::~TlsContext() { SSL_CTX_free(context_); }

absl::StatusOr<std::shared_ptr<TlsContext>> TlsContext::Make() {
  SSL_CTX* const context = SSL_CTX_new(TLS_method());
  if (context == nullptr) return OpenSslError(v1::INPUT_OUTPUT, "prepare TLS");
  std::shared_ptr<TlsContext> made(new TlsContext(context));
  SSL_CTX_set_options(context, SSL_OP_NO_COMPRESSION | SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET);
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  // Without SSL_MODE_RELEASE_BUFFERS every idle connection would keep two 16 KiB record buffers.
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_set_alpn_select_cb(context, &ChooseProtocol, nullptr);
  if (SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) != 1 ||
      SSL_CTX_add_custom_ext(context, kLineEndExtension, SSL_EXT_CLIENT_HELLO, &AddLineEnd, nullptr,
                             nullptr, nullptr, nullptr) != 1 ||
      SSL_CTX_set_num_tickets(context, 0) != 1 || SSL_CTX_set_ciphersuites(context, kCiphers) != 1)
    return OpenSslError(v1::INPUT_OUTPUT, "prepare TLS");
  return made;
}

absl::StatusOr<std::shared_ptr<const TlsContext>> TlsContext::Of(const Identity& identity) {
  APPENDFS_ASSIGN_OR_RETURN(std::shared_ptr<TlsContext> made, Make());
  APPENDFS_ASSIGN_OR_RETURN(const PemContent key, ReadPem(identity.key()));
  APPENDFS_ASSIGN_OR_RETURN(const auto leaf, ReadCertificate(identity.certificate()));
  APPENDFS_ASSIGN_OR_RETURN(const PemContent trusted, ReadPem(identity.trusted_cas()));
  if (key.keys.size() != 1) return MakeError(v1::INVALID, "the identity has no private key");
  SSL_CTX* const context = made->get();
  if (SSL_CTX_use_certificate(context, leaf.get()) != 1 ||
      SSL_CTX_use_PrivateKey(context, key.keys.front().get()) != 1)
    return OpenSslError(v1::INVALID, "the identity cannot be used");
  // Treat each trusted CA as a trust anchor, even if it is an intermediate CA.
  X509_STORE_set_flags(SSL_CTX_get_cert_store(context), X509_V_FLAG_PARTIAL_CHAIN);
  for (const auto& authority : trusted.certificates)
    if (X509_STORE_add_cert(SSL_CTX_get_cert_store(context), authority.get()) != 1)
      return OpenSslError(v1::INVALID, "a CA certificate cannot be used");
  return made;
}

absl::StatusOr<std::shared_ptr<const TlsContext>> TlsContext::ForJoining(
    const std::string& authority) {
  APPENDFS_ASSIGN_OR_RETURN(std::shared_ptr<TlsContext> made, Make());
  made->join_ca_hash_ = authority;
  SSL_CTX_set_cert_verify_callback(made->get(), &VerifyAgainstJoinToken, &made->join_ca_hash_);
  return made;
}

}  // namespace appendfs
