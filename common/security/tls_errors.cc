#include "common/security/tls_errors.h"

#include <openssl/ssl.h>

#include <array>
#include <ctime>

#include "absl/time/time.h"
#include "common/security/certificate.h"
#include "common/security/openssl.h"
#include "common/security/pem.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

// This hint ends every message about dates, because a wrong clock looks the same as a wrong
// certificate.
constexpr std::string_view kClockHint = ", or correct the clock if it is wrong";

std::string FormatDate(const ASN1_TIME* time) {
  std::tm calendar = {};
  if (ASN1_TIME_to_tm(time, &calendar) != 1) return "an unreadable date";
  const absl::TimeZone utc = absl::UTCTimeZone();
  return absl::FormatTime("%Y-%m-%d %H:%M:%S UTC", absl::FromTM(calendar, utc), utc);
}

// Returns the certificate's subject name, with control characters escaped.
std::string DistinguishedName(const X509& certificate) {
  std::array<char, 200> text = {};
  X509_NAME_oneline(X509_get_subject_name(&certificate), text.data(), text.size());
  return text.data();
}

bool IsCertificateAlert(int alert) {
  return alert == SSL_AD_UNKNOWN_CA || alert == SSL_AD_BAD_CERTIFICATE ||
         alert == SSL_AD_CERTIFICATE_UNKNOWN || alert == SSL_AD_CERTIFICATE_EXPIRED ||
         alert == SSL_AD_CERTIFICATE_REQUIRED || alert == SSL_AD_ACCESS_DENIED;
}

std::string DescribeRejectedPeer(const SSL& ssl, long error) {
  if (error == X509_V_ERR_CERT_HAS_EXPIRED || error == X509_V_ERR_CERT_NOT_YET_VALID) {
    // Search from the CA down, as OpenSSL does: it verifies no signature below the first failure.
    const STACK_OF(X509)* const chain = SSL_get0_verified_chain(&ssl);
    for (int i = sk_X509_num(chain) - 1; i >= 0; --i)
      if (auto described = DescribeDateError(*sk_X509_value(chain, i))) return *described;
  }
  return StrCat("the peer's certificate is not trusted by this cluster (",
                X509_verify_cert_error_string(error), ")");
}

// Explains why the peer has rejected this process's certificate with `alert`.
std::string DescribeCertificateAlert(const SSL& ssl, int alert) {
  const X509* const certificate = SSL_get_certificate(&ssl);
  // TLS has no alert for "not valid yet"; OpenSSL sends bad_certificate.
  if (certificate != nullptr &&
      (alert == SSL_AD_CERTIFICATE_EXPIRED || alert == SSL_AD_BAD_CERTIFICATE)) {
    if (auto described = DescribeDateError(*certificate)) return *described;
    if (alert == SSL_AD_CERTIFICATE_EXPIRED)
      return StrCat("the peer reports that this program's certificate (valid until ",
                    FormatDate(X509_get0_notAfter(certificate)),
                    ") or the CA certificate has expired: check ca.crt on that host", kClockHint);
    const absl::StatusOr<Subject> subject = CertifiedSubject(*certificate);
    if (subject.ok() && IsExternalIdentity(subject->number))
      return StrCat("the peer rejects this program's certificate (valid from ",
                    FormatDate(X509_get0_notBefore(certificate)),
                    "), probably as not valid yet: check ca.crt on that host", kClockHint);
  }
  return StrCat(
      "the peer does not trust this program's identity, which belongs to another cluster: ",
      SSL_alert_desc_string_long(alert));
}

}  // namespace

absl::Status TlsError(const SSL& ssl, int outcome, std::string_view what) {
  const int reason = ERR_GET_REASON(ERR_peek_error());
  const int alert = reason - SSL_AD_REASON_OFFSET;
  absl::Status error;
  if (outcome == SSL_ERROR_ZERO_RETURN)
    error = MakeError(v1::UNREACHABLE, "the other side closed the connection");
  else if (const long verified = SSL_get_verify_result(&ssl); verified != X509_V_OK)
    error = MakeError(v1::ACCESS_DENIED, DescribeRejectedPeer(ssl, verified));
  else if (reason == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE)
    error = OpenSslError(v1::ACCESS_DENIED, "the peer presented no certificate");
  else if (IsCertificateAlert(alert))
    error = MakeError(v1::ACCESS_DENIED, DescribeCertificateAlert(ssl, alert));
  else
    error = OpenSslError(v1::UNREACHABLE, what);
  ERR_clear_error();
  return error;
}

std::optional<std::string> DescribeDateError(const X509& certificate) {
  const ASN1_TIME* const begin = X509_get0_notBefore(&certificate);
  const ASN1_TIME* const end = X509_get0_notAfter(&certificate);
  const bool has_expired = X509_cmp_current_time(end) <= 0;
  if (!has_expired && X509_cmp_current_time(begin) <= 0) return std::nullopt;

  const absl::StatusOr<Subject> owner = CertifiedSubject(certificate);
  const std::string name =
      owner.ok() ? StrCat("the certificate of ", RoleName(owner->role), " ", owner->name)
                 : StrCat("the CA certificate ", DistinguishedName(certificate));
  if (!has_expired)
    return StrCat(name, " is not valid before ", FormatDate(begin), ": wait until then",
                  kClockHint);
  return StrCat(name, " expired on ", FormatDate(end), ": ",
                owner.ok() ? "renew tls.crt in its identity directory (no restart is needed)"
                           : "renew it and give every program a new ca.crt and tls.crt",
                kClockHint);
}

std::optional<std::string> DescribeDateError(const Identity& identity) {
  // Certificates of the cluster's own CA never expire, and parsing one is slow.
  if (!IsExternalIdentity(identity.subject().number)) return std::nullopt;
  for (const std::string* pem : {&identity.authority(), &identity.certificate()}) {
    const absl::StatusOr<OpenSslPtr<X509>> certificate = ReadCertificate(*pem);
    if (!certificate.ok()) continue;
    if (auto described = DescribeDateError(**certificate)) return described;
  }
  return std::nullopt;
}

bool IsCertificateDateError(const absl::Status& error) {
  return FromAbsl(error.message()).find(kClockHint) != std::string_view::npos;
}

}  // namespace appendfs
