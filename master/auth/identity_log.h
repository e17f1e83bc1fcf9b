#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "absl/base/thread_annotations.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "common/executor.h"
#include "common/status.h"
#include "master/auth/guests.h"
#include "master/auth/identity_context.h"
#include "master/auth/server_bindings.h"

namespace appendfs {

// Wraps the metadata log for the authentication code, and caches the security state. Callbacks run
// on one executor, after the cache has been refreshed. Thread-safe, except for `Refresh`.
class IdentityLog {
 public:
  using Done = absl::AnyInvocable<void(absl::StatusOr<v1::MetaResult>) &&>;

  // `work` runs the callbacks. Both arguments must outlive this object.
  IdentityLog(const IdentityContext& context, Executor& work) : context_(context), work_(work) {}

  // Proposes `op`. If the state machine refuses it, `done` gets the refusal as an error status.
  void Propose(v1::MetaOp op, Done done);
  std::unique_ptr<KeyValueReader> Snapshot() const { return context_.log.Snapshot(); }
  // Adds an identity issued by an external CA to the metadata.
  void AddExternalIdentity(const Subject& subject);
  // Emits a cluster event and writes its text to the process log.
  void EmitEvent(std::string_view kind, std::string text) const;

  // Returns the cached security state. Its number is 0 if the cluster has no CA.
  v1::SecurityState State() const;
  // Returns the part of the security state that peers of this role need. Clients never verify other
  // clients, so they do not get the key numbers of clients. Only masters learn which masters have
  // no identity yet.
  v1::SecurityState StateFor(v1::Role role) const;
  // While the cluster is being closed, returns the join token for plaintext peers of this role.
  // Otherwise returns an empty string.
  std::string InvitationFor(v1::Role role) const;
  // Return the caches of server bindings and guests, which are refreshed together with the security
  // state.
  ServerBindings& servers() { return servers_; }
  Guests& guests() { return guests_; }
  // Reloads the caches if the security state has changed. Must run on `work`.
  void Refresh();

 private:
  const IdentityContext& context_;
  Executor& work_;
  ServerBindings servers_;
  Guests guests_;
  mutable absl::Mutex mutex_;
  v1::SecurityState state_ ABSL_GUARDED_BY(mutex_);
  v1::SecurityState server_state_ ABSL_GUARDED_BY(mutex_), client_state_ ABSL_GUARDED_BY(mutex_);
  // The hash and the key of the CA. The key is empty unless the cluster is being closed.
  std::string inviting_hash_ ABSL_GUARDED_BY(mutex_), inviting_key_ ABSL_GUARDED_BY(mutex_);
};

// Returns the secret of the join token for peers that are connected in plaintext. It is derived
// from the CA key, so that every leader computes the same secret.
std::string SecretForConnected(v1::Role role, std::string_view authority_key);

}  // namespace appendfs
