// The operations on the membership of a closed cluster: inviting, joining and revoking.

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "common/security/subject.h"
#include "common/util/address.h"
#include "master/state/export_table.h"
#include "master/state/format.h"
#include "master/state/grant_key_table.h"
#include "master/state/identity_table.h"
#include "master/state/ops/operation.h"
#include "master/state/root_only.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr size_t kMaxSuffix = 10;  // the longest suffix that MakeUnique appends

std::string InvitationKey(uint64_t number) { return StrCat(layout::kInvitationPrefix, number); }

// Returns `wanted` ("web7") if no valid identity has that name, and otherwise "web7-2" and so on.
std::string MakeUnique(const IdentityRecords& identities, const std::string& wanted) {
  absl::flat_hash_set<std::string_view> taken;
  for (const auto& [number, identity] : identities)
    if (!identity.ended()) taken.insert(identity.name());
  std::string name = wanted;
  for (int suffix = 2; taken.contains(name); ++suffix) name = NameWithSuffix(wanted, suffix);
  return name;
}

// Returns the identities that `request` may repeat, or that may have taken its `free_name`.
absl::StatusOr<IdentityRecords> ReadUnindexed(const KeyValueReader& tables,
                                              const v1::JoinOp& request) {
  if (request.indexed_below() == 0) return ReadIdentitiesWith(tables, {request.public_key()});
  APPENDFS_ASSIGN_OR_RETURN(std::vector<uint64_t> numbers,
                            IdentityNumbersFrom(tables, request.indexed_below()));
  numbers.push_back(request.same_key());
  return ReadIdentities(tables, numbers);
}

absl::StatusOr<std::string> ChooseIdentityName(const KeyValueReader& tables,
                                               const v1::JoinOp& request,
                                               const IdentityRecords& unindexed,
                                               const std::string& wanted) {
  const std::string& proposed = request.free_name();
  if (!proposed.empty() && MakeUnique(unindexed, proposed) == proposed) return proposed;
  APPENDFS_ASSIGN_OR_RETURN(const IdentityRecords similar,
                            ReadIdentitiesWith(tables, {std::string_view(wanted).substr(
                                                           0, kMaxIdentityName - kMaxSuffix)}));
  return MakeUnique(similar, wanted);
}

// Returns the identity name for a master: "m1" on the default port, and otherwise with the port, as
// in "127.0.0.1-9410".
std::string MasterName(std::string_view address) {
  const std::string default_port = StrCat(":", kMasterPort);
  if (address.ends_with(default_port)) address.remove_suffix(default_port.size());
  return ToSubjectName(address);
}

absl::StatusOr<uint64_t> AddIdentity(Operation& operation, const v1::IdentityRecord& record) {
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t number,
                            TakeNumbers(operation.tables, layout::kNextIdentityKey, 1));
  PutIdentity(operation.tables, number, record);
  return number;
}

// Checks that neither the identity nor the server is already bound.
absl::Status CheckUnbound(const IdentityRecords& identities, const v1::BindIdentityOp& request) {
  const v1::IdentityRecord& identity = identities.at(request.number());
  if (identity.server_id() != 0)
    return MakeError(v1::ACCESS_DENIED,
                     StrCat("identity ", request.number(), " (", identity.name(),
                            ") belongs to server ", identity.server_id(), ", not to server ",
                            request.server_id(), ": each chunkserver needs its own identity"));
  for (const auto& [number, other] : identities)
    if (!other.ended() && other.server_id() == request.server_id())
      return MakeError(v1::ACCESS_DENIED,
                       StrCat("server ", request.server_id(), " has another identity, ", number,
                              " (", other.name(), "): if that one is lost, revoke it first with ",
                              "'appendfs admin identities rm ", number, "'"));
  return absl::OkStatus();
}

// Revokes all other identities for the same master address. A master has only one, so any from
// before it was reinstalled, or reserved for it but never used, become invalid.
void RevokeOtherIdentitiesOf(const v1::BindIdentityOp& request, IdentityRecords& identities,
                             KeyValueTransaction& tables) {
  for (auto& [number, other] : identities) {
    if (number == request.number() || other.ended() || other.master() != request.master()) continue;
    other.set_ended(true);
    PutIdentity(tables, number, other);
  }
}

void SetResult(uint64_t number, const v1::IdentityRecord& record, v1::MetaResult& result) {
  *result.mutable_identity() = record;
  result.set_identity_number(number);
}

}  // namespace

absl::Status ApplyFoundAuthority(const v1::FoundAuthorityOp& request, Operation& operation) {
  KeyValueTransaction& tables = operation.tables;
  APPENDFS_ASSIGN_OR_RETURN(std::optional<v1::AuthorityRecord> authority, FindAuthority(tables));
  if (!authority) {
    if (request.key().empty()) return GetAuthority(tables).status();
    authority.emplace();
    authority->set_key(request.key());
    authority->set_certificate(request.certificate());
    authority->set_refuses_open(request.refuse());
    tables.Delete(Table::kMeta, layout::kMustCloseKey);
    // The version follows the wall clock, so that it exceeds any version that peers saw before a
    // backup was restored.
    authority->set_state_number(operation.now_ns() / 1'000'000'000);
    PutRecord(tables, Table::kMeta, layout::kAuthorityKey, *authority);
    APPENDFS_RETURN_IF_ERROR(ReleaseExports(tables));
    APPENDFS_ASSIGN_OR_RETURN(const auto next, tables.Get(Table::kMeta, layout::kNextIdentityKey));
    if (!next) PutNumber(tables, layout::kNextIdentityKey, 1);
  }
  APPENDFS_ASSIGN_OR_RETURN(IdentityRecords identities, ReadIdentities(tables));
  bool is_new = false;
  for (const std::string& address : request.masters()) {
    if (std::ranges::any_of(identities, [&](const auto& identity) {
          return !identity.second.ended() && identity.second.role() == v1::ROLE_MASTER &&
                 identity.second.master() == address;
        }))
      continue;
    v1::IdentityRecord master;
    master.set_role(v1::ROLE_MASTER);
    master.set_name(MakeUnique(identities, MasterName(address)));
    master.set_joined_ns(operation.now_ns());
    master.set_master(address);
    master.set_signed_by(authority->number());
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t number, AddIdentity(operation, master));
    identities[number] = std::move(master);
    is_new = true;
  }
  return is_new ? RaiseStateNumber(tables) : absl::OkStatus();
}

absl::Status ApplyAddInvitation(const v1::AddInvitationOp& request, Operation& operation) {
  KeyValueTransaction& tables = operation.tables;
  const v1::InvitationRecord& invitation = request.invitation();
  APPENDFS_RETURN_IF_ERROR(GetAuthority(tables).status());
  APPENDFS_ASSIGN_OR_RETURN(IdentityRecords identities,
                            ReadIdentities(tables, {invitation.inviter()}));
  if (invitation.inviter() != 0)
    APPENDFS_RETURN_IF_ERROR(FindValidIdentity(identities, invitation.inviter()).status());
  if (invitation.has_export_())
    APPENDFS_RETURN_IF_ERROR(CheckExported(tables, invitation.export_()));
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t number,
                            TakeNumbers(tables, layout::kNextIdentityKey, 1));
  PutRecord(tables, Table::kMeta, InvitationKey(number), invitation);
  operation.result.set_id(number);
  return absl::OkStatus();
}

absl::Status ApplyRemoveInvitation(const v1::RemoveInvitationOp& request, Operation& operation) {
  const std::string key = InvitationKey(request.number());
  APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::InvitationRecord> invitation,
                            GetRecord<v1::InvitationRecord>(operation.tables, Table::kMeta, key));
  if (!invitation || invitation->for_connected())
    return MakeError(v1::NO_ENTRY, StrCat("there is no valid invitation ", request.number(),
                                          ": it is already used, expired or revoked"));
  operation.tables.Delete(Table::kMeta, key);
  return ReleaseExport(operation.tables, invitation->export_());
}

absl::Status ApplyAgeInvitations(const v1::AgeInvitationsOp& request, Operation& operation) {
  APPENDFS_ASSIGN_OR_RETURN(InvitationRecords invitations, ReadInvitations(operation.tables));
  for (auto& [number, invitation] : invitations) {
    if (invitation.left_ms() == 0) continue;
    if (invitation.left_ms() <= request.passed_ms()) {
      operation.tables.Delete(Table::kMeta, InvitationKey(number));
      APPENDFS_RETURN_IF_ERROR(ReleaseExport(operation.tables, invitation.export_()));
      continue;
    }
    invitation.set_left_ms(invitation.left_ms() - request.passed_ms());
    PutRecord(operation.tables, Table::kMeta, InvitationKey(number), invitation);
  }
  return absl::OkStatus();
}

absl::Status ApplyJoin(const v1::JoinOp& request, Operation& operation) {
  KeyValueTransaction& tables = operation.tables;
  APPENDFS_ASSIGN_OR_RETURN(InvitationRecords invitations, ReadInvitations(tables));
  const auto found = std::ranges::find_if(invitations, [&](const auto& invitation) {
    return Redeems(request.secret_hash(), invitation.second);
  });
  const bool is_named = found != invitations.end() && !found->second.name().empty();
  const std::string wanted = is_named ? found->second.name() : request.name();
  APPENDFS_ASSIGN_OR_RETURN(IdentityRecords identities, ReadUnindexed(tables, request));
  for (const auto& [number, identity] : identities) {
    if (identity.public_key() != request.public_key() ||
        identity.secret_hash() != request.secret_hash())
      continue;
    APPENDFS_RETURN_IF_ERROR(FindValidIdentity(identities, number).status());
    SetResult(number, identity, operation.result);
    return absl::OkStatus();
  }

  if (found == invitations.end()) return NoSuchInvitation();
  auto& [invitation_number, invitation] = *found;
  APPENDFS_RETURN_IF_ERROR(CheckInviter(tables, invitation.role(), invitation.inviter()));
  if (!invitation.for_connected()) {
    invitation.set_uses_left(invitation.uses_left() - 1);
    if (invitation.uses_left() == 0)
      tables.Delete(Table::kMeta, InvitationKey(invitation_number));
    else
      PutRecord(tables, Table::kMeta, InvitationKey(invitation_number), invitation);
  }

  v1::IdentityRecord identity;
  identity.set_role(invitation.role());
  APPENDFS_ASSIGN_OR_RETURN(*identity.mutable_name(),
                            ChooseIdentityName(tables, request, identities, wanted));
  identity.set_requested_name(wanted);
  identity.set_joined_ns(operation.now_ns());
  identity.set_invited_by(invitation.made_by());
  identity.set_inviter(invitation.inviter());
  if (invitation.has_export_()) *identity.mutable_export_() = invitation.export_();
  if (invitation.per_host()) {
    // Names are unique among the valid identities, so two live hosts never share a directory.
    APPENDFS_ASSIGN_OR_RETURN(
        const InodeId directory,
        ExportHostDirectory(invitation.export_(), identity.name(), operation));
    identity.mutable_export_()->set_directory(directory.value());
    identity.set_retire_after_ms(invitation.retire_after_ms());
    if (invitation.uses_left() == 0)
      APPENDFS_RETURN_IF_ERROR(ReleaseExport(tables, invitation.export_()));
  }
  identity.set_public_key(request.public_key());
  identity.set_secret_hash(request.secret_hash());
  APPENDFS_ASSIGN_OR_RETURN(const v1::AuthorityRecord authority, GetAuthority(tables));
  identity.set_signed_by(authority.number());
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t number, AddIdentity(operation, identity));
  SetResult(number, identity, operation.result);
  return absl::OkStatus();
}

absl::Status ApplyBindIdentity(const v1::BindIdentityOp& request, Operation& operation) {
  KeyValueTransaction& tables = operation.tables;
  APPENDFS_ASSIGN_OR_RETURN(IdentityRecords own, ReadIdentities(tables, {request.number()}));
  APPENDFS_ASSIGN_OR_RETURN(v1::IdentityRecord * identity,
                            FindValidIdentity(own, request.number()));
  SetResult(request.number(), *identity, operation.result);
  if (request.server_id() != 0) {
    if (identity->server_id() == request.server_id()) return absl::OkStatus();
    APPENDFS_ASSIGN_OR_RETURN(const IdentityRecords identities, ReadIdentities(tables));
    APPENDFS_RETURN_IF_ERROR(CheckUnbound(identities, request));
    identity->set_server_id(request.server_id());
  } else {
    if (identity->seen() && identity->master() == request.master()) return absl::OkStatus();
    identity->set_master(request.master());
    identity->set_seen(true);
    APPENDFS_ASSIGN_OR_RETURN(IdentityRecords identities, ReadIdentities(tables));
    RevokeOtherIdentitiesOf(request, identities, tables);
  }
  PutIdentity(tables, request.number(), *identity);
  return RaiseStateNumber(tables);
}

absl::Status ApplyEndIdentity(const v1::EndIdentityOp& request, Operation& operation) {
  KeyValueTransaction& tables = operation.tables;
  APPENDFS_ASSIGN_OR_RETURN(IdentityRecords identities, ReadIdentities(tables, {request.number()}));
  const auto found = identities.find(request.number());
  if (found == identities.end())
    return MakeError(v1::NO_ENTRY, StrCat("there is no identity ", request.number()));
  v1::IdentityRecord& identity = found->second;
  SetResult(request.number(), identity, operation.result);
  if (identity.ended()) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const v1::MasterList masters, GetMasters(tables));
  for (const v1::MasterMember& master : masters.masters())
    if (identity.role() == v1::ROLE_MASTER && identity.master() == master.address())
      return MakeError(v1::INVALID, StrCat(identity.name(), " is one of the masters: remove ",
                                           master.address(), " from them first"));
  identity.set_ended(true);
  PutIdentity(tables, request.number(), identity);
  APPENDFS_ASSIGN_OR_RETURN(const InvitationRecords invitations, ReadInvitations(tables));
  for (const auto& [number, invitation] : invitations) {
    if (invitation.inviter() != request.number()) continue;
    tables.Delete(Table::kMeta, InvitationKey(number));
    APPENDFS_RETURN_IF_ERROR(ReleaseExport(tables, invitation.export_()));
  }
  SetResult(request.number(), identity, operation.result);
  APPENDFS_RETURN_IF_ERROR(ReleaseExport(tables, identity.export_()));
  if (request.has_keep_revoked())
    APPENDFS_RETURN_IF_ERROR(
        ForgetRevokedIdentities(tables, request.keep_revoked(), request.number()));
  // Revoking a guest must also invalidate its grants.
  if (identity.role() == v1::ROLE_GUEST)
    return AddGrantKey(tables, operation.now_ns(), PreviousGrantKey::kRevoke);
  return RaiseStateNumber(tables);
}

absl::Status ApplyRefuseOpen(const v1::RefuseOpenOp& request, Operation& operation) {
  KeyValueTransaction& tables = operation.tables;
  APPENDFS_ASSIGN_OR_RETURN(v1::AuthorityRecord authority, GetAuthority(tables));
  // The first step of one `admin close` may be logged after the last step of another.
  if (authority.refuses_open() && !request.refuse()) return absl::OkStatus();
  if (authority.refuses_open() == request.refuse() && authority.inviting() == request.inviting())
    return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const InvitationRecords invitations, ReadInvitations(tables));
  for (const auto& [number, invitation] : invitations)
    if (invitation.for_connected()) tables.Delete(Table::kMeta, InvitationKey(number));
  for (const v1::InvitationRecord& invitation : request.invitations()) {
    APPENDFS_ASSIGN_OR_RETURN(const uint64_t number,
                              TakeNumbers(tables, layout::kNextIdentityKey, 1));
    PutRecord(tables, Table::kMeta, InvitationKey(number), invitation);
  }
  authority.set_refuses_open(request.refuse());
  authority.set_inviting(request.inviting());
  authority.set_state_number(authority.state_number() + 1);
  PutRecord(tables, Table::kMeta, layout::kAuthorityKey, authority);
  return absl::OkStatus();
}

}  // namespace appendfs
