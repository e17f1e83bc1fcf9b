#include "master/auth/enrollment.h"

#include <glog/logging.h>

#include <memory>
#include <optional>
#include <utility>

#include "common/protocol.h"
#include "common/security/certificate_authority.h"
#include "common/security/secrets.h"
#include "common/security/subject.h"
#include "common/str_cat.h"
#include "master/auth/identity_lists.h"
#include "master/auth/signing.h"
#include "master/state/identity_table.h"

namespace appendfs {

void Enrollment::Join(const v1::JoinCall& call, const std::string& address, Done done) {
  const bool only_checks = call.public_key().empty() && call.name().empty();
  const absl::Status valid = only_checks ? CheckUnexpired(call.secret()) : CheckCall(call);
  if (only_checks && valid.ok()) return std::move(done)(v1::JoinAnswer());
  auto answer = [this, address, received_ns = context_.clock.WallNanos(),
                 done = std::move(done)](absl::StatusOr<v1::MetaResult> joined) mutable {
    const std::string description =
        joined.ok() ? DescribeIdentity(joined->identity_number(), joined->identity()) : "";
    if (context_.audit) {
      AuditEntry entry{.address = address, .act = "join", .target = description};
      entry.result = joined.status();
      // A client can repeat its join without limit, so a repeat is audited under that client's
      // identity.
      if (joined.ok() && joined->identity().joined_ns() < received_ns)
        entry.identity =
            StrCat(RoleName(joined->identity().role()), " ", joined->identity().name());
      joined.ok() ? context_.audit->Done(std::move(entry))
                  : context_.audit->Refused(std::move(entry));
    }
    if (!joined.ok()) {
      LOG(WARNING) << "refused a join request from " << address << ": "
                   << joined.status().message();
      return std::move(done)(joined.status());
    }
    log_.guests().Add(joined->identity_number(), joined->identity());
    log_.EmitEvent("identity-joined", StrCat(description, " has joined from ", address,
                                             ", invited by ", joined->identity().invited_by()));
    std::move(done)(Sign(joined->identity_number(), joined->identity()));
  };
  if (!valid.ok()) return answer(valid);
  v1::MetaOp op;
  v1::JoinOp& join = *op.mutable_join();
  join.set_secret_hash(Sha256(call.secret()));
  join.set_public_key(call.public_key());
  const absl::StatusOr<std::string> invited_name = CheckSecret(join);
  if (!invited_name.ok()) return answer(invited_name.status());
  join.set_name(invited_name->empty() ? call.name() : *invited_name);
  invitations_.Age();
  log_.index().PrepareJoin(join);
  const std::string reserved = join.free_name();
  log_.Propose(std::move(op), [this, reserved, answer = std::move(answer)](
                                  absl::StatusOr<v1::MetaResult> joined) mutable {
    log_.index().ReleaseName(reserved);
    answer(std::move(joined));
  });
}

absl::Status Enrollment::CheckCall(const v1::JoinCall& call) const {
  APPENDFS_RETURN_IF_ERROR(CheckProtocol(call.version(), "the joining process"));
  APPENDFS_RETURN_IF_ERROR(CheckSubjectName(call.name()));
  if (call.secret().empty()) return MakeError(v1::INVALID, "the join token has no secret");
  // Sign a throwaway certificate first, so that an invalid public key does not consume a use of the
  // join token.
  v1::IdentityRecord trial;
  trial.set_role(v1::ROLE_VIEWER);
  trial.set_name(call.name());
  trial.set_public_key(call.public_key());
  return Sign(1, trial).status();
}

absl::Status Enrollment::CheckUnexpired(const std::string& secret) const {
  const auto passed_ms =
      static_cast<uint64_t>(invitations_.SinceAged() / std::chrono::milliseconds(1));
  APPENDFS_ASSIGN_OR_RETURN(const InvitationRecords invitations, ReadInvitations(*log_.Snapshot()));
  const std::string hash = Sha256(secret);
  for (const auto& [number, invitation] : invitations)
    if (invitation.secret_hash() == hash && invitation.left_ms() > passed_ms)
      return absl::OkStatus();
  return NoSuchInvitation();
}

// Checks the secret against a snapshot, so that guesses by unauthenticated peers cannot fill the
// metadata log.
absl::StatusOr<std::string> Enrollment::CheckSecret(const v1::JoinOp& join) {
  APPENDFS_ASSIGN_OR_RETURN(const InvitationRecords invitations, ReadInvitations(*log_.Snapshot()));
  log_.Refresh();  // the index must have the join that has just used up a token
  for (const auto& [number, invitation] : invitations)
    if (invitation.secret_hash() == join.secret_hash()) return invitation.name();
  // A peer that lost the response retries, possibly after it has used up the token.
  if (log_.index().FindSameKey(join) != 0) return std::string();
  return NoSuchInvitation();
}

absl::StatusOr<v1::JoinAnswer> Enrollment::Sign(uint64_t number,
                                                const v1::IdentityRecord& identity) const {
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::AuthorityRecord> record,
                            FindAuthority(*log_.Snapshot()));
  if (!record)
    return MakeError(v1::NOT_SUPPORTED,
                     "this cluster is open (no authentication): there is no need to join it");
  v1::JoinAnswer answer;
  APPENDFS_ASSIGN_OR_RETURN(*answer.mutable_certificate(),
                            SignFor(context_.cluster_uuid, number, identity, *record));
  answer.set_authority(record->certificate());
  answer.set_cluster_uuid(context_.cluster_uuid);
  for (std::string& address : context_.addresses()) answer.add_masters(std::move(address));
  *answer.mutable_state() = log_.StateFor(identity.role());
  return answer;
}

}  // namespace appendfs
