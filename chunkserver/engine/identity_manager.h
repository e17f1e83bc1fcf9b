#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "chunkserver/engine/identity_store.h"
#include "common/executor.h"
#include "common/security/credentials.h"
#include "common/security/grant.h"
#include "common/security/join_token.h"
#include "common/security/key_renewal.h"
#include "common/status.h"

namespace appendfs {

// Manages this server's identity in a closed (mutual TLS) cluster. It joins with an invitation,
// keeps the process's credentials and grant keys up to date, and persists them. After a restart the
// server can therefore find the masters, and it admits and rejects the same callers even before it
// has reached a master. Does nothing in a cluster that was never closed.
//
// Owned by the process. Call Load and then BindToCluster first. All other methods are for the
// heartbeat thread, which blocks only while it joins.
class IdentityManager {
 public:
  // Joins the cluster with an invitation. Blocks, with a timeout. Returns the same errors as Join
  // (common/link/join.h).
  using JoinFunction = std::function<absl::StatusOr<StoredIdentity>(const JoinToken&)>;
  IdentityManager(IdentityStore store, std::shared_ptr<Credentials> credentials,
                  GrantKeyring& grant_keys, JoinFunction join);
  ~IdentityManager();
  // Sets a callback that runs on a background thread after a running server has joined. Call before
  // Load.
  void OnJoined(std::function<void()> callback) { on_joined_ = std::move(callback); }

  // Sets a function that returns the invitation if the join file has changed. Rejoin calls it until
  // a master has accepted this server, because the file of a Kubernetes Secret is filled late.
  void WatchInvitation(std::function<std::optional<JoinToken>()> read) {
    read_invitation_ = std::move(read);
  }

  // Loads the stored identity. `invitation` is used if there is none, or if the masters reject it.
  // Returns the errors of IdentityStore::Read.
  absl::Status Load(std::optional<JoinToken> invitation);
  // Returns the addresses of the known masters, or else those in the invitation; empty if there are
  // none. Call before other threads start.
  std::string masters() const;
  // Call once the data directories are open. `cluster_uuid` is their cluster, or empty if they are
  // new. Repairs the copies of the identity in them. Fails with WRONG_CLUSTER if the identity
  // belongs to another cluster, and with ACCESS_DENIED if the cluster is closed and the server has
  // neither an identity nor an invitation.
  absl::Status BindToCluster(const std::string& cluster_uuid, bool is_closed);

  bool must_join() const { return invitation_.has_value() && credentials_->identity() == nullptr; }
  // Joins with the invitation given at startup. Blocks. A non-transient error is fatal.
  absl::Status JoinWithInvitation();
  // Joins again after the server's identity was rejected, because it was revoked or because the
  // masters were restored from a backup and have another CA. Returns false if there is no suitable
  // invitation or the attempt failed.
  bool Rejoin(const absl::Status& why);
  // Joins with an invitation that arrived in a master's response. Runs in the background, one
  // attempt at a time.
  void OnInvitation(const std::string& line);
  // Applies the security state from a master's response. The response came over TLS, or in
  // plaintext from a master that, according to the other masters, has no identity yet. Ignored
  // while this server has no identity.
  void OnState(const v1::SecurityState& state);
  // Returns the key to send with the next heartbeat to request a key rotation, or an empty string
  // if none is due.
  std::string next_key() const { return renewal_.next_key(); }
  void OnGrantKeys(const v1::GrantKeys& keys);
  // Records the comma-separated addresses of all masters. An empty string means no change.
  void OnMasters(const std::string& masters);
  // Return the numbers of the newest security state and the newest grant key that are persisted.
  uint64_t persisted_state_number() const { return persisted_state_number_.load(); }
  uint64_t persisted_grant_key() const { return persisted_grant_key_.load(); }
  bool is_closed() const { return credentials_->refuses_open(); }
  std::string reload_error() const { return credentials_->reload_error(); }

  // Returns the cluster of the data directories as passed to BindToCluster; empty if they are new.
  const std::string& cluster_uuid() const { return cluster_uuid_; }

 private:
  absl::Status Join(const JoinToken& invitation);
  void TakeInvitation(const std::string& line);  // joins the cluster on the background thread
  void OnKey(const v1::KeyAnswer& answer);
  // Persists a rotated key and switches to it. Runs on the background thread.
  void UseKey(const std::shared_ptr<const Identity>& renewed);
  // Rereads the operator's identity file periodically in the background, because it may have been
  // replaced.
  void PollIdentityFile();
  void SchedulePersist();
  void Persist();
  absl::Status Write(std::shared_ptr<const Identity> identity);
  Executor& Background();

  const IdentityStore store_;
  const std::shared_ptr<Credentials> credentials_;
  GrantKeyring& grant_keys_;
  const JoinFunction join_;
  std::function<void()> on_joined_;
  std::function<std::optional<JoinToken>()> read_invitation_;

  std::optional<JoinToken> invitation_;  // the startup invitation; unset if not needed or used
  // The cluster of the data directories. Set before other threads start.
  std::string cluster_uuid_;
  mutable absl::Mutex mutex_;
  // Comma-separated master addresses. They are stored with the identity, once the server has one.
  std::string masters_ ABSL_GUARDED_BY(mutex_);
  std::atomic<uint64_t> persisted_state_number_{0}, persisted_grant_key_{0};
  std::atomic<bool> is_joining_{false}, persist_scheduled_{false};
  KeyRenewal renewal_;
  std::unique_ptr<Executor> background_;  // executor for background work; created on first use
};

}  // namespace appendfs
