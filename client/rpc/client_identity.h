#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "client/rpc/known_cluster.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/link/join.h"
#include "common/security/credentials.h"
#include "common/security/key_renewal.h"
#include "common/security/saved_identities.h"
#include "common/status.h"
#include "proto/master.pb.h"

namespace appendfs {

// Manages a client's identity (certificate and key). It starts with the configured identity, the
// one saved on the host, or none. If the cluster is switched to closed while the client runs, the
// master includes an invitation (join token) in its responses; the client joins with it and saves
// the identity for later processes. It also picks up an identity that another process has saved.
// Owned by ClientComponents; thread-safe.
class ClientIdentity {
 public:
  using JoinBy = std::function<absl::StatusOr<StoredIdentity>(const JoinToken& token,
                                                              const std::string& name, Duration)>;

  // Creates the manager for a client that never has an identity.
  ClientIdentity();
  // `identity` is as in ClientOptions. Returns the errors of ReadIdentityFile.
  static absl::StatusOr<std::unique_ptr<ClientIdentity>> Begin(
      const std::string& masters, const std::string& identity,
      const SavedIdentities& saved = SavedIdentities::OfThisUser(), JoinBy join = Join);
  ~ClientIdentity() { Stop(); }

  const std::shared_ptr<Credentials>& credentials() const { return credentials_; }
  const std::shared_ptr<KnownCluster>& cluster() const { return cluster_; }

  // The next three methods may block, and are called before Start.
  // Binds the client to a cluster without asking a master, and loads the identity for it.
  absl::Status ExpectCluster(const std::string& cluster_uuid);
  // Adds the masters that are saved with the identity if the configured ones are gone.
  void FindReplacedMasters();
  // Loads a saved identity after a master has refused the client for having none, which happens if
  // the configured address is new to this host. Returns true if the caller should connect again.
  absl::StatusOr<bool> LoadAfterRefusal(const absl::Status& refusal);

  // Allows the identity to change from now on. Until Stop, `renewed` runs on a worker thread after
  // each change, and should reconnect.
  void Start(std::function<void()> renewed);
  // Waits for a join in progress, for a few seconds at most.
  void Stop();

  // Fills in the identity fields of a KeepAlive. Also triggers a periodic check of the identity
  // file, which an operator or another process with the same identity may have replaced.
  void Describe(v1::KeepAliveRequest& request);
  // Triggers only that check. Joining again may be what ends an outage.
  void PollFile();
  // Handles the security state in a master's response. `is_proven` means that the connection has
  // authenticated its peer as a master.
  void OnAnswer(const v1::SecurityState& state, const std::string& invitation, bool is_proven);
  // Saves the list of masters, received from an authenticated master, with the identity. Later
  // processes look up the identity by these addresses.
  void OnMasters(const std::vector<std::string>& masters);
  // Called when a master denies this client access.
  void OnRefused(const absl::Status& why);
  // Called when a master has accepted a request of a session.
  void OnAccepted() { refusal_ = v1::Error::DETAIL_UNSPECIFIED; }
  // Returns what a host has to do while NeedsNewJoin applies to it, and otherwise an empty string.
  std::string_view JoinAdvice() const;
  bool was_retired() const { return was_retired_; }  // at any time since this client's start
  // Adds to the error's message which identity was used, because that may be the cause.
  absl::Status WithIdentity(const absl::Status& failure) const;

 private:
  ClientIdentity(const std::string& masters, std::string identity, const SavedIdentities& saved,
                 JoinBy join);

  void ScheduleCheck(const std::string& invitation);
  void UseKey(const std::shared_ptr<const Identity>& renewed);
  void StartCheck() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Check(const std::string& invitation);
  // Reloads the identity, or joins with `invitation`. Returns true if the identity has changed.
  absl::StatusOr<bool> Renew(const std::string& invitation);
  absl::StatusOr<std::optional<StoredIdentity>> FindStored() const;
  absl::Status Install(StoredIdentity stored);
  absl::StatusOr<StoredIdentity> JoinAndSave(const std::string& invitation) const;
  absl::StatusOr<std::string> Save(const StoredIdentity& stored) const;
  Executor& Worker() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void SaveMasters() ABSL_LOCKS_EXCLUDED(mutex_);

  const std::string masters_, identity_;
  const SavedIdentities saved_;
  const JoinBy join_;
  const SystemClock clock_;
  const std::shared_ptr<Credentials> credentials_ = std::make_shared<Credentials>();
  const std::shared_ptr<KnownCluster> cluster_ = std::make_shared<KnownCluster>();
  KeyRenewal renewal_;
  std::atomic<v1::Error::Detail> refusal_ = v1::Error::DETAIL_UNSPECIFIED;
  std::atomic<bool> was_retired_ = false;

  absl::Mutex mutex_;
  // Called after the identity has changed; null before Start and after Stop.
  std::function<void()> renewed_ ABSL_GUARDED_BY(mutex_);
  std::unique_ptr<Executor> worker_ ABSL_GUARDED_BY(mutex_);  // thread created on first use
  std::optional<StoredIdentity> stored_ ABSL_GUARDED_BY(mutex_);
  bool has_new_masters_ ABSL_GUARDED_BY(mutex_) = false;    // the master list is not saved yet
  std::optional<std::string> due_ ABSL_GUARDED_BY(mutex_);  // the invitation for the next check
  bool checking_ ABSL_GUARDED_BY(mutex_) = false;
  std::optional<Duration> checked_at_ ABSL_GUARDED_BY(mutex_);
  std::string failure_ ABSL_GUARDED_BY(mutex_);  // error of the last check, already logged
};

}  // namespace appendfs
