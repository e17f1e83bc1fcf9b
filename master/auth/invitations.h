#pragma once

#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/status.h"
#include "master/auth/identity_context.h"
#include "master/auth/identity_log.h"

namespace appendfs {

// Manages invitations (join tokens). Their remaining lifetime is counted down in the metadata while
// there is a leader, so a change of the wall clock, a failover or an outage of the masters never
// expires one. Only the hash of the secret is stored, so a token can be shown only once.
// Thread-safe.
class Invitations {
 public:
  template <class Response>
  using Done = absl::AnyInvocable<void(absl::StatusOr<Response>) &&>;

  Invitations(const IdentityContext& context, IdentityLog& log)
      : context_(context), log_(log), aged_at_(context.clock.Monotonic()) {}

  // Returns INVALID if the request does not describe a valid invitation.
  static absl::Status Check(const v1::InviteRequest& request);
  // Creates an invitation. The CA must exist, and the request must have passed `Check`.
  void Add(const v1::InviteRequest& request, const Requester& requester,
           Done<v1::InviteResponse> done);
  absl::StatusOr<v1::ListInvitationsResponse> List() const;
  // Returns a line for each token of a group of hosts that is in the last tenth of its lifetime,
  // and has no successor.
  std::vector<std::string> Warnings() const;
  void Remove(const v1::RemoveInvitationRequest& request, const Requester& requester,
              Done<v1::RemoveInvitationResponse> done);

  // Deducts the elapsed time from all invitations. Call before an invitation is used or created,
  // and otherwise about once a minute: a failover extends them by at most that interval.
  void Age();
  Duration SinceAged() const;

 private:
  const IdentityContext& context_;
  IdentityLog& log_;
  mutable absl::Mutex mutex_;
  Duration aged_at_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
