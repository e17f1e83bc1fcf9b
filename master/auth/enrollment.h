#pragma once

#include <cstdint>
#include <string>

#include "absl/functional/any_invocable.h"
#include "common/status.h"
#include "master/auth/identity_context.h"
#include "master/auth/identity_log.h"
#include "master/auth/invitations.h"

namespace appendfs {

// Enrolls a peer that presents a valid join token: creates its identity and signs its certificate.
// Runs on the executor of `Identities`.
class Enrollment {
 public:
  using Done = absl::AnyInvocable<void(absl::StatusOr<v1::JoinAnswer>) &&>;

  Enrollment(const IdentityContext& context, IdentityLog& log, Invitations& invitations)
      : context_(context), log_(log), invitations_(invitations) {}

  void Join(const v1::JoinCall& call, const std::string& address, Done done);

 private:
  absl::Status CheckCall(const v1::JoinCall& call) const;
  // Checks that a join token is valid, without using it.
  absl::Status CheckUnexpired(const std::string& secret) const;
  // Returns the name that the join token prescribes, which may be empty.
  absl::StatusOr<std::string> CheckSecret(const v1::JoinOp& join);
  absl::StatusOr<v1::JoinAnswer> Sign(uint64_t number, const v1::IdentityRecord& identity) const;

  const IdentityContext& context_;
  IdentityLog& log_;
  Invitations& invitations_;
};

}  // namespace appendfs
