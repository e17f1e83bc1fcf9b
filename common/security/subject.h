#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "common/status.h"
#include "proto/security.pb.h"

namespace appendfs {

// The identity that a certificate names, and so the authenticated peer of a connection. A
// certificate encodes it as one URI, appendfs://CLUSTER/ROLE/NAME, and the serial number.
struct Subject {
  std::string cluster_uuid;
  v1::Role role = v1::ROLE_UNSPECIFIED;
  std::string name;     // readable name of the host or person; unique in the cluster
  uint64_t number = 0;  // the identity's number; never reused in the cluster
  uint64_t key = 0;     // the key's number; increases with each key rotation
  // Fingerprints of the key and of the CA's key (certificate.h).
  uint64_t key_fingerprint = 0, ca_fingerprint = 0;
  // Expiry of an external certificate, in seconds since 1970; 0 if it never expires.
  uint64_t expires_at = 0;
  // The certificate that names this subject, in PEM; null if the subject is not from one.
  std::shared_ptr<const std::string> certificate = nullptr;

  // Compares identities, regardless of which key they present.
  bool operator==(const Subject& other) const {
    return cluster_uuid == other.cluster_uuid && role == other.role && name == other.name &&
           number == other.number;
  }
};

// The lowest number of an identity from an external CA. Such a number is a hash of the identity's
// URI, and is higher than any that the masters assign.
inline constexpr uint64_t kFirstExternalIdentity = uint64_t{1} << 52;
inline bool IsExternalIdentity(uint64_t number) { return number >= kFirstExternalIdentity; }
uint64_t ExternalIdentityNumber(const Subject& subject);

// Returns the role's name as users write it, such as "server" or "operator".
std::string_view RoleName(v1::Role role);
// Returns INVALID, with a list of the valid roles, for an unknown name.
absl::StatusOr<v1::Role> ParseRole(std::string_view name);
// Returns true for the roles with which a host mounts the filesystem, as opposed to those of people
// and servers.
inline bool IsMountRole(v1::Role role) { return role == v1::ROLE_MOUNT || role == v1::ROLE_GUEST; }

// Returns INVALID unless the name is safe in certificates, on command lines and in messages: 1 to
// 100 letters, digits, '.', '-' and '_', not starting with '.' or '-'.
absl::Status CheckSubjectName(std::string_view name);
// Returns the valid name that is closest to `wanted`: "münchen" becomes "m--nchen".
std::string ToSubjectName(std::string_view wanted);
// Returns this machine's host name as a valid subject name.
std::string HostSubjectName();

std::string SubjectUri(const Subject& subject);
// Parses the output of SubjectUri, which does not include the identity's number. Returns INVALID
// for any other URI.
absl::StatusOr<Subject> ParseSubjectUri(std::string_view uri);

}  // namespace appendfs
