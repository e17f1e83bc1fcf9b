#include "common/security/identity.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "absl/strings/str_join.h"
#include "common/security/certificate.h"
#include "common/security/pem.h"
#include "common/security/secrets.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

// A per-thread cache of recently parsed identities, keyed by the SHA-256 of their text. Processes
// reread their identity every few seconds in case it has been replaced, and OpenSSL 3 takes
// milliseconds to parse one.
thread_local std::deque<std::pair<std::string, std::shared_ptr<const Identity>>> identity_cache;
constexpr size_t kMaxCachedIdentities = 4;  // enough for the identities of a host and its user

bool HasSigned(const X509& authority, X509& certificate) {
  // The const_cast is safe: X509_check_ca modifies the certificate only to cache its result.
  return X509_check_ca(const_cast<X509*>(&authority)) == 1 &&
         X509_verify(&certificate, X509_get0_pubkey(&authority)) == 1;
}

// Returns the CA that has signed `certificate`, or null. Of a CA that was renewed with the same
// key, it returns the newest certificate.
X509* FindIssuer(const PemContent& content, X509& certificate) {
  X509* issuer = nullptr;
  for (const auto& one : content.certificates)
    if (one.get() != &certificate && HasSigned(*one, certificate) &&
        (issuer == nullptr || ExpiryOf(*one) >= ExpiryOf(*issuer)))
      issuer = one.get();
  return issuer;
}

uint64_t EarliestExpiry(const PemContent& content, X509* authority) {
  uint64_t earliest = ExpiryOf(*authority);
  // The bound ends a cycle of CAs that have signed each other.
  for (size_t depth = 0; depth < content.certificates.size(); ++depth) {
    if (HasSigned(*authority, *authority)) break;
    authority = FindIssuer(content, *authority);
    if (authority == nullptr) break;
    earliest = std::min(earliest, ExpiryOf(*authority));
  }
  ERR_clear_error();
  return earliest;
}

}  // namespace

absl::StatusOr<std::shared_ptr<const Identity>> Identity::FromPem(std::string_view pem) {
  std::string digest = Sha256(pem);
  for (const auto& [text, identity] : identity_cache)
    if (text == digest) return identity;

  APPENDFS_ASSIGN_OR_RETURN(const PemContent content, ReadPem(pem));
  if (content.keys.size() != 1)
    return MakeError(v1::INVALID, content.keys.empty() ? "it has no private key"
                                                       : "it has more than one private key");
  if (content.certificates.empty()) return MakeError(v1::INVALID, "it has no certificate");
  EVP_PKEY* const key = content.keys.front().get();
  X509* leaf = nullptr;
  for (const auto& certificate : content.certificates)
    if (X509_check_private_key(certificate.get(), key) == 1) leaf = certificate.get();
  X509* const authority = leaf == nullptr ? nullptr : FindIssuer(content, *leaf);
  ERR_clear_error();  // discard the errors from the certificates that did not match
  if (leaf == nullptr)
    return MakeError(v1::INVALID, "its private key does not match its certificate");
  if (authority == nullptr)
    return MakeError(v1::INVALID, content.certificates.size() == 1
                                      ? "it has no CA certificate"
                                      : "its certificate is not signed by its CA");

  std::shared_ptr<Identity> identity(new Identity);
  APPENDFS_ASSIGN_OR_RETURN(identity->subject_, CertifiedSubject(*leaf));
  if (IsExternalIdentity(identity->subject_.number))
    identity->ca_expires_at_ = EarliestExpiry(content, authority);
  APPENDFS_ASSIGN_OR_RETURN(identity->key_, appendfs::ToPem(*key));
  APPENDFS_ASSIGN_OR_RETURN(identity->certificate_, appendfs::ToPem(*leaf));
  APPENDFS_ASSIGN_OR_RETURN(identity->authority_, appendfs::ToPem(*authority));
  for (const auto& certificate : content.certificates) {
    if (certificate.get() == leaf || X509_check_ca(certificate.get()) != 1) continue;
    APPENDFS_ASSIGN_OR_RETURN(const std::string other, appendfs::ToPem(*certificate));
    if (identity->trusted_cas_.find(other) == std::string::npos) identity->trusted_cas_ += other;
  }
  if (identity_cache.size() == kMaxCachedIdentities) identity_cache.pop_front();
  identity_cache.emplace_back(std::move(digest), identity);
  return identity;
}

std::shared_ptr<const Identity> Identity::WithTrustedCas(
    const std::vector<std::string>& authorities) const {
  std::shared_ptr<Identity> changed(new Identity(*this));
  changed->trusted_cas_ = absl::StrJoin(authorities, "");
  return changed;
}

std::string Identity::ToPem() const {
  const bool trusts_issuer = trusted_cas_.find(authority_) != std::string::npos;
  return StrCat(key_, certificate_, trusts_issuer ? "" : authority_, trusted_cas_);
}

absl::StatusOr<NewKey> NewKey::Make() {
  APPENDFS_ASSIGN_OR_RETURN(const OpenSslPtr<EVP_PKEY> key, MakeKey());
  NewKey made;
  APPENDFS_ASSIGN_OR_RETURN(made.pem, ToPem(*key));
  unsigned char* der = nullptr;
  const int length = i2d_PUBKEY(key.get(), &der);
  if (length <= 0) return OpenSslError(v1::INPUT_OUTPUT, "write a public key");
  made.public_der.assign(reinterpret_cast<const char*>(der), static_cast<size_t>(length));
  OPENSSL_free(der);
  return made;
}

}  // namespace appendfs
