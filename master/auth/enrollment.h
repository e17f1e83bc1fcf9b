#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "common/status.h"
#include "master/auth/exports.h"
#include "master/auth/identity_context.h"
#include "master/auth/identity_log.h"
#include "master/auth/invitations.h"

namespace appendfs {

// Enrolls a peer that presents a valid join token: creates its identity and signs its certificate.
// Runs on the executor of `Identities`.
class Enrollment {
 public:
  using Done = absl::AnyInvocable<void(absl::StatusOr<v1::JoinAnswer>) &&>;

  Enrollment(const IdentityContext& context, IdentityLog& log, Invitations& invitations,
             Exports& exports)
      : context_(context), log_(log), invitations_(invitations), exports_(exports) {}

  void Join(const v1::JoinCall& call, const std::string& address, Done done);
  // Returns a line if the last join within the past hour was refused. Thread-safe.
  std::vector<std::string> Warnings() const;

 private:
  absl::Status CheckCall(const v1::JoinCall& call) const;
  // Checks that a join token is valid, and compares it with the caller's identity. Changes nothing.
  absl::StatusOr<v1::JoinAnswer::Change> Preview(const v1::JoinCall& call) const;
  void OnRefused(const std::string& caller, const absl::Status& why);
  void OnJoined(const v1::MetaResult& joined, const std::string& address, Done done);
  // Returns the join token's record, which is empty for a retry that has used the token up.
  absl::StatusOr<v1::InvitationRecord> CheckSecret(const v1::JoinOp& join);
  // Completes `join` with a name that the token may give, and reserves that in the index.
  absl::Status ReserveName(const v1::InvitationRecord& token, v1::JoinOp& join);
  absl::StatusOr<v1::JoinAnswer> Sign(uint64_t number, const v1::IdentityRecord& identity) const;

  const IdentityContext& context_;
  IdentityLog& log_;
  Invitations& invitations_;
  Exports& exports_;

  mutable absl::Mutex mutex_;
  std::string refusal_ ABSL_GUARDED_BY(mutex_);  // empty after a successful join
  Duration refused_at_ ABSL_GUARDED_BY(mutex_){};
};

}  // namespace appendfs
