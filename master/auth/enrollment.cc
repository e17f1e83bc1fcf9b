#include "master/auth/enrollment.h"

#include <glog/logging.h>

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "common/protocol.h"
#include "common/security/certificate_authority.h"
#include "common/security/secrets.h"
#include "common/security/subject.h"
#include "common/str_cat.h"
#include "master/auth/identity_lists.h"
#include "master/auth/signing.h"
#include "master/state/host_directories.h"
#include "master/state/identity_table.h"

namespace appendfs {
namespace {

// Returns the export that has the effect of the role.
template <class Record>
v1::Export AccessOf(const Record& record) {
  if (record.role() == v1::ROLE_GUEST) return record.export_();
  v1::Export everything;
  everything.set_directory(kRootInode.value());
  everything.set_rights(v1::RIGHTS_WRITE);
  return everything;
}

// A host that joins again after a revocation asks for its numbered name.
bool HasJoinedAs(const v1::IdentityRecord& held, const std::string& name) {
  int number = 0;
  const std::string& requested = RequestedName(held);
  return requested == name ||
         (absl::SimpleAtoi(requested.substr(requested.rfind('-') + 1), &number) &&
          requested == NameWithSuffix(name, number));
}

// Returns what a join with `invitation` under `name` would change for the host that is `held`.
absl::StatusOr<v1::JoinAnswer::Change> CompareJoin(const KeyValueReader& tables,
                                                   const v1::IdentityRecord& held,
                                                   const v1::InvitationRecord& invitation,
                                                   const std::string& name) {
  const v1::Export now = AccessOf(held), then = AccessOf(invitation);
  const bool keeps_name = HasJoinedAs(held, name);
  bool keeps_root = now.directory() == then.directory();
  if (invitation.per_host()) {
    APPENDFS_ASSIGN_OR_RETURN(const InodeId parent,
                              ParentOfHostDirectory(tables, InodeId(now.directory())));
    keeps_root = parent == InodeId(then.directory());
  }
  const bool keeps_owner =
      now.has_owner() == then.has_owner() && now.owner().uid() == then.owner().uid() &&
      now.owner().gid() == then.owner().gid() && now.has_read_as() == then.has_read_as() &&
      now.read_as().uid() == then.read_as().uid() && now.read_as().gid() == then.read_as().gid();
  if (!IsMountRole(invitation.role()) || !keeps_root || !keeps_owner ||
      then.rights() < now.rights())
    return v1::JoinAnswer::LOSS;
  if (keeps_name && then.rights() == now.rights() && held.role() == invitation.role())
    return v1::JoinAnswer::NOTHING;
  // A second identity gets another name, and so another directory.
  return invitation.per_host() ? v1::JoinAnswer::LOSS : v1::JoinAnswer::NO_LOSS;
}

// A host that has lost its identity, as in a restore, must not move to a new directory unasked: the
// spooled lines of its open logs could not be delivered there.
absl::Status CheckKeepsDirectory(const KeyValueReader& tables, const v1::InvitationRecord& token,
                                 const std::string& name) {
  APPENDFS_ASSIGN_OR_RETURN(const bool is_withheld, IsNameWithheld(tables, token, name));
  if (!is_withheld) return absl::OkStatus();
  return MakeError(
      v1::ENTRY_EXISTS,
      StrCat("this token does not give the existing directory of ", name,
             " to any host: create one with the same options and '--name ", name,
             "' instead of --uses, or get a new directory with 'appendfs join --replace'"));
}

}  // namespace

void Enrollment::Join(const v1::JoinCall& call, const std::string& address, Done done) {
  const bool only_checks = call.public_key().empty() && call.name().empty();
  absl::Status valid;
  if (only_checks) {
    const absl::StatusOr<v1::JoinAnswer::Change> change = Preview(call);
    v1::JoinAnswer preview;
    if (change.ok()) preview.set_change(*change);
    if (change.ok()) return std::move(done)(std::move(preview));
    valid = change.status();
  } else {
    valid = CheckCall(call);
  }
  auto answer = [this, address, name = call.name().empty() ? call.held_name() : call.name(),
                 received_ns = context_.clock.WallNanos(),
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
    if (joined.ok()) return OnJoined(*joined, address, std::move(done));
    OnRefused(CheckSubjectName(name).ok() ? StrCat(name, " at ", address) : address,
              joined.status());
    std::move(done)(joined.status());
  };
  if (!valid.ok()) return answer(valid);
  v1::MetaOp op;
  v1::JoinOp& join = *op.mutable_join();
  join.set_secret_hash(Sha256(call.secret()));
  join.set_public_key(call.public_key());
  const absl::StatusOr<v1::InvitationRecord> token = CheckSecret(join);
  if (!token.ok()) return answer(token.status());
  join.set_name(token->name().empty() ? call.name() : token->name());
  invitations_.Age();
  if (const absl::Status named = ReserveName(*token, join); !named.ok()) return answer(named);
  const std::string reserved = join.free_name();
  log_.Propose(std::move(op), [this, reserved, answer = std::move(answer)](
                                  absl::StatusOr<v1::MetaResult> joined) mutable {
    log_.index().ReleaseName(reserved);
    answer(std::move(joined));
  });
}

absl::Status Enrollment::ReserveName(const v1::InvitationRecord& token, v1::JoinOp& join) {
  const std::unique_ptr<KeyValueReader> tables = log_.Snapshot();
  std::vector<std::string> skipped;  // they stay reserved, so that the index offers the next name
  absl::StatusOr<bool> is_withheld;
  do {
    log_.index().PrepareJoin(join);
    is_withheld = join.same_key() != 0 ? false : IsNameWithheld(*tables, token, join.free_name());
    if (is_withheld.value_or(true)) skipped.push_back(join.free_name());
  } while (is_withheld.value_or(false));
  for (const std::string& name : skipped) log_.index().ReleaseName(name);
  return is_withheld.status();
}

void Enrollment::OnJoined(const v1::MetaResult& joined, const std::string& address, Done done) {
  {
    absl::MutexLock lock(&mutex_);
    refusal_.clear();
  }
  log_.guests().Add(joined.identity_number(), joined.identity());
  log_.EmitEvent(
      "identity-joined",
      StrCat(DescribeIdentity(joined.identity_number(), joined.identity()), " has joined from ",
             address, ", invited by ", joined.identity().invited_by()));
  exports_.Publish(
      joined.identity().export_(),
      [this, joined, done = std::move(done)](const absl::StatusOr<Exports::Ready>& ready) mutable {
        if (!ready.ok()) return std::move(done)(ready.status());
        std::move(done)(Sign(joined.identity_number(), joined.identity()));
      });
}

// A new host that is refused never starts its services, and has no other way to report that.
void Enrollment::OnRefused(const std::string& caller, const absl::Status& why) {
  const std::string text = StrCat("refused a join request from ", caller, ": ", why.message());
  LOG(WARNING) << text;
  if (IsTransient(why)) return;
  context_.events.Emit({"join-refused", ClusterEvent::Level::kWarning, text});
  absl::MutexLock lock(&mutex_);
  refusal_ = text;
  refused_at_ = context_.clock.Monotonic();
}

std::vector<std::string> Enrollment::Warnings() const {
  absl::MutexLock lock(&mutex_);
  if (refusal_.empty() || context_.clock.Monotonic() - refused_at_ > std::chrono::hours(1))
    return {};
  return {
      StrCat("the leader ", refusal_, "; this warning ends with the next join, or after an hour")};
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

absl::StatusOr<v1::JoinAnswer::Change> Enrollment::Preview(const v1::JoinCall& call) const {
  const std::unique_ptr<KeyValueReader> tables = log_.Snapshot();
  const std::string hash = Sha256(call.secret());
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::IdentityRecord> held,
                            FindIdentity(*tables, call.held_identity()));
  const std::string earlier_name = held ? held->name() : call.held_name();
  if (held && held->ended()) held.reset();
  const bool is_own_token = held && held->secret_hash() == hash;
  if (is_own_token && HasJoinedAs(*held, call.held_name())) return v1::JoinAnswer::NOTHING;
  const auto passed_ms =
      static_cast<uint64_t>(invitations_.SinceAged() / std::chrono::milliseconds(1));
  APPENDFS_ASSIGN_OR_RETURN(const InvitationRecords invitations, ReadInvitations(*tables));
  for (const auto& [number, invitation] : invitations) {
    if (!Redeems(hash, invitation) || invitation.left_ms() <= passed_ms) continue;
    if (held)
      return CompareJoin(*tables, *held, invitation,
                         invitation.name().empty() ? call.held_name() : invitation.name());
    if (call.held_identity() != 0 && invitation.name().empty())
      APPENDFS_RETURN_IF_ERROR(CheckKeepsDirectory(*tables, invitation, earlier_name));
    return v1::JoinAnswer::CHANGE_UNSPECIFIED;
  }
  if (is_own_token) return v1::JoinAnswer::NOTHING;  // it may have prescribed the name
  return NoSuchInvitation();
}

// Checks the secret against a snapshot, so that guesses by unauthenticated peers cannot fill the
// metadata log.
absl::StatusOr<v1::InvitationRecord> Enrollment::CheckSecret(const v1::JoinOp& join) {
  APPENDFS_ASSIGN_OR_RETURN(const InvitationRecords invitations, ReadInvitations(*log_.Snapshot()));
  log_.Refresh();  // the index must have the join that has just used up a token
  for (const auto& [number, invitation] : invitations)
    if (Redeems(join.secret_hash(), invitation)) return invitation;
  // A peer that lost the response retries, possibly after it has used up the token.
  if (log_.index().FindSameKey(join) != 0) return v1::InvitationRecord();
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
