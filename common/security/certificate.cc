#include "common/security/certificate.h"

#include <algorithm>
#include <array>
#include <ctime>

#include "absl/strings/escaping.h"
#include "absl/strings/numbers.h"
#include "common/security/certificate_authority.h"
#include "common/security/pem.h"
#include "common/security/secrets.h"

namespace appendfs {
namespace {

constexpr int kMaxAttributeBytes = 100;

// Returns one attribute of a subject or issuer name, or "" if it is absent.
std::string NameAttribute(const X509_NAME* name, int what) {
  std::array<char, kMaxAttributeBytes> text = {};
  X509_NAME_get_text_by_NID(name, what, text.data(), kMaxAttributeBytes);
  return text.data();
}

uint64_t FirstBytes(std::string_view bytes) {
  uint64_t number = 0;
  for (const char byte : bytes.substr(0, sizeof(number)))
    number = number << 8 | static_cast<uint8_t>(byte);
  return number;
}

uint64_t FingerprintOf(const ASN1_OCTET_STRING* id) {
  if (id == nullptr) return 0;
  return FirstBytes({reinterpret_cast<const char*>(ASN1_STRING_get0_data(id)),
                     static_cast<size_t>(ASN1_STRING_length(id))});
}

absl::StatusOr<std::string> PublicKeyOf(const X509& certificate) {
  unsigned char* der = nullptr;
  const int length = i2d_X509_PUBKEY(X509_get_X509_PUBKEY(&certificate), &der);
  if (length <= 0) return OpenSslError(v1::INVALID, "the certificate's key cannot be read");
  std::string key(reinterpret_cast<const char*>(der), static_cast<size_t>(length));
  OPENSSL_free(der);
  return key;
}

absl::Status ReadNumbers(const X509& certificate, Subject& subject) {
  if (!NameAttribute(X509_get_issuer_name(&certificate), NID_commonName)
           .starts_with(kAuthorityName)) {
    subject.number = ExternalIdentityNumber(subject);
    subject.expires_at = ExpiryOf(certificate);
    return absl::OkStatus();
  }
  if (ASN1_INTEGER_get_uint64(&subject.number, X509_get0_serialNumber(&certificate)) != 1)
    return OpenSslError(v1::INVALID, "the certificate's serial number is not an identity number");
  const std::string key = NameAttribute(X509_get_subject_name(&certificate), NID_serialNumber);
  if (!key.empty() && !absl::SimpleAtoi(key, &subject.key))
    return MakeError(v1::INVALID, "the certificate has an invalid key number");
  return absl::OkStatus();
}

}  // namespace

uint64_t ExpiryOf(const X509& certificate) {
  std::tm end = {};
  if (ASN1_TIME_to_tm(X509_get0_notAfter(&certificate), &end) != 1) return 0;
  return static_cast<uint64_t>(std::max<time_t>(timegm(&end), 1));
}

uint64_t KeyFingerprint(std::string_view public_key) { return FirstBytes(Sha256(public_key)); }

uint64_t CaFingerprint(std::string_view certificate) {
  const absl::StatusOr<OpenSslPtr<X509>> authority = ReadCertificate(certificate);
  return authority.ok() ? FingerprintOf(X509_get0_subject_key_id(authority->get())) : 0;
}

absl::StatusOr<Subject> CertifiedSubject(const X509& certificate) {
  const OpenSslPtr<GENERAL_NAMES> names(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(&certificate, NID_subject_alt_name, nullptr, nullptr)));
  const int count = names ? sk_GENERAL_NAME_num(names.get()) : 0;
  if (count != 1)
    return MakeError(v1::INVALID,
                     count == 0 ? "the certificate has no subject alternative name"
                                : "the certificate has more than one subject alternative name");
  const GENERAL_NAME& name = *sk_GENERAL_NAME_value(names.get(), 0);
  if (name.type != GEN_URI)
    return MakeError(v1::INVALID, "the certificate's subject alternative name is not a URI");
  const ASN1_STRING* const uri = name.d.uniformResourceIdentifier;
  APPENDFS_ASSIGN_OR_RETURN(
      Subject subject, ParseSubjectUri({reinterpret_cast<const char*>(ASN1_STRING_get0_data(uri)),
                                        static_cast<size_t>(ASN1_STRING_length(uri))}));
  APPENDFS_RETURN_IF_ERROR(ReadNumbers(certificate, subject));
  APPENDFS_ASSIGN_OR_RETURN(const std::string key, PublicKeyOf(certificate));
  subject.key_fingerprint = KeyFingerprint(key);
  subject.ca_fingerprint =
      FingerprintOf(X509_get0_authority_key_id(const_cast<X509*>(&certificate)));
  APPENDFS_ASSIGN_OR_RETURN(std::string pem, ToPem(const_cast<X509&>(certificate)));
  subject.certificate = std::make_shared<const std::string>(std::move(pem));
  return subject;
}

absl::StatusOr<Subject> CertifiedSubject(std::string_view pem) {
  APPENDFS_ASSIGN_OR_RETURN(const OpenSslPtr<X509> certificate, ReadCertificate(pem));
  return CertifiedSubject(*certificate);
}

absl::StatusOr<std::string> KeyHash(const X509& certificate) {
  APPENDFS_ASSIGN_OR_RETURN(const std::string key, PublicKeyOf(certificate));
  return absl::WebSafeBase64Escape(Sha256(key));
}

absl::StatusOr<std::string> KeyHash(std::string_view certificate) {
  APPENDFS_ASSIGN_OR_RETURN(const OpenSslPtr<X509> read, ReadCertificate(certificate));
  return KeyHash(*read);
}

bool IsSignedByOneOf(std::string_view certificate, std::string_view authorities) {
  const absl::StatusOr<OpenSslPtr<X509>> leaf = ReadCertificate(certificate);
  const absl::StatusOr<PemContent> content = ReadPem(authorities);
  const bool is_signed =
      leaf.ok() && content.ok() &&
      std::ranges::any_of(content->certificates, [&leaf](const OpenSslPtr<X509>& authority) {
        return X509_verify(leaf->get(), X509_get0_pubkey(authority.get())) == 1;
      });
  ERR_clear_error();
  return is_signed;
}

}  // namespace appendfs
