#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "common/security/identity.h"
#include "common/security/tls_context.h"
#include "common/status.h"
#include "proto/security.pb.h"

namespace appendfs {

// This process's identity, and the cluster's security state, which determines the peers that it
// refuses. Initially there is no identity and all connections are plaintext. An identity can be set
// while the process runs. Thread-safe; never blocks.
class Credentials {
 public:
  // Return the process's identity and its TLS context, or null if the process has no identity.
  std::shared_ptr<const Identity> identity() const;
  std::shared_ptr<const TlsContext> tls() const;
  // Sets the identity for new connections; existing ones are not affected. If its CA was not
  // trusted before, the state's version is reset, so that the next UpdateState is accepted. Until
  // then the same peers stay refused.
  absl::Status SetIdentity(std::shared_ptr<const Identity> identity);
  // Returns ACCESS_DENIED if the peers would refuse the external identity `renewed`, and nothing
  // would be gained by replacing the current one with it. SetIdentity checks this too.
  absl::Status CheckRenewal(const Identity& renewed) const;
  // Records, for `admin status`, why the identity's files are not in use. OK clears the record.
  void SetReloadError(const absl::Status& error);
  std::string reload_error() const;

  // Sets the external CA (PEM) that signed the identity which an operator supplied to this master.
  // Empty if there is none.
  void SetExternalCa(const std::string& authority);
  std::string external_ca() const;

  // Applies a security state that came from an authenticated master or from the identity file. An
  // older version is ignored. The same version is applied again, because it may add the server
  // addresses, which are not persisted.
  void UpdateState(const v1::SecurityState& state);
  // Records that the server at `address` now has an identity, although the latest state lists it as
  // plaintext.
  void RequireTls(const std::string& address);
  v1::SecurityState state() const;
  uint64_t state_number() const { return number_.load(); }

  // Returns true if unauthenticated peers are refused.
  bool refuses_open() const { return refuses_open_.load(); }
  // Returns true if connections to `address` must use plaintext. Always true for a process without
  // an identity.
  bool UsesPlaintext(const std::string& address) const;
  // Checks the peer of a new connection or call. Returns ACCESS_DENIED if it belongs to another
  // cluster, has been revoked, or presents a key that has been replaced.
  absl::Status Check(const Subject& other) const;
  // Like Check, for an established link, which stays open when the peer's key is rotated.
  absl::Status CheckEstablished(const Subject& other) const;
  // Returns the peers that were refused for presenting a replaced key since the last call.
  std::vector<Subject> TakeOldKeyPeers() const;
  // Returns the mounts of this cluster whose new connections were refused for another reason since
  // the last call.
  std::vector<Subject> TakeRefusedMounts() const;
  // Returns the peers with a certificate from an external CA that were accepted since the last
  // call.
  std::vector<Subject> TakeExternalPeers() const;

  // Registers a callback that runs after each change that may close connections or allow new ones.
  // It runs on the thread that made the change, and must not block.
  void OnChange(std::function<void()> callback);

 private:
  void SetState(const v1::SecurityState& state) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Status ApplyIdentity(std::shared_ptr<const Identity> identity)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  absl::Status CheckLocked(const Subject& other) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool IsFromCompromisedCa(const Subject& other) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void NotifyListeners();

  mutable absl::Mutex mutex_;
  std::shared_ptr<const Identity> identity_ ABSL_GUARDED_BY(mutex_);
  std::shared_ptr<const TlsContext> tls_ ABSL_GUARDED_BY(mutex_);
  std::string external_ca_ ABSL_GUARDED_BY(mutex_);
  std::string reload_error_ ABSL_GUARDED_BY(mutex_);
  // Caches, by certificate, whether a trusted CA has signed it.
  mutable absl::flat_hash_map<std::string, bool> is_signed_ ABSL_GUARDED_BY(mutex_);
  v1::SecurityState state_ ABSL_GUARDED_BY(mutex_);
  // From `state_`: the oldest accepted key number, by identity.
  absl::flat_hash_map<uint64_t, uint64_t> key_floors_ ABSL_GUARDED_BY(mutex_);
  mutable std::vector<Subject> old_key_peers_ ABSL_GUARDED_BY(mutex_);
  mutable std::vector<Subject> refused_mounts_ ABSL_GUARDED_BY(mutex_);
  mutable std::vector<Subject> external_peers_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::function<void()>> on_change_ ABSL_GUARDED_BY(mutex_);
  std::atomic<uint64_t> number_{0};
  std::atomic<bool> refuses_open_{false};
};

}  // namespace appendfs
