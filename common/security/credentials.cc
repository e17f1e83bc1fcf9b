#include "common/security/credentials.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "common/str_cat.h"

namespace appendfs {
namespace {

// The size limit of the lists of recorded peers. They are drained every second, or never in some
// processes.
constexpr size_t kMaxRecorded = 1000;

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

absl::Status Credentials::SetIdentity(std::shared_ptr<const Identity> identity) {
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
  if (const auto& authorities = state_.authorities(); !authorities.empty())
    identity = identity->WithTrustedCas({authorities.begin(), authorities.end()});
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

absl::Status Credentials::CheckLocked(const Subject& other) const {
  const auto refuse = [&](std::string_view why) {
    return MakeError(v1::ACCESS_DENIED, StrCat(RoleName(other.role), " ", other.name, " ", why));
  };
  if (identity_ != nullptr && other.cluster_uuid != identity_->subject().cluster_uuid)
    return refuse(StrCat("belongs to cluster ", other.cluster_uuid, ", but this is cluster ",
                         identity_->subject().cluster_uuid, ": check the address"));
  if (IsRevoked(state_, other.number))
    return refuse(
        StrCat("has no valid identity any more: identity ", other.number,
               " has been revoked; join again with a join token from 'appendfs admin invite ",
               RoleName(IsMountRole(other.role) ? v1::ROLE_MOUNT : other.role), "'"));
  if (std::ranges::count(state_.distrusted(), other.ca_fingerprint) > 0)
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
  APPENDFS_RETURN_IF_ERROR(CheckLocked(other));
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
