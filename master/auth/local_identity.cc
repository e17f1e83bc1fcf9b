#include "master/auth/local_identity.h"

#include <glog/logging.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "absl/strings/str_join.h"
#include "common/security/certificate_authority.h"
#include "common/security/tls_errors.h"
#include "common/security/tls_server_chain.h"
#include "common/str_cat.h"
#include "master/state/format.h"
#include "master/state/identity_table.h"

namespace appendfs {
namespace {

// How many calls to `Sync`, at about one per second, it takes until all peers trust a new external
// CA.
constexpr int kSyncsUntilAllTrust = 10;

// Returns true if `own` matches the metadata: it is signed by the current CA, is not revoked, and
// has the newest key.
bool IsCurrent(const Identity& own, const v1::AuthorityRecord& authority,
               const IdentityRecords& identities) {
  const auto record = identities.find(own.subject().number);
  return own.authority() == authority.certificate() && record != identities.end() &&
         !record->second.ended() && record->second.key() == own.subject().key;
}

// Returns the number of the identity assigned to the master at `address`, or 0 if there is none
// yet. A standalone master may have changed its address, so it accepts any master identity.
uint64_t FindMasterIdentity(const IdentityRecords& identities, const std::string& address,
                            bool is_standalone) {
  uint64_t any = 0;
  for (const auto& [number, identity] : identities) {
    if (identity.ended() || identity.role() != v1::ROLE_MASTER) continue;
    if (identity.master() == address) return number;
    if (any == 0 || identity.master().empty()) any = number;
  }
  return is_standalone ? any : 0;
}

absl::StatusOr<std::shared_ptr<const Identity>> MakeFor(const Subject& subject,
                                                        const v1::AuthorityRecord& record) {
  APPENDFS_ASSIGN_OR_RETURN(const CertificateAuthority authority,
                            CertificateAuthority::FromPem(record.key(), record.certificate()));
  APPENDFS_ASSIGN_OR_RETURN(const NewKey key, NewKey::Make());
  APPENDFS_ASSIGN_OR_RETURN(const std::string certificate, authority.Sign(subject, key.public_der));
  return Identity::FromPem(StrCat(key.pem, certificate, authority.certificate()));
}

// Returns true if `renewed` need not wait until the cluster has made its CA known: either that CA's
// key is trusted already, or the peers refuse `present` anyway.
bool IsPlainRenewal(const Identity& present, const Identity& renewed) {
  return IsExternalIdentity(present.subject().number) &&
         (VerifyAsPeer(renewed, {present.authority()}).ok() || DescribeDateError(present));
}

}  // namespace

absl::Status LocalIdentity::Load() {
  std::shared_ptr<const Identity> external;
  if (!external_dir_.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(const StoredIdentity read, ReadIdentityFile(files_, external_dir_));
    external = read.identity;
    if (const Subject& subject = external->subject(); subject.role != v1::ROLE_MASTER)
      return MakeError(v1::INVALID,
                       StrCat(external_dir_, ": this identity has the role ",
                              RoleName(subject.role), ", but a master needs the role master"));
  }
  absl::StatusOr<StoredIdentity> stored = ReadIdentityFile(files_, path_);
  if (HasReason(stored.status(), v1::NO_ENTRY)) return absl::OkStatus();
  APPENDFS_RETURN_IF_ERROR(stored.status());
  // Prefer the external certificate if the saved copy may have expired.
  if (external && external->subject() == stored->identity->subject() &&
      VerifyAsPeer(*external, {external->authority()}).ok() &&
      IsPlainRenewal(*stored->identity, *external))
    stored->identity =
        external->WithTrustedCas({stored->identity->trusted_cas(), external->authority()});
  APPENDFS_RETURN_IF_ERROR(credentials_.SetIdentity(stored->identity));
  credentials_.UpdateState(stored->state);
  return absl::OkStatus();
}

absl::Status LocalIdentity::Save(const StoredIdentity& stored) {
  APPENDFS_RETURN_IF_ERROR(WriteIdentityFile(files_, path_, stored));
  APPENDFS_RETURN_IF_ERROR(credentials_.SetIdentity(stored.identity));
  credentials_.UpdateState(stored.state);
  return absl::OkStatus();
}

absl::StatusOr<bool> LocalIdentity::UseExternal(const v1::AuthorityRecord& authority,
                                                const KeyValueReader& tables) {
  if (external_dir_.empty()) return false;
  APPENDFS_ASSIGN_OR_RETURN(const StoredIdentity external, ReadIdentityFile(files_, external_dir_));
  APPENDFS_ASSIGN_OR_RETURN(const TablesId id, ReadTablesId(tables));
  const Subject& subject = external.identity->subject();
  if (subject.cluster_uuid != id.cluster_uuid)
    return MakeError(
        v1::WRONG_CLUSTER,
        StrCat(external_dir_, ": the certificate is for cluster ", subject.cluster_uuid,
               ": its name must be appendfs://", id.cluster_uuid, "/master/NAME"));
  const Identity& renewed = *external.identity;
  const std::shared_ptr<const Identity> present = credentials_.identity();
  const bool is_in_use = present && present->HasSameCertificates(renewed);
  if (const absl::Status valid =
          is_in_use ? absl::OkStatus() : VerifyAsPeer(renewed, {renewed.authority()});
      !valid.ok())
    return MakeError(v1::INVALID,
                     StrCat(external_dir_, ": the peers would refuse its certificate (",
                            FromAbsl(valid.message()), "): correct tls.crt and ca.crt"));
  credentials_.SetExternalCa(renewed.authority());
  const bool is_trusted = std::ranges::count(authority.outside(), renewed.authority()) > 0;
  trusted_syncs_ = is_trusted ? trusted_syncs_ + 1 : 0;
  if (is_in_use) return true;
  if (trusted_syncs_ < kSyncsUntilAllTrust && !(present && IsPlainRenewal(*present, renewed)))
    return false;
  const v1::SecurityState state = credentials_.state();
  APPENDFS_RETURN_IF_ERROR(credentials_.SetIdentity(external.identity));
  credentials_.UpdateState(state);  // a CA that was not trusted has reset it
  synced_state_ = 0;                // the saved copy is outdated
  LOG(INFO) << "this master now uses the identity in " << external_dir_;
  return true;
}

std::shared_ptr<const TlsContext> LocalIdentity::EnrollmentTlsContext() const {
  absl::MutexLock lock(&mutex_);
  return enrollment_tls_;
}

absl::Status LocalIdentity::PrepareEnrollmentTls(const v1::AuthorityRecord& authority) {
  const std::shared_ptr<const Identity> presented = credentials_.identity();
  const bool is_needed = presented && IsExternalIdentity(presented->subject().number);
  if (is_needed && enrollment_ca_ == authority.certificate()) return absl::OkStatus();
  std::shared_ptr<const TlsContext> tls;
  if (is_needed) {
    const Subject& own = presented->subject();
    APPENDFS_ASSIGN_OR_RETURN(
        const auto made, MakeFor({own.cluster_uuid, own.role, own.name, own.number}, authority));
    APPENDFS_ASSIGN_OR_RETURN(tls, TlsContext::Of(*made));
  }
  enrollment_ca_ = is_needed ? authority.certificate() : "";
  absl::MutexLock lock(&mutex_);
  enrollment_tls_ = std::move(tls);
  return absl::OkStatus();
}

absl::Status LocalIdentity::Sync(const KeyValueReader& tables, const std::string& address) {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::AuthorityRecord> authority,
                            FindAuthority(tables));
  if (!authority) return absl::OkStatus();
  const absl::StatusOr<bool> uses_external = UseExternal(*authority, tables);
  credentials_.SetReloadError(uses_external.status());
  LOG_IF_EVERY_N(WARNING, !uses_external.ok(), 60)
      << "cannot use the external identity, so this master keeps its current one: "
      << uses_external.status().message();
  APPENDFS_RETURN_IF_ERROR(PrepareEnrollmentTls(*authority));
  if (authority->state_number() == synced_state_) return absl::OkStatus();
  // After a restart, the metadata is at its last flush until the Raft log has been replayed. An
  // identity created from it would have an old key, which all peers refuse.
  if (authority->state_number() < credentials_.state_number()) return absl::OkStatus();
  StoredIdentity own;
  APPENDFS_ASSIGN_OR_RETURN(own.state, ReadSecurityState(tables));
  APPENDFS_ASSIGN_OR_RETURN(const v1::MasterList masters, GetMasters(tables));
  std::vector<std::string> addresses;
  for (const v1::MasterMember& master : masters.masters()) addresses.push_back(master.address());
  if (addresses.empty()) addresses.push_back(address);
  own.masters = absl::StrJoin(addresses, ",");

  own.identity = credentials_.identity();
  credentials_.UpdateState(own.state);  // the state includes the trusted CAs
  APPENDFS_ASSIGN_OR_RETURN(const IdentityRecords identities, ReadIdentities(tables));
  const bool is_external =
      !external_dir_.empty() && own.identity && IsExternalIdentity(own.identity->subject().number);
  if (!is_external && (!own.identity || !IsCurrent(*own.identity, *authority, identities))) {
    const uint64_t number = FindMasterIdentity(identities, address, masters.masters().empty());
    if (number == 0) return absl::OkStatus();
    APPENDFS_ASSIGN_OR_RETURN(const TablesId id, ReadTablesId(tables));
    const v1::IdentityRecord& record = identities.at(number);
    const Subject subject{id.cluster_uuid, v1::ROLE_MASTER, record.name(), number, record.key()};
    APPENDFS_ASSIGN_OR_RETURN(own.identity, MakeFor(subject, *authority));
    APPENDFS_RETURN_IF_ERROR(credentials_.SetIdentity(own.identity));
    LOG(INFO) << "this master has an identity now: " << subject.name << ", number " << number
              << ", key " << subject.key;
  }
  // Set the state again, because switching to an unrelated CA resets it.
  credentials_.UpdateState(own.state);
  own.identity = credentials_.identity();
  APPENDFS_RETURN_IF_ERROR(WriteIdentityFile(files_, path_, own));
  synced_state_ = authority->state_number();
  return absl::OkStatus();
}

}  // namespace appendfs
