#pragma once

#include "absl/functional/any_invocable.h"
#include "common/executor.h"
#include "common/status.h"
#include "master/auth/identity_context.h"
#include "master/auth/identity_log.h"

namespace appendfs {

// Creates the cluster's certificate authority (CA) when it is first needed, together with
// identities for all masters. Runs on the executor of `Identities`.
class CaBootstrap {
 public:
  using Then = absl::AnyInvocable<void(absl::Status) &&>;

  CaBootstrap(const IdentityContext& context, IdentityLog& log, Executor& work)
      : context_(context), log_(log), work_(work) {}

  // Creates the CA if there is none, and runs `then` once this master has its identity. Fails with
  // NOT_READY if it has to create the CA while a master is down.
  void EnsureCa(const Requester& requester, Then then);
  // Creates the CA of a new cluster, which requires authentication from then on.
  void BeginClosed(Then then);

 private:
  absl::StatusOr<v1::MetaOp> MakeAuthority() const;
  void AwaitLocalIdentity(Duration until, Then then);

  const IdentityContext& context_;
  IdentityLog& log_;
  Executor& work_;
};

}  // namespace appendfs
