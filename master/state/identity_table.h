#pragma once

#include <cstdint>
#include <initializer_list>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/ids.h"
#include "common/security/subject.h"
#include "common/status.h"
#include "master/tables/kv.h"
#include "proto/security.pb.h"

namespace appendfs {

// Access to the certificate authority (CA), the identities and the invitations in the metadata
// (master/tables/layout.h).

// Returns the CA, or nullopt if the cluster has none.
absl::StatusOr<std::optional<v1::AuthorityRecord>> FindAuthority(const KeyValueReader& tables);

// Returns the CA, or NOT_SUPPORTED if the cluster has none.
absl::StatusOr<v1::AuthorityRecord> GetAuthority(const KeyValueReader& tables);

// Checks that `caller` may receive a copy of the metadata. The metadata contains the CA key, so
// once there is a CA only authenticated masters may. The ACCESS_DENIED error explains how to join
// as a master.
absl::Status CheckMayCopyMetadata(const KeyValueReader& tables,
                                  const std::optional<Subject>& caller);

// Identity records by identity number, including revoked identities.
using IdentityRecords = std::map<uint64_t, v1::IdentityRecord>;
absl::StatusOr<IdentityRecords> ReadIdentities(const KeyValueReader& tables);
// Returns only those of `numbers` that exist.
absl::StatusOr<IdentityRecords> ReadIdentities(const KeyValueReader& tables,
                                               const std::vector<uint64_t>& numbers);
// Returns the numbers from `first` on that have been given to identities or invitations.
absl::StatusOr<std::vector<uint64_t>> IdentityNumbersFrom(const KeyValueReader& tables,
                                                          uint64_t first);
absl::StatusOr<std::optional<v1::IdentityRecord>> FindIdentity(const KeyValueReader& tables,
                                                               uint64_t number);
// Returns the identities that contain one of `texts` in their serialized record. This avoids
// parsing the others, of which there may be thousands.
absl::StatusOr<IdentityRecords> ReadIdentitiesWith(const KeyValueReader& tables,
                                                   std::initializer_list<std::string_view> texts);
// Returns identity `number`, or ACCESS_DENIED if it does not exist or is revoked.
absl::StatusOr<v1::IdentityRecord*> FindValidIdentity(IdentityRecords& identities, uint64_t number);

inline constexpr size_t kMaxIdentityName = 100;  // see common/security/subject.h
// Returns a name such as "web7-2". Shortens `name` if the result would be too long.
std::string NameWithSuffix(const std::string& name, int suffix);
// Returns the name under which the peer asked to join, or its name if that was not recorded.
const std::string& RequestedName(const v1::IdentityRecord& identity);

using InvitationRecords = std::map<uint64_t, v1::InvitationRecord>;
absl::StatusOr<InvitationRecords> ReadInvitations(const KeyValueReader& tables);

// Returns the hash under which a per-host invitation is stored. A leader of release 0.4.0 would
// give its guests the directories of all hosts, so it must not recognise the secret.
std::string PerHostSecretHash(const std::string& secret_hash);
// Returns true if `secret_hash`, the SHA-256 of a secret, redeems the invitation.
bool Redeems(const std::string& secret_hash, const v1::InvitationRecord& invitation);

// Returns the error for a join request with an unknown secret.
absl::Status NoSuchInvitation();

void PutIdentity(KeyValueTransaction& tables, uint64_t number, const v1::IdentityRecord& record);

// Returns the certificates of all trusted CAs in PEM format, for SecurityState. Empty if the
// cluster has only ever had one CA.
std::vector<std::string> TrustedCas(const v1::AuthorityRecord& authority);

// Returns the security state that all peers must have. Its number is 0 if the cluster has no CA.
absl::StatusOr<v1::SecurityState> ReadSecurityState(const KeyValueReader& tables);
// Raises the version of the security state after a change. Does nothing if the cluster has no CA.
absl::Status RaiseStateNumber(KeyValueTransaction& tables);

inline constexpr uint32_t kKeepRevoked = 1000;  // the revoked clients that stay listed by name
// Deletes the records of the oldest revoked clients, so that `keep` remain. They stay revoked,
// because the security state then lists every unused number below them. Never deletes the record
// of `spared`, of a server, of an external identity, or of an identity that still owns a session.
// The caller must raise the state's version.
absl::Status ForgetRevokedIdentities(KeyValueTransaction& tables, size_t keep, uint64_t spared);

// Revokes the identity of a chunkserver that is removed permanently.
absl::Status RevokeIdentityOf(ServerId server, KeyValueTransaction& tables);

}  // namespace appendfs
