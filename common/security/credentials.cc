#include "common/security/credentials.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "common/escape.h"
#include "common/security/certificate.h"
#include "common/security/tls_server_chain.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

// The size limit of the lists of recorded peers. They are drained every second, or never in some
// processes.
constexpr size_t kMaxRecorded = 1000;
constexpr size_t kMaxCachedCertificates = 20'000;

bool IsRevoked(const v1::SecurityState& state, uint64_t number) {
  return std::ranges::count(state.ended(), number) > 0 ||
         std::ranges::any_of(state.ended_ranges(), [number](const v1::IdentityRange& range) {
           return range.first() <= number && number <= range.last();
         });
}

void RecordOnce(const Subject& subject, std::vector<Subject>& recorded) {
  if (recorded.size() < kMaxRecorded && std::ranges::count(recorded, subject) == 0)
    recorded.push_back(subject);
}

}  // namespace

std::shared_ptr<const Identity> Credentials::identity() const {
  absl::MutexLock lock(&mutex_);
  return identity_;
}

std::shared_ptr<const TlsContext> Credentials::tls() const {
  absl::MutexLock lock(&mutex_);
  return tls_;
}

absl::Status Credentials::CheckRenewal(const Identity& renewed) const {
  const std::shared_ptr<const Identity> current = identity();
  const Subject& subject = renewed.subject();
  if (current == nullptr || !IsExternalIdentity(subject.number)) return absl::OkStatus();
  const v1::SecurityState known = state();
  const std::vector<std::string> trusted(known.authorities().begin(), known.authorities().end());
  absl::Status status =
      VerifyAsPeer(renewed, trusted.empty() ? std::vector{renewed.trusted_cas()} : trusted);
  // After the CA has expired, the cluster cannot tell its members about the renewed one.
  if (!status.ok() && !trusted.empty() && !VerifyAsPeer(*current, trusted).ok())
    status = VerifyAsPeer(renewed, {renewed.trusted_cas()});
  const Subject& before = current->subject();
  const bool is_renewal = IsExternalIdentity(before.number);
  if (status.ok() && is_renewal && subject.role != before.role &&
      !(IsMountRole(subject.role) && IsMountRole(before.role)))
    status = MakeError(v1::ACCESS_DENIED, StrCat("it has the role ", RoleName(subject.role),
                                                 ", not ", RoleName(before.role)));
  // The master binds a chunkserver's data to the name of its identity.
  if (status.ok() && is_renewal && before.role == v1::ROLE_SERVER && subject.name != before.name)
    status = MakeError(v1::ACCESS_DENIED,
                       StrCat("it has the name ", subject.name, ", not ", before.name));
  if (status.ok() && !trusted.empty())
    status = CheckEstablished({subject.cluster_uuid, subject.role, subject.name, subject.number});
  if (status.ok()) return status;
  return MakeError(v1::ACCESS_DENIED,
                   StrCat("the peers would refuse the new certificate (",
                          FromAbsl(status.message()), "): correct tls.crt and ca.crt"));
}

void Credentials::SetReloadError(const absl::Status& error) {
  absl::MutexLock lock(&mutex_);
  reload_error_ = EscapeControls(FromAbsl(error.message()));
}

std::string Credentials::reload_error() const {
  absl::MutexLock lock(&mutex_);
  return reload_error_;
}

absl::Status Credentials::SetIdentity(std::shared_ptr<const Identity> identity) {
  APPENDFS_RETURN_IF_ERROR(CheckRenewal(*identity));
  {
    absl::MutexLock lock(&mutex_);
    // The new CA is not trusted yet: either the CA has been replaced, or this is another cluster.
    if (identity_ != nullptr &&
        identity_->trusted_cas().find(identity->authority()) == std::string::npos) {
      v1::SecurityState retained;
      if (identity_->subject().cluster_uuid == identity->subject().cluster_uuid) retained = state_;
      retained.clear_number();
      retained.clear_authorities();
      SetState(retained);
    }
    APPENDFS_RETURN_IF_ERROR(ApplyIdentity(std::move(identity)));
  }
  NotifyListeners();
  return absl::OkStatus();
}

absl::Status Credentials::ApplyIdentity(std::shared_ptr<const Identity> identity) {
  std::vector<std::string> trusted(state_.authorities().begin(), state_.authorities().end());
  if (!trusted.empty()) {
    // The state may have only an expired certificate of a renewed external CA, and cannot be
    // updated before the masters trust each other again.
    if (IsExternalIdentity(identity->subject().number) &&
        std::ranges::count(trusted, identity->authority()) == 0)
      trusted.push_back(identity->authority());
    identity = identity->WithTrustedCas(trusted);
  }
  is_signed_.clear();
  APPENDFS_ASSIGN_OR_RETURN(tls_, TlsContext::Of(*identity));
  identity_ = std::move(identity);
  return absl::OkStatus();
}

void Credentials::SetExternalCa(const std::string& authority) {
  absl::MutexLock lock(&mutex_);
  external_ca_ = authority;
}

std::string Credentials::external_ca() const {
  absl::MutexLock lock(&mutex_);
  return external_ca_;
}

void Credentials::SetState(const v1::SecurityState& state) {
  state_ = state;
  number_ = state.number();
  refuses_open_ = state.refuses_open();
  key_floors_.clear();
  for (const v1::KeyFloor& floor : state.keys()) key_floors_[floor.number()] = floor.key();
}

void Credentials::UpdateState(const v1::SecurityState& update) {
  v1::SecurityState state = update;
  state.clear_yours();
  {
    absl::MutexLock lock(&mutex_);
    if (state.number() < state_.number() || state.SerializeAsString() == state_.SerializeAsString())
      return;
    const std::vector<std::string> before(state_.authorities().begin(), state_.authorities().end());
    SetState(state);
    if (identity_ != nullptr && !std::ranges::equal(before, state.authorities()))
      if (const absl::Status applied = ApplyIdentity(identity_); !applied.ok())
        LOG(ERROR) << "cannot use the CA certificates that the master sent: " << applied.message();
  }
  NotifyListeners();
}

void Credentials::RequireTls(const std::string& address) {
  absl::MutexLock lock(&mutex_);
  auto& open = *state_.mutable_open_servers();
  open.erase(std::remove(open.begin(), open.end(), address), open.end());
}

v1::SecurityState Credentials::state() const {
  absl::MutexLock lock(&mutex_);
  return state_;
}

bool Credentials::UsesPlaintext(const std::string& address) const {
  absl::MutexLock lock(&mutex_);
  return identity_ == nullptr || std::ranges::count(state_.open_servers(), address) > 0;
}

// A connection may be older than the removal of a leaked CA. The holder of that CA's key chooses
// all fields of a certificate, so only a signature of a CA that is still trusted proves anything.
bool Credentials::IsFromCompromisedCa(const Subject& other) const {
  if (state_.distrusted().empty()) return false;
  if (std::ranges::count(state_.distrusted(), other.ca_fingerprint) > 0) return true;
  if (other.certificate == nullptr || identity_ == nullptr || state_.authorities().empty())
    return false;
  if (is_signed_.size() >= kMaxCachedCertificates) is_signed_.clear();
  const auto [cached, is_new] = is_signed_.try_emplace(*other.certificate);
  if (is_new) cached->second = IsSignedByOneOf(*other.certificate, identity_->trusted_cas());
  return !cached->second;
}

absl::Status Credentials::CheckLocked(const Subject& other) const {
  const auto refuse = [&](std::string_view why) {
    return MakeError(v1::ACCESS_DENIED, StrCat(RoleName(other.role), " ", other.name, " ", why));
  };
  if (identity_ != nullptr && other.cluster_uuid != identity_->subject().cluster_uuid)
    return refuse(StrCat("belongs to cluster ", other.cluster_uuid, ", but this is cluster ",
                         identity_->subject().cluster_uuid, ": check the address"));
  if (std::ranges::count(state_.retired(), other.number) > 0)
    return WithDetail(v1::Error::RETIRED,
                      refuse("was retired, because its host had stopped: join again with "
                             "'appendfs join' and the hosts' token"));
  if (IsRevoked(state_, other.number))
    return refuse(
        StrCat("has no valid identity any more: identity ", other.number,
               " has been revoked; join again with a join token from 'appendfs admin invite ",
               RoleName(IsMountRole(other.role) ? v1::ROLE_MOUNT : other.role), "'"));
  if (IsFromCompromisedCa(other))
    return refuse(
        "presented a certificate from a compromised CA: join again with a new join token");
  return absl::OkStatus();
}

absl::Status Credentials::CheckEstablished(const Subject& other) const {
  absl::MutexLock lock(&mutex_);
  return CheckLocked(other);
}

absl::Status Credentials::Check(const Subject& other) const {
  absl::MutexLock lock(&mutex_);
  if (absl::Status refused = CheckLocked(other); !refused.ok()) {
    if (identity_ != nullptr && other.cluster_uuid == identity_->subject().cluster_uuid &&
        IsMountRole(other.role))
      RecordOnce(other, refused_mounts_);
    return refused;
  }
  if (IsExternalIdentity(other.number)) RecordOnce(other, external_peers_);
  const auto floor = key_floors_.find(other.number);
  if (floor == key_floors_.end() || other.key >= floor->second) return absl::OkStatus();
  RecordOnce(other, old_key_peers_);
  return MakeError(
      v1::ACCESS_DENIED,
      StrCat(RoleName(other.role), " ", other.name, " presented an outdated key (number ",
             other.key, ", current number ", floor->second,
             "): if the identity was copied or restored, join again and revoke the old one with "
             "'appendfs admin identities rm ",
             other.number, "'"));
}

std::vector<Subject> Credentials::TakeOldKeyPeers() const {
  absl::MutexLock lock(&mutex_);
  return std::exchange(old_key_peers_, {});
}

std::vector<Subject> Credentials::TakeRefusedMounts() const {
  absl::MutexLock lock(&mutex_);
  return std::exchange(refused_mounts_, {});
}

std::vector<Subject> Credentials::TakeExternalPeers() const {
  absl::MutexLock lock(&mutex_);
  return std::exchange(external_peers_, {});
}

void Credentials::OnChange(std::function<void()> callback) {
  absl::MutexLock lock(&mutex_);
  on_change_.push_back(std::move(callback));
}

void Credentials::NotifyListeners() {
  std::vector<std::function<void()>> callbacks;
  {
    absl::MutexLock lock(&mutex_);
    callbacks = on_change_;
  }
  for (const auto& callback : callbacks) callback();
}

}  // namespace appendfs
