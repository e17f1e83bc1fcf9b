#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "master/auth/identity_binder.h"
#include "master/auth/identity_context.h"
#include "master/auth/identity_log.h"

namespace appendfs {

// The cluster setting for how often each identity's key is rotated, in milliseconds.
inline constexpr char kKeyPeriodSetting[] = "key-period";
inline constexpr uint64_t kDefaultKeyPeriodMs = uint64_t{30} * 24 * 3600 * 1000;

// Rotates the key of every peer in a closed cluster, periodically and during a CA rotation. The old
// key becomes invalid a short grace period after the new one is first presented. By then, processes
// that share the identity have reloaded it from their file. Owned by `Identities`.
class KeyRotator {
 public:
  // All arguments must outlive this object.
  KeyRotator(const IdentityContext& context, IdentityLog& log, const IdentityBinder& binder)
      : context_(context), log_(log), binder_(binder), leader_since_(context.clock.Monotonic()) {}

  // The identity and key with which a caller's connection was authenticated.
  struct CallerKey {
    uint64_t number = 0;  // identity number
    uint64_t key = 0, key_mark = 0;
  };
  // Returns the instruction for the caller: that its key is due for rotation, or the certificate
  // for its new key. `next_key` is the new public key that the caller sent, or empty. Thread-safe;
  // reads the metadata.
  v1::KeyAnswer Answer(const CallerKey& caller, const std::string& next_key);
  // Records the key and the security state version of a caller that has no session, and is
  // therefore not among the connected peers.
  void RecordSessionless(const CallerKey& caller, uint64_t state_number);

  // Starts the master key rotations that are due, and logs the peers' rotation progress. Call about
  // once a second, on the executor of `Identities`.
  void Tick();
  // Returns warnings about retired keys that were presented and about external certificates that
  // expire soon. Thread-safe.
  std::vector<std::string> Warnings() const;
  // Records why a peer does not use its renewed identity files; "" if it does. Thread-safe.
  void RecordReloadError(const Subject& peer, const std::string& error);

 private:
  struct Warning {
    std::string text;
    Duration since;
  };
  Duration Period(const KeyValueReader& tables) const;
  bool IsDue(const KeyValueReader& tables, const CallerKey& caller,
             const v1::IdentityRecord& identity, const v1::AuthorityRecord& authority) const;
  bool HasMissedCertificate(const CallerKey& caller, const v1::IdentityRecord& identity) const;
  void ReportRetiredKeys();
  void RotateMasterKeys(const KeyValueReader& tables, const IdentityRecords& identities,
                        const std::vector<ConnectedPeer>& peers,
                        const v1::AuthorityRecord& authority);
  void RecordProgress(const KeyValueReader& tables, const IdentityRecords& identities,
                      std::vector<ConnectedPeer> peers, const v1::AuthorityRecord& authority);

  const IdentityContext& context_;
  IdentityLog& log_;
  const IdentityBinder& binder_;
  const Duration leader_since_;

  // This struct and the next two members are only used on the executor of `Identities`.
  struct PresentedKey {
    uint64_t key = 0;
    Duration since{};
  };
  // By identity: a newly presented key, which retires the older keys after the grace period.
  std::map<uint64_t, PresentedKey> presented_;
  // By identity: since when a master has been reachable while a new CA is being introduced.
  std::map<uint64_t, Duration> introduced_since_;

  mutable absl::Mutex mutex_;
  // The callers without a session that have called since the last tick.
  std::vector<ConnectedPeer> sessionless_ ABSL_GUARDED_BY(mutex_);
  std::vector<Warning> retired_key_warnings_ ABSL_GUARDED_BY(mutex_);
  std::map<uint64_t, Warning> reload_errors_ ABSL_GUARDED_BY(mutex_);  // by identity
  std::map<uint64_t, Subject> external_identities_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
