#pragma once

#include <string>
#include <string_view>

#include "common/security/subject.h"
#include "common/status.h"

struct x509_st;

namespace appendfs {

// The common name of a cluster's built-in CA is this prefix followed by the cluster's uuid.
inline constexpr std::string_view kAuthorityName = "AppendFS authority ";

// Returns the subject of a certificate, without verifying its signature. Returns INVALID unless it
// has exactly one subject alternative name, in AppendFS's format.
absl::StatusOr<Subject> CertifiedSubject(const x509_st& certificate);
absl::StatusOr<Subject> CertifiedSubject(std::string_view pem);

// Return short fingerprints, the first 8 bytes of a key's hash, which identify keys in the metadata
// tables and in Subject. It is infeasible to find another key with a given fingerprint.
// `public_key` is a SubjectPublicKeyInfo in DER.
uint64_t KeyFingerprint(std::string_view public_key);
// Takes a CA certificate in PEM; returns 0 for anything else.
uint64_t CaFingerprint(std::string_view certificate);

// Like KeyHash in common/security/certificate_authority.h, for a parsed certificate.
absl::StatusOr<std::string> KeyHash(const x509_st& certificate);

// Returns the certificate's expiry time in seconds since 1970.
uint64_t ExpiryOf(const x509_st& certificate);

// Returns true if the key of one of the CAs has signed the certificate itself. Both are PEM.
bool IsSignedByOneOf(std::string_view certificate, std::string_view authorities);

}  // namespace appendfs
