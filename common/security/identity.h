#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/security/subject.h"
#include "common/status.h"

namespace appendfs {

// What a process needs to authenticate with mutual TLS: a private key, its certificate, and the
// certificate of the CA that signed it. Immutable.
class Identity {
 public:
  // Parses the key and both certificates from PEM, in any order, and ignores other text. Returns
  // INVALID if one is missing, the key does not match the certificate, or the CA has not signed the
  // certificate.
  static absl::StatusOr<std::shared_ptr<const Identity>> FromPem(std::string_view pem);

  const Subject& subject() const { return subject_; }
  const std::string& key() const { return key_; }                  // the private key, in PEM
  const std::string& certificate() const { return certificate_; }  // the certificate, in PEM
  // The CA that signed the certificate, in PEM.
  const std::string& authority() const { return authority_; }
  // The earliest expiry, in seconds since 1970, of that CA and of the CAs above it in the text.
  uint64_t ca_expires_at() const { return ca_expires_at_; }
  // Returns the CAs, in PEM, that are trusted to sign the certificates of peers. After FromPem
  // these are all CA certificates in the text.
  const std::string& trusted_cas() const { return trusted_cas_; }
  // Returns false if the certificate or a CA's certificate has been renewed.
  bool HasSameCertificates(const Identity& other) const {
    return certificate_ == other.certificate_ && authority_ == other.authority_ &&
           ca_expires_at_ == other.ca_expires_at_;
  }
  // Returns a copy of this identity that trusts only these CAs.
  std::shared_ptr<const Identity> WithTrustedCas(const std::vector<std::string>& authorities) const;

  // Returns the identity in the format that FromPem reads.
  std::string ToPem() const;

 private:
  Identity() = default;
  Subject subject_;
  uint64_t ca_expires_at_ = 0;
  std::string key_, certificate_, authority_, trusted_cas_;
};

// A key that has no certificate yet.
struct NewKey {
  std::string pem;
  std::string public_der;  // the public key, as a SubjectPublicKeyInfo in DER
  static absl::StatusOr<NewKey> Make();
};

}  // namespace appendfs
