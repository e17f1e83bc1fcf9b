#pragma once

#include <optional>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/security/identity_file.h"
#include "common/security/join_token.h"
#include "common/status.h"
#include "common/util/adaptive_timeout.h"

namespace appendfs {

// The role and cluster that a join token (invitation) must be for. Both are checked before the
// secret is sent, so a mismatch does not use up the token.
struct JoinRequirements {
  v1::Role role = v1::ROLE_UNSPECIFIED;  // the required role; ROLE_UNSPECIFIED accepts any
  std::string cluster_uuid;              // the required cluster; empty accepts any
};

// Joins a cluster on behalf of a caller that retries. All attempts up to the first success use the
// same key. If a reply is lost, the master recognizes the key and repeats the reply, even though
// the token is used up. Thread-safe.
class ClusterJoiner {
 public:
  // Like the free function Join. Also returns INVALID if the token is for another role, and
  // WRONG_CLUSTER if it is for another cluster. After a call in which a master was too slow to
  // respond, the next one may take twice as long, up to kMaxAdaptiveTimeout.
  absl::StatusOr<StoredIdentity> Join(const JoinToken& token, const std::string& name,
                                      const JoinRequirements& required, Duration timeout);

 private:
  absl::StatusOr<NewKey> PendingKey();

  absl::Mutex mutex_;
  std::optional<AdaptiveTimeout> timeout_ ABSL_GUARDED_BY(mutex_);  // set by the first call
  std::optional<NewKey> key_ ABSL_GUARDED_BY(mutex_);
};

// Returns the uuid of the cluster that issued a join token, taken from the certificate of the first
// master that responds. Does not send the secret. Returns the same errors as Join.
absl::StatusOr<std::string> FindInvitingCluster(const JoinToken& token, Duration timeout);

// Asks the leader whether a join token is valid, without using it up. Returns the same errors as
// Join, and OK if the leader is too old to check it.
absl::Status CheckJoinToken(const JoinToken& token, Duration timeout);

// Like CheckJoinToken, and returns what a join under `name` would change for the host that has the
// identity `held`. The token with which that identity has joined need not be valid any more.
absl::StatusOr<v1::JoinAnswer::Change> PreviewJoin(const JoinToken& token, const std::string& name,
                                                   uint64_t held, Duration timeout);

// Joins a cluster with a join token: generates a key and has the leader sign a certificate for it.
// `name` is the requested name of the identity. The secret is sent only to a master with a
// certificate from the CA that the token names. Blocks for at most `timeout`. Returns ACCESS_DENIED
// if the token is used up or has expired, and UNREACHABLE or TIMED_OUT, with the masters'
// addresses, if no master responds.
absl::StatusOr<StoredIdentity> Join(const JoinToken& token, const std::string& name,
                                    Duration timeout);

}  // namespace appendfs
