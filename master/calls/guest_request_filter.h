#pragma once

#include "common/clock.h"
#include "common/status.h"
#include "master/auth/guests.h"
#include "master/tables/kv.h"
#include "proto/locks.pb.h"
#include "proto/master_calls.pb.h"

namespace appendfs {

// Restricts one request of a guest to the guest's directory, its rights and its owner. The
// constructor's arguments must outlive the object.
class GuestRequestFilter {
 public:
  GuestRequestFilter(const Guest& guest, const KeyValueReader& tables, const Clock& clock)
      : guest_(guest), tables_(tables), clock_(clock) {}

  // Rewrites the request to what the guest may do, or returns the error to send: NO_ENTRY for an
  // inode outside its directory, READ_ONLY or NOT_PERMITTED for a missing right.
  absl::Status Limit(v1::MasterCall& call) const;
  absl::Status CheckLock(const v1::FileLockSpec& lock, bool is_taken) const;

 private:
  absl::Status CheckInode(InodeId inode) const;
  absl::Status CheckLog(InodeId log) const;
  absl::Status RequireRights(v1::Rights rights, const char* action) const;
  absl::Status CheckTimes(const v1::SetAttributesRequest& request) const;

  // The rule for one type of request. Each RPC has a specialization in the source file. There is no
  // default, so that a new RPC does not compile until its rule for guests is written.
  template <class Request>
  absl::Status LimitRequest(Request& request) const = delete;  // NOLINT(*-use-equals-delete)

  const Guest& guest_;
  const KeyValueReader& tables_;
  const Clock& clock_;
};

// Returns true if `inode` is the guest's directory or is below it. Returns false if the inode does
// not exist.
absl::StatusOr<bool> IsInGuestRoot(const Guest& guest, InodeId inode, const KeyValueReader& tables);

}  // namespace appendfs
