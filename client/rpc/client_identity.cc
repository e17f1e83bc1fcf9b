#include "client/rpc/client_identity.h"

#include <glog/logging.h>

#include <filesystem>
#include <utility>

#include "client/rpc/load_credentials.h"
#include "common/rate_limited_log.h"
#include "common/security/tls_errors.h"
#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr Duration kJoinTimeout = std::chrono::seconds(5);
// Rate limit for a client that is denied access, where every call would trigger a check.
constexpr Duration kMinCheckInterval = std::chrono::seconds(1);
constexpr Duration kIdentityPollInterval = std::chrono::seconds(5);

bool IsOfMounts(v1::Role role) { return role == v1::ROLE_MOUNT || role == v1::ROLE_GUEST; }

// Makes the path absolute, because a daemon changes its working directory.
std::string Absolute(const std::string& identity) {
  if (identity.empty() || identity == kNoIdentity) return identity;
  std::error_code unknown;
  const std::filesystem::path path = std::filesystem::absolute(identity, unknown);
  return unknown ? identity : path.string();
}

}  // namespace

ClientIdentity::ClientIdentity() : ClientIdentity("", kNoIdentity, {"", ""}, nullptr) {}
ClientIdentity::ClientIdentity(const std::string& masters, std::string identity,
                               const SavedIdentities& saved, JoinBy join)
    : masters_(masters), identity_(std::move(identity)), saved_(saved), join_(std::move(join)) {}

absl::StatusOr<std::unique_ptr<ClientIdentity>> ClientIdentity::Begin(const std::string& masters,
                                                                      const std::string& identity,
                                                                      const SavedIdentities& saved,
                                                                      JoinBy join) {
  std::unique_ptr<ClientIdentity> begun(
      new ClientIdentity(masters, Absolute(identity), saved, std::move(join)));
  APPENDFS_RETURN_IF_ERROR(begun->Renew("").status());
  return begun;
}

absl::Status ClientIdentity::ExpectCluster(const std::string& cluster_uuid) {
  cluster_->SetUuid(cluster_uuid);
  APPENDFS_RETURN_IF_ERROR(Renew("").status());
  absl::MutexLock lock(&mutex_);
  if (stored_) cluster_->AddSaved(OtherSavedMasters(masters_, *stored_));
  return absl::OkStatus();
}

void ClientIdentity::FindReplacedMasters() {
  std::optional<StoredIdentity> stored;
  {
    absl::MutexLock lock(&mutex_);
    stored = stored_;
  }
  if (stored) cluster_->AddSaved(FindReplacementMasters(masters_, *stored));
}

absl::StatusOr<bool> ClientIdentity::LoadAfterRefusal(const absl::Status& refusal) {
  if (!identity_.empty() || credentials_->identity() != nullptr) return false;
  APPENDFS_ASSIGN_OR_RETURN(auto stored, FindIdentityAfterRefusal(refusal, v1::ROLE_MOUNT, saved_));
  if (!stored) return false;
  APPENDFS_RETURN_IF_ERROR(Install(*std::move(stored)));
  return true;
}

void ClientIdentity::Start(std::function<void()> renewed) {
  SaveMasters();  // a short command may end before the worker runs
  absl::MutexLock lock(&mutex_);
  renewed_ = std::move(renewed);
  if (due_) StartCheck();
}

void ClientIdentity::Stop() {
  std::unique_ptr<Executor> worker;
  {
    absl::MutexLock lock(&mutex_);
    renewed_ = nullptr;
    worker = std::move(worker_);
  }
}

void ClientIdentity::OnAnswer(const v1::SecurityState& state, const std::string& invitation,
                              bool is_proven) {
  if (is_proven) {
    credentials_->UpdateState(state);
    const std::shared_ptr<const Identity> current = credentials_->identity();
    if (current == nullptr) return;
    if (const auto renewed = renewal_.OnAnswer(state.yours(), *current)) {
      absl::MutexLock lock(&mutex_);
      if (renewed_) Worker().Post([this, renewed] { UseKey(renewed); });
    }
    return;
  }
  // If the cluster does not use identities, no other process can have saved one in the meantime.
  if (state.number() == 0 && invitation.empty()) return;
  if (credentials_->identity() == nullptr) ScheduleCheck(invitation);
}

// Saves the new key before using it. A client that restarted with the old key would look like a
// stolen copy.
void ClientIdentity::UseKey(const std::shared_ptr<const Identity>& renewed) {
  std::function<void()> notify;
  StoredIdentity stored;
  {
    absl::MutexLock lock(&mutex_);
    if (!stored_) return;
    stored = *stored_;
    notify = renewed_;
  }
  stored.identity = renewed;
  stored.state = credentials_->state();
  stored.state.clear_open_servers();
  absl::Status status = Save(stored).status();
  if (status.ok()) status = credentials_->SetIdentity(renewed);
  if (!status.ok()) {
    LOG(WARNING) << "key rotation failed, so this client keeps its old key: " << status.message();
    return;
  }
  {
    absl::MutexLock lock(&mutex_);
    stored_ = std::move(stored);
  }
  if (notify) notify();
}

void ClientIdentity::Describe(v1::KeepAliveRequest& request) {
  request.set_security_number(credentials_->state_number());
  request.set_next_key(renewal_.next_key());
  PollFile();
}

void ClientIdentity::PollFile() {
  {
    absl::MutexLock lock(&mutex_);
    if (!renewed_ || !stored_ ||
        (checked_at_ && clock_.Monotonic() < *checked_at_ + kIdentityPollInterval))
      return;
  }
  ScheduleCheck("");
}

void ClientIdentity::OnMasters(const std::vector<std::string>& masters) {
  absl::MutexLock lock(&mutex_);
  if (!stored_) return;
  has_new_masters_ |= LearnMasters(masters_, identity_, masters, *stored_);
  if (has_new_masters_ && renewed_) Worker().Post([this] { SaveMasters(); });
}

void ClientIdentity::SaveMasters() {
  std::string masters;
  {
    absl::MutexLock lock(&mutex_);
    if (!std::exchange(has_new_masters_, false)) return;
    masters = stored_->masters;
  }
  // Read the file again, so as not to overwrite a key that another process has just saved.
  absl::StatusOr<std::optional<StoredIdentity>> stored = FindStored();
  absl::Status saved = stored.status();
  if (stored.ok() && *stored) {
    AddMasters(masters, **stored);
    saved = Save(**stored).status();
  }
  LOG_IF(WARNING, !saved.ok()) << "cannot save the new list of masters with the identity: "
                               << saved.message();
}

Executor& ClientIdentity::Worker() {
  if (worker_ == nullptr) worker_ = MakeThreadExecutor("afs-joining");
  return *worker_;
}

std::string_view ClientIdentity::JoinAdvice() const {
  switch (refusal_.load()) {
    case v1::Error::RETIRED:
      return "this host was retired, and must join again: run `appendfs join` with the hosts' "
             "token";
    case v1::Error::UNTRUSTED_SERVER:
      return "the master's certificate is not trusted: if the cluster was restored, this host must "
             "join again with `appendfs join`";
    default: return "";
  }
}

void ClientIdentity::OnRefused(const absl::Status& why) {
  if (NeedsNewJoin(why)) refusal_ = DetailOf(why);
  if (DetailOf(why) == v1::Error::RETIRED) was_retired_ = true;
  {
    absl::MutexLock lock(&mutex_);
    if (!renewed_) return;
  }
  APPENDFS_LOG_EVERY(WARNING, 60) << "the cluster refuses this client: " << why.message();
  ScheduleCheck("");
}

absl::Status ClientIdentity::WithIdentity(const absl::Status& failure) const {
  if (IsCertificateDateError(failure)) return failure;  // joining again would not help
  const std::string_view message = FromAbsl(failure.message());
  const std::shared_ptr<const Identity> current = credentials_->identity();
  std::string as;
  if (current != nullptr) {
    const std::string subject =
        StrCat(RoleName(current->subject().role), " ", current->subject().name);
    if (message.find(subject) == message.npos)  // the master's message does not name the identity
      as = StrCat(" (connected as ", subject, " of cluster ", current->subject().cluster_uuid,
                  ": if a different cluster runs there now, join it with 'appendfs join', or use "
                  "the identity 'none' if it is open)");
  } else if (HasReason(failure, v1::ACCESS_DENIED) && !identity_.empty() &&
             identity_ != kNoIdentity) {
    as = StrCat(" (", identity_, " does not exist)");
  }
  return as.empty() ? failure : MakeError(ReasonOf(failure), StrCat(message, as));
}

void ClientIdentity::ScheduleCheck(const std::string& invitation) {
  if (identity_ == kNoIdentity) return;
  absl::MutexLock lock(&mutex_);
  const Duration now = clock_.Monotonic();
  if (checking_ || (checked_at_ && now < *checked_at_ + kMinCheckInterval)) return;
  due_ = invitation;
  if (renewed_) StartCheck();
}

void ClientIdentity::StartCheck() {
  checking_ = true;
  checked_at_ = clock_.Monotonic();
  Worker().Post([this, invitation = *std::exchange(due_, std::nullopt)] { Check(invitation); });
}

void ClientIdentity::Check(const std::string& invitation) {
  const absl::StatusOr<bool> is_another = Renew(invitation);
  std::function<void()> renewed;
  {
    absl::MutexLock lock(&mutex_);
    checking_ = false;
    if (is_another.ok() && *is_another) renewed = renewed_;
    const std::string failure(is_another.status().message());
    if (std::exchange(failure_, failure) != failure && !failure.empty())
      LOG(WARNING) << (credentials_->identity() ? "keeping the old identity for the cluster at "
                                                : "no identity in the cluster at ")
                   << masters_ << ": " << failure;
  }
  if (!renewed) return;
  const Subject& now = credentials_->identity()->subject();
  LOG(INFO) << "in the cluster at " << masters_ << " this client is " << RoleName(now.role) << " "
            << now.name << " now";
  renewed();
}

absl::StatusOr<bool> ClientIdentity::Renew(const std::string& invitation) {
  APPENDFS_ASSIGN_OR_RETURN(std::optional<StoredIdentity> stored, FindStored());
  // Join even if an operator's identity is saved, because that may be revoked before this host's
  // mounts end. But never replace the identity in an explicitly configured file.
  const bool is_meant =
      stored && (!identity_.empty() || IsOfMounts(stored->identity->subject().role));
  if (!is_meant && !invitation.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(stored, JoinAndSave(invitation));
  }
  if (!stored || !Replaces(*stored->identity, credentials_->identity().get())) return false;
  APPENDFS_RETURN_IF_ERROR(Install(*std::move(stored)));
  return true;
}

absl::StatusOr<std::optional<StoredIdentity>> ClientIdentity::FindStored() const {
  const std::string uuid = cluster_->uuid();
  return uuid.empty() ? FindOwnIdentity(masters_, identity_, v1::ROLE_MOUNT, saved_)
                      : FindIdentityInCluster(uuid, identity_, v1::ROLE_MOUNT, saved_);
}

absl::Status ClientIdentity::Install(StoredIdentity stored) {
  APPENDFS_RETURN_IF_ERROR(InstallIdentity(stored, *credentials_));
  renewal_.Abandon();
  // The cluster may have been restored at another address.
  if (!cluster_->uuid().empty()) cluster_->AddSaved(OtherSavedMasters(masters_, stored));
  absl::MutexLock lock(&mutex_);
  stored_ = std::move(stored);
  return absl::OkStatus();
}

absl::StatusOr<StoredIdentity> ClientIdentity::JoinAndSave(const std::string& invitation) const {
  APPENDFS_ASSIGN_OR_RETURN(const JoinToken token, ParseJoinToken(invitation));
  APPENDFS_ASSIGN_OR_RETURN(StoredIdentity stored,
                            join_(token, DefaultIdentityName(), kJoinTimeout));
  AddMasters(masters_, stored);
  const absl::StatusOr<std::string> file = Save(stored);
  const std::string& name = stored.identity->subject().name;
  if (file.ok())
    LOG(INFO) << "the cluster is being closed: joined as " << name << ", saved in " << *file;
  else
    LOG(WARNING) << "the cluster is being closed: joined as " << name
                 << ", but cannot save the identity; run 'appendfs join' after this program exits: "
                 << file.status().message();
  return stored;
}

absl::StatusOr<std::string> ClientIdentity::Save(const StoredIdentity& stored) const {
  return identity_.empty() ? saved_.Save(stored) : SaveIdentityTo(stored, identity_);
}

}  // namespace appendfs
