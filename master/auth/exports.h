#pragma once

#include <string>

#include "absl/functional/any_invocable.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/ids.h"
#include "common/status.h"
#include "master/auth/identity_context.h"
#include "master/auth/identity_log.h"

namespace appendfs {

// Manages the directories exported to guests (restricted clients): prepares a directory before a
// guest is invited, and changes a guest's rights. Runs on the executor of `Identities`.
class Exports {
 public:
  struct Ready {
    InodeId directory;
    std::string warning;  // a warning for the operator; empty if there is none
  };
  using Then = absl::AnyInvocable<void(absl::StatusOr<Ready>) &&>;
  using Done = absl::AnyInvocable<void(absl::StatusOr<v1::ChangeExportResponse>) &&>;

  Exports(const IdentityContext& context, IdentityLog& log, Executor& work)
      : context_(context), log_(log), work_(work), prepared_at_(context.clock.Monotonic()) {}

  // Returns INVALID if the request's path or rights are not valid for a guest.
  static absl::Status Check(const v1::InviteRequest& request);
  // Creates and exports the guest's directory. `then` runs once the directory's policy covers its
  // whole subtree. Errors: NOT_SUPPORTED if the cluster is open; NOT_READY if the subtree is
  // still being counted.
  void Prepare(const v1::InviteRequest& request, Then then);
  // Like the end of Prepare, for the directory of a host that has just joined with a per-host
  // invitation. Also gives it the default quota. For any other export, runs `then` at once.
  void Publish(const v1::Export& guest_export, Then then);
  void Change(const v1::ChangeExportRequest& request, const Requester& requester, Done done);
  // Releases exported directories that have no guest, because the invitation failed or a failover
  // interrupted it. Waits some minutes first, so that an operator's retry after NOT_READY does not
  // have to count the subtree again. The first call gives the default quota to the hosts that lack
  // one, because an earlier release admitted them or a failover interrupted their join.
  void Tick();

 private:
  // Proposes the default quota if `policy` is that of a host's directory without a quota.
  void EnsureHostQuota(const v1::QuotaRecord& policy);
  // Returns the ancestors of `directory`. Any of them may have a new entry if the directory was
  // just created.
  absl::StatusOr<std::vector<InodeId>> Ancestors(InodeId directory) const;
  // Invalidates the ancestors of a directory that may be new, and waits until it is counted.
  void Announce(const v1::InviteRequest& request, InodeId directory, Then then);
  void AwaitCounted(Duration until, const v1::InviteRequest& request, InodeId directory, Then then);

  const IdentityContext& context_;
  IdentityLog& log_;
  Executor& work_;
  Duration prepared_at_;         // time of the last call to `Prepare`
  bool may_have_unused_ = true;  // some exported directories may have no guest
  bool has_checked_quotas_ = false;
};

}  // namespace appendfs
