#pragma once

#include "common/ids.h"
#include "common/status.h"
#include "master/auth/guests.h"
#include "master/calls/leader_context.h"
#include "master/calls/peer_registry.h"
#include "proto/locks.pb.h"
#include "proto/master_calls.pb.h"

namespace appendfs {

// Authorizes every client request. A caller cannot use a session that belongs to another identity.
// For guests, it also filters the request (guest_request_filter.h) and the response,
// so that the code behind it needs no knowledge of guests. Authorizing a
// request on the caller's own session reads no metadata unless the caller is a guest. Thread-safe;
// `context` must outlive it.
class CallAuthorizer {
 public:
  explicit CallAuthorizer(const LeaderContext& context) : context_(context) {}

  // What FilterResponse needs to know about an authorized request.
  struct Authorization {
    uint64_t guest = 0;  // the guest's identity; 0 if the caller is not a guest
    ClientId client;
    InodeId inode;  // the first inode in the request
    // The request would replace an existing name or attribute, but the guest may not do that.
    bool replace_forbidden = false;
    bool reads_quota = false;  // the request reads kQuotaAttribute
    int64_t guest_owner = -1;  // the user id of the guest's owner; -1 if there is none
  };
  // Checks the request, and restricts it if the caller is a guest. Returns SESSION_EXPIRED if the
  // session does not exist or belongs to another identity, and the errors of
  // GuestRequestFilter::Limit.
  absl::StatusOr<Authorization> Authorize(const Caller& caller, v1::MasterCall& call) const;
  void FilterResponse(const Authorization& authorization, v1::MasterAnswer& answer) const;

  // Authorize file lock requests: `CheckClient` checks that the caller may use the session, and
  // `CheckLock` that a guest may use the lock. `is_taken` is false if the lock is only tested or
  // released.
  absl::Status CheckClient(const Caller& caller, ClientId client) const;
  absl::Status CheckLock(const Caller& caller, const v1::FileLockSpec& lock, bool is_taken) const;
  // Returns NOT_SUPPORTED for a file in a host's directory, whose locks that host's mount keeps.
  // The host itself may ask, because its mount may be of release 0.6.0.
  absl::Status CheckMasterKeepsLocks(const Caller& caller, InodeId log) const;

 private:
  absl::StatusOr<Authorization> Limit(const Caller& caller, v1::MasterCall& call) const;
  absl::StatusOr<Guest> FindGuest(uint64_t identity) const;
  // Returns true if `owner` was revoked and `identity` has joined with the same role and name.
  bool IsSuccessor(uint64_t identity, uint64_t owner) const;

  const LeaderContext& context_;
};

}  // namespace appendfs
