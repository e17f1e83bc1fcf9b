#include "chunkserver/engine/identity_manager.h"

#include <glog/logging.h>

#include <chrono>
#include <utility>

#include "common/rate_limited_log.h"
#include "common/security/certificate_authority.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr Duration kJoinRetryDelay = std::chrono::seconds(2);  // pause after a failed join
constexpr Duration kFilePollInterval = std::chrono::seconds(5);
constexpr std::string_view kHowToInvite = "an invitation from 'appendfs admin invite server'";

}  // namespace

IdentityManager::IdentityManager(IdentityStore store, std::shared_ptr<Credentials> credentials,
                                 GrantKeyring& grant_keys, JoinFunction join)
    : store_(std::move(store)),
      credentials_(std::move(credentials)),
      grant_keys_(grant_keys),
      join_(std::move(join)) {}

IdentityManager::~IdentityManager() = default;

absl::Status IdentityManager::Load(std::optional<JoinToken> invitation) {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<StoredIdentity> stored, store_.Read());
  if (!stored) {
    invitation_ = std::move(invitation);
    return absl::OkStatus();
  }
  if (store_.is_self_managed()) invitation_ = std::move(invitation);
  {
    absl::MutexLock lock(&mutex_);
    masters_ = stored->masters;
  }
  APPENDFS_RETURN_IF_ERROR(credentials_->SetIdentity(stored->identity));
  credentials_->UpdateState(stored->state);
  grant_keys_.Set(stored->grant_keys);
  return absl::OkStatus();
}

std::string IdentityManager::masters() const {
  absl::MutexLock lock(&mutex_);
  return masters_.empty() && invitation_ ? invitation_->masters : masters_;
}

absl::Status IdentityManager::BindToCluster(const std::string& cluster_uuid, bool is_closed) {
  cluster_uuid_ = cluster_uuid;
  // Take the closed flag from the data directories. An external identity file does not contain it,
  // and joining with an invitation may have to wait for a master.
  if (v1::SecurityState state = credentials_->state(); is_closed && !state.refuses_open()) {
    state.set_refuses_open(true);
    credentials_->UpdateState(state);
  }
  const std::shared_ptr<const Identity> identity = credentials_->identity();
  if (identity == nullptr) {
    if (!is_closed || invitation_) return absl::OkStatus();
    return MakeError(v1::ACCESS_DENIED,
                     StrCat("this server's cluster is closed, but no data directory has its "
                            "identity.pem; join again (--join, with ",
                            kHowToInvite, ")"));
  }
  const Subject& subject = identity->subject();
  if (!cluster_uuid.empty() && subject.cluster_uuid != cluster_uuid)
    return MakeError(
        v1::WRONG_CLUSTER,
        StrCat("the data directory belongs to cluster ", cluster_uuid, ", the identity to ",
               subject.cluster_uuid, "; check --data-dir and --identity"));
  Persist();
  if (!store_.is_self_managed())
    Background().PostAfter(kFilePollInterval, [this] { PollIdentityFile(); });
  return absl::OkStatus();
}

absl::Status IdentityManager::JoinWithInvitation() {
  APPENDFS_RETURN_IF_ERROR(Join(*invitation_));
  invitation_.reset();
  return absl::OkStatus();
}

bool IdentityManager::Rejoin(const absl::Status& why) {
  if (read_invitation_ && store_.is_self_managed() && !is_joining_)
    if (std::optional<JoinToken> changed = read_invitation_()) invitation_ = std::move(changed);
  const std::shared_ptr<const Identity> identity = credentials_->identity();
  if (!invitation_ || identity == nullptr) return false;
  // A master with another CA fails the TLS handshake, so it cannot even respond with ACCESS_DENIED.
  const absl::StatusOr<std::string> authority = KeyHash(identity->authority());
  if (!HasReason(why, v1::ACCESS_DENIED) && authority.ok() && *authority == invitation_->authority)
    return false;
  const absl::Status status = JoinWithInvitation();
  if (status.ok()) return true;
  LOG(WARNING) << "cannot rejoin the cluster: " << status.message();
  if (!IsTransient(status)) invitation_.reset();
  return false;
}

absl::Status IdentityManager::Join(const JoinToken& invitation) {
  APPENDFS_ASSIGN_OR_RETURN(StoredIdentity stored, join_(invitation));
  const Subject& subject = stored.identity->subject();
  if (subject.role != v1::ROLE_SERVER)
    return MakeError(v1::INVALID, StrCat("the invitation is for the role ", RoleName(subject.role),
                                         ", but a chunkserver needs ", kHowToInvite));
  if (!cluster_uuid_.empty() && subject.cluster_uuid != cluster_uuid_)
    return MakeError(
        v1::WRONG_CLUSTER,
        StrCat("the data directory belongs to cluster ", cluster_uuid_, ", the invitation to ",
               subject.cluster_uuid, "; use the right one, or an empty directory"));
  // A new CA restarts the numbering of grant keys.
  const std::shared_ptr<const Identity> before = credentials_->identity();
  if (before != nullptr && before->authority() != stored.identity->authority()) grant_keys_.Clear();
  stored.grant_keys = grant_keys_.keys();
  APPENDFS_RETURN_IF_ERROR(store_.Write(stored));
  {
    absl::MutexLock lock(&mutex_);
    masters_ = stored.masters;
  }
  APPENDFS_RETURN_IF_ERROR(credentials_->SetIdentity(stored.identity));
  credentials_->UpdateState(stored.state);
  persisted_state_number_ = stored.state.number();
  LOG(INFO) << "joined cluster " << subject.cluster_uuid << " as server " << subject.name
            << ", identity " << subject.number;
  return absl::OkStatus();
}

void IdentityManager::OnInvitation(const std::string& line) {
  if (credentials_->identity() != nullptr || is_joining_.exchange(true)) return;
  Background().Post([this, line] { TakeInvitation(line); });
}

void IdentityManager::TakeInvitation(const std::string& line) {
  const absl::StatusOr<JoinToken> invitation = ParseJoinToken(line);
  const absl::Status status = invitation.ok() ? Join(*invitation) : invitation.status();
  if (!status.ok()) {
    LOG(WARNING) << "cannot join the cluster with the invitation that the master sent: "
                 << status.message();
    return Background().PostAfter(kJoinRetryDelay, [this] { is_joining_ = false; });
  }
  is_joining_ = false;
  if (on_joined_) on_joined_();
}

void IdentityManager::OnState(const v1::SecurityState& state) {
  if (credentials_->identity() == nullptr) return;
  // The master has accepted the current identity. Drop the invitation, so that the server never
  // rejoins concurrently with Persist.
  LOG_IF(INFO, invitation_.has_value())
      << "the invitation (--join) to " << invitation_->masters << " is not used: this server "
      << "already has a valid identity of cluster "
      << credentials_->identity()->subject().cluster_uuid;
  invitation_.reset();
  read_invitation_ = nullptr;
  credentials_->UpdateState(state);
  if (persisted_state_number() != credentials_->state_number()) SchedulePersist();
  OnKey(state.yours());
}

void IdentityManager::OnKey(const v1::KeyAnswer& answer) {
  const std::shared_ptr<const Identity> renewed =
      renewal_.OnAnswer(answer, *credentials_->identity());
  if (renewed) Background().Post([this, renewed] { UseKey(renewed); });
}

// Persist the key before using it. A server that restarted with its old key would look like a
// stolen identity.
void IdentityManager::UseKey(const std::shared_ptr<const Identity>& renewed) {
  absl::Status status = Write(renewed);
  if (status.ok()) status = credentials_->SetIdentity(renewed);
  if (status.ok())
    LOG(INFO) << "rotated this server's key; the new key number is " << renewed->subject().key;
  else
    LOG(WARNING) << "cannot rotate this server's key, keeping the old one: " << status.message();
}

void IdentityManager::PollIdentityFile() {
  const absl::StatusOr<std::optional<StoredIdentity>> stored = store_.Read();
  const std::shared_ptr<const Identity> current = credentials_->identity();
  absl::Status status = stored.status();
  if (status.ok() && *stored && current != nullptr &&
      !(*stored)->identity->HasSameCertificates(*current)) {
    status = credentials_->SetIdentity((*stored)->identity);
    LOG_IF(INFO, status.ok()) << "loaded a new identity from the identity file";
    // Make the master resend the whole security state, because the CA may have changed too.
    if (status.ok()) persisted_state_number_ = 0;
  }
  credentials_->SetReloadError(status);
  if (!status.ok()) {
    APPENDFS_LOG_EVERY(WARNING, 60)
        << "cannot reload the identity file, keeping the current identity: " << status.message();
  }
  Background().PostAfter(kFilePollInterval, [this] { PollIdentityFile(); });
}

void IdentityManager::OnGrantKeys(const v1::GrantKeys& keys) {
  if (credentials_->identity() == nullptr) return;
  grant_keys_.Set(keys);
  if (persisted_grant_key() != grant_keys_.newest()) SchedulePersist();
}

void IdentityManager::OnMasters(const std::string& masters) {
  if (masters.empty() || credentials_->identity() == nullptr) return;
  {
    absl::MutexLock lock(&mutex_);
    StoredIdentity known{.masters = masters_};
    AddMasters(masters, known);
    if (known.masters == masters_) return;
    masters_ = std::move(known.masters);
  }
  SchedulePersist();
}

void IdentityManager::SchedulePersist() {
  if (persist_scheduled_.exchange(true)) return;
  Background().Post([this] {
    persist_scheduled_ = false;
    Persist();
  });
}

void IdentityManager::Persist() {
  const absl::Status status = Write(credentials_->identity());
  LOG_IF(WARNING, !status.ok())
      << "cannot save the security state, so a restart would lose recent revocations: "
      << status.message();
}

absl::Status IdentityManager::Write(std::shared_ptr<const Identity> identity) {
  StoredIdentity stored{std::move(identity), "", credentials_->state(), grant_keys_.keys()};
  stored.state.clear_open_servers();
  {
    absl::MutexLock lock(&mutex_);
    stored.masters = masters_;
  }
  APPENDFS_RETURN_IF_ERROR(store_.Write(stored));
  persisted_state_number_ = stored.state.number();
  if (const auto& keys = stored.grant_keys.keys(); !keys.empty())
    persisted_grant_key_ = keys.rbegin()->number();
  return absl::OkStatus();
}

Executor& IdentityManager::Background() {
  if (background_ == nullptr) background_ = MakeThreadExecutor("identity");
  return *background_;
}

}  // namespace appendfs
