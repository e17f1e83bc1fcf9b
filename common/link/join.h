#pragma once

#include <optional>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/security/identity_file.h"
#include "common/security/join_line.h"
#include "common/status.h"

namespace appendfs {

// What a program needs an invitation to be for. Both are checked before the secret is sent, so a
// mismatch does not use the invitation up.
struct JoinRequirements {
  v1::Role role = v1::ROLE_UNSPECIFIED;  // unspecified: any
  std::string cluster_uuid;              // empty: any
};

// Joins a cluster, for a program that retries. All attempts up to the first success use one key: if
// the reply to an attempt is lost, the master recognizes the key and repeats the reply, although
// the invitation is used up. Thread-safe.
class ClusterJoiner {
 public:
  // As the function Join below. Further errors: INVALID, for another role; WRONG_CLUSTER.
  absl::StatusOr<KeptIdentity> Join(const JoinLine& line, const std::string& name,
                                    const JoinRequirements& required, Duration patience);

 private:
  absl::StatusOr<NewKey> PendingKey();

  absl::Mutex mutex_;
  std::optional<NewKey> key_ ABSL_GUARDED_BY(mutex_);
};

// The uuid of the cluster that issued an invitation, from the certificate of the first of its
// masters that answers. Does not send the secret. Errors: as Join.
absl::StatusOr<std::string> FindInvitingCluster(const JoinLine& line, Duration patience);

// Joins the cluster of an invitation: makes a key, and has the master that leads sign for it.
// `name` is what the identity should be called. The secret goes to nobody but a master that the
// invitation's authority has signed for. Blocks for `patience` at most. Errors: ACCESS_DENIED, for
// an invitation that is used up or over; UNREACHABLE, TIMED_OUT, naming the masters.
absl::StatusOr<KeptIdentity> Join(const JoinLine& line, const std::string& name, Duration patience);

}  // namespace appendfs
