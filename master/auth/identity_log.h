#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "common/executor.h"
#include "common/ids.h"
#include "common/security/subject.h"
#include "common/status.h"
#include "master/auth/guests.h"
#include "master/auth/identity_context.h"
#include "master/auth/identity_index.h"
#include "master/state/identity_table.h"

namespace appendfs {

// In-memory mapping between identities and chunkserver ids, checked on every heartbeat.
// Thread-safe.
class ServerBindings {
 public:
  // Replaces the mapping with the current contents of the metadata.
  void Set(const IdentityRecords& identities);

  // Returns ACCESS_DENIED if `caller` may not act as `server`: its identity is bound to another
  // server, or the server is bound to another identity. An unbound identity may act as an unbound
  // server.
  absl::Status Check(const Subject& caller, ServerId server) const;

  // Reserves the caller's identity for a new chunkserver that has no id yet. `start` is the start
  // id of its process, which distinguishes it from others that present the same identity. Returns
  // ACCESS_DENIED if one of those has the identity. On success, call EndNew once the outcome is in
  // the metadata.
  absl::Status BeginNew(const Subject& caller, uint64_t start);
  void EndNew(const Subject& caller);

 private:
  struct UnboundServer {
    uint64_t start = 0;
    int calls = 0;  // registrations in flight
  };
  mutable absl::Mutex mutex_;
  // Keyed by identity number.
  absl::flat_hash_map<uint64_t, ServerId> servers_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_map<ServerId, uint64_t> identities_ ABSL_GUARDED_BY(mutex_);
  // Keyed by identity. An entry stays after the server was added, because the server retries if the
  // response is lost.
  absl::flat_hash_map<uint64_t, UnboundServer> unbound_ ABSL_GUARDED_BY(mutex_);
};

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
  // Return single fields, because the whole state has an entry for each identity with a rotated
  // key.
  uint64_t state_number() const;
  bool refuses_open() const;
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
  IdentityIndex& index() { return index_; }
  const IdentityIndex& index() const { return index_; }
  // Indexes new identities, and reloads the caches if the security state has changed. Must run on
  // `work`.
  void Refresh();

 private:
  const IdentityContext& context_;
  Executor& work_;
  ServerBindings servers_;
  Guests guests_;
  IdentityIndex index_;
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
