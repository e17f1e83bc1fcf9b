#include "common/security/tls_handshake.h"

#include <openssl/ssl.h>

#include <new>
#include <utility>

#include "common/security/certificate.h"
#include "common/security/openssl.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

bool IsUnbelieved(int alert) {
  return alert == SSL_AD_UNKNOWN_CA || alert == SSL_AD_BAD_CERTIFICATE ||
         alert == SSL_AD_CERTIFICATE_UNKNOWN || alert == SSL_AD_CERTIFICATE_EXPIRED ||
         alert == SSL_AD_CERTIFICATE_REQUIRED || alert == SSL_AD_ACCESS_DENIED;
}

TlsHandshake& OwnerOf(const SSL* session) {
  return *static_cast<TlsHandshake*>(SSL_get_app_data(session));
}

}  // namespace

TlsHandshake::TlsHandshake(std::shared_ptr<const TlsContext> context, const Options& options)
    : context_(std::move(context)),
      protocol_(static_cast<char>(options.protocol.size()) + options.protocol),
      session_(SSL_new(context_->get())) {
  BIO* const in = BIO_new(BIO_s_mem());
  BIO* const out = BIO_new(BIO_s_mem());
  if (session_ == nullptr || in == nullptr || out == nullptr) throw std::bad_alloc();
  SSL_set_bio(session_, in, out);
  SSL_set_app_data(session_, this);
  if (!options.accepts) {
    SSL_set_connect_state(session_);
    SSL_set_verify(session_, SSL_VERIFY_PEER, nullptr);
    SSL_set_alpn_protos(session_, reinterpret_cast<const unsigned char*>(protocol_.data()),
                        static_cast<unsigned int>(protocol_.size()));
    return;
  }
  SSL_set_accept_state(session_);
  if (options.takes_anybody)
    SSL_clear_mode(session_, SSL_MODE_NO_AUTO_CHAIN);  // he knows the authority's hash only
  else
    SSL_set_verify(session_, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, nullptr);
}

TlsHandshake::~TlsHandshake() { SSL_free(session_); }

std::string_view TlsHandshake::ProtocolOf(const SSL* session) { return OwnerOf(session).protocol_; }

// "LABEL RANDOM SECRET", the last two in hexadecimal: SSL_CTX_set_keylog_callback(3).
void TlsHandshake::NoteSecret(const SSL* session, const char* line) {
  const std::string_view text = line;
  const bool is_clients = text.starts_with("CLIENT_TRAFFIC_SECRET_0 ");
  if (!is_clients && !text.starts_with("SERVER_TRAFFIC_SECRET_0 ")) return;
  TrafficKey::Secret& secret =
      is_clients ? OwnerOf(session).of_client_ : OwnerOf(session).of_server_;
  size_t bytes = 0;
  secret.is_known = OPENSSL_hexstr2buf_ex(secret.bytes.data(), secret.bytes.size(), &bytes,
                                          line + text.rfind(' ') + 1, '\0') == 1 &&
                    bytes == secret.bytes.size();
}

absl::StatusOr<std::optional<TlsHandshake::Agreement>> TlsHandshake::Step(std::string_view& came,
                                                                          std::string& answer) {
  BIO* const in = SSL_get_rbio(session_);
  BIO* const out = SSL_get_wbio(session_);
  ERR_clear_error();
  if (!came.empty() && BIO_write(in, came.data(), static_cast<int>(came.size())) <= 0)
    throw std::bad_alloc();
  const int outcome = SSL_get_error(session_, SSL_do_handshake(session_));
  // It does not read ahead: what is left has come behind the handshake.
  came.remove_prefix(came.size() - BIO_ctrl_pending(in));
  char* written = nullptr;
  if (const long bytes = BIO_get_mem_data(out, &written); bytes > 0)
    answer.append(written, static_cast<size_t>(bytes));
  BIO_reset(in);
  BIO_reset(out);
  if (outcome == SSL_ERROR_NONE) return Agree();
  if (outcome == SSL_ERROR_WANT_READ) return std::nullopt;
  return Failure();
}

absl::StatusOr<TlsHandshake::Agreement> TlsHandshake::Agree() {
  APPENDFS_ASSIGN_OR_RETURN(std::shared_ptr<const Subject> peer, CheckPeer());
  const int cipher = SSL_CIPHER_get_cipher_nid(SSL_get_current_cipher(session_));
  const bool accepts = SSL_is_server(session_) != 0;
  APPENDFS_ASSIGN_OR_RETURN(TrafficKey sends,
                            TrafficKey::Of(cipher, accepts ? of_server_ : of_client_));
  APPENDFS_ASSIGN_OR_RETURN(TrafficKey receives,
                            TrafficKey::Of(cipher, accepts ? of_client_ : of_server_));
  return Agreement{std::move(peer), std::move(sends), std::move(receives)};
}

absl::StatusOr<std::shared_ptr<const Subject>> TlsHandshake::CheckPeer() const {
  const unsigned char* chosen = nullptr;
  unsigned int bytes = 0;
  SSL_get0_alpn_selected(session_, &chosen, &bytes);
  if (std::string_view(reinterpret_cast<const char*>(chosen), bytes) !=
      std::string_view(protocol_).substr(1))
    return MakeError(v1::UNREACHABLE, "it speaks TLS, but is no program of ours");
  const X509* const certificate = SSL_get0_peer_certificate(session_);
  if (certificate == nullptr) return nullptr;
  absl::StatusOr<Subject> subject = CertifiedSubject(*certificate);
  if (!subject.ok()) return MakeError(v1::ACCESS_DENIED, FromAbsl(subject.status().message()));
  return std::make_shared<const Subject>(*std::move(subject));
}

absl::Status TlsHandshake::Failure() const {
  if (const long why = SSL_get_verify_result(session_); why != X509_V_OK) {
    ERR_clear_error();
    return MakeError(v1::ACCESS_DENIED, StrCat("it does not prove to be of this cluster (",
                                               X509_verify_cert_error_string(why), ")"));
  }
  const int reason = ERR_GET_REASON(ERR_peek_error());
  if (reason == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE)
    return OpenSslError(v1::ACCESS_DENIED, "it has shown no identity");
  if (const int alert = reason - SSL_AD_REASON_OFFSET; IsUnbelieved(alert)) {
    ERR_clear_error();
    return Alert(alert);
  }
  return OpenSslError(v1::UNREACHABLE, "no TLS connection came about");
}

absl::Status TlsHandshake::Alert(int description) {
  if (description == SSL_AD_CLOSE_NOTIFY)
    return MakeError(v1::UNREACHABLE, "the other side closed the connection");
  const char* const name = SSL_alert_desc_string_long(description);
  if (!IsUnbelieved(description)) return MakeError(v1::UNREACHABLE, StrCat("TLS: ", name));
  return MakeError(
      v1::ACCESS_DENIED,
      StrCat("it does not believe this program's identity, which is of another cluster: ", name));
}

}  // namespace appendfs
