#pragma once

#include <set>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "common/status.h"
#include "master/auth/identity_binder.h"
#include "master/auth/identity_context.h"
#include "master/auth/identity_log.h"

namespace appendfs {

// Rotates the certificate authority (CA) of a closed cluster in three steps:
// 1. INTRODUCED: all peers learn to trust the new CA.
// 2. SIGNS: the new CA signs, and all peers get new certificates.
// 3. IN_USE: the old CA is no longer trusted.
// If the old CA's key has leaked, it is distrusted from the start. The current step is stored in
// the metadata, so a new leader resumes the rotation. Runs on the executor of `Identities`.
class CaRotation {
 public:
  using Answer = v1::GetAuthorityResponse;
  using Done = absl::AnyInvocable<void(absl::StatusOr<Answer>) &&>;

  // All arguments must outlive this object.
  CaRotation(const IdentityContext& context, IdentityLog& log, const IdentityBinder& binder)
      : context_(context), log_(log), binder_(binder) {}

  // Starts a rotation or, with `although` during one, revokes the offline identities that it waits
  // for. With `leaked`, fails with NOT_READY if a master is down.
  void Replace(const v1::ReplaceAuthorityRequest& request, const Requester& requester, Done done);
  // Returns the current step and the identities that it waits for. May be called from any thread.
  absl::StatusOr<Answer> Describe() const;
  // Advances the rotation if the current step is complete. Call about once a second.
  void Tick();
  // Returns a line for each change of CAs that waits for an unreachable master, and one that names
  // the hosts which a rotation has revoked within the last day, and which have not joined again.
  // Such a host still boots, and logs into its spool. Thread-safe.
  std::vector<std::string> Warnings() const;
  void DismissWarnings();  // thread-safe

 private:
  std::vector<std::string> LockedOutWarnings() const;
  void RevokeOffline(const Requester& requester, Done done);
  void OnLockedOut(const v1::IdentityInfo& identity);
  void RevokeFormerMasters();
  bool IsStillBlocked(const v1::AuthorityRecord& authority) const;
  void Begin(bool is_leaked, const Requester& requester, Done done);
  // `unfinished` lists the identities that the end of the rotation revokes.
  void AdvanceTo(Answer::Step step, Answer unfinished);
  void TrustExternalCa(const v1::AuthorityRecord& authority);

  const IdentityContext& context_;
  IdentityLog& log_;
  const IdentityBinder& binder_;
  bool step_in_flight_ = false;  // the operation that starts the next step is being logged
  Duration leaked_since_{};      // when this leader first saw that the CA key leaked; else zero
  uint64_t blocker_ = 0;         // an identity that the rotation was last found to wait for

  mutable absl::Mutex mutex_;
  std::set<std::string> locked_out_ ABSL_GUARDED_BY(mutex_);  // the names of those hosts
  Duration locked_out_at_ ABSL_GUARDED_BY(mutex_){};
};

}  // namespace appendfs
