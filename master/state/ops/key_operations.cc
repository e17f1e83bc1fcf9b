// The operations that rotate the key of an identity, and that register external identities.

#include <algorithm>
#include <string>

#include "common/str_cat.h"
#include "master/state/identity_table.h"
#include "master/state/ops/operation.h"

namespace appendfs {

absl::Status ApplyRenewKey(const v1::RenewKeyOp& request, Operation& operation) {
  KeyValueTransaction& tables = operation.tables;
  APPENDFS_ASSIGN_OR_RETURN(const v1::AuthorityRecord authority, GetAuthority(tables));
  APPENDFS_ASSIGN_OR_RETURN(IdentityRecords identities, ReadIdentities(tables, {request.number()}));
  APPENDFS_ASSIGN_OR_RETURN(v1::IdentityRecord * identity,
                            FindValidIdentity(identities, request.number()));
  const bool is_known =
      !request.public_key().empty() && request.public_key() == identity->public_key();
  if (!is_known) {
    if (request.shown() < identity->key_floor())
      return MakeError(v1::ACCESS_DENIED,
                       StrCat(identity->name(), " requested a new key with a retired one"));
    identity->set_former_key(request.shown_mark());
    identity->set_public_key(request.public_key());
    identity->set_key(identity->key() + 1);
    identity->set_key_since_ns(operation.now_ns());
    identity->set_signed_by(authority.number());
    PutIdentity(tables, request.number(), *identity);
  }
  *operation.result.mutable_identity() = *identity;
  operation.result.set_identity_number(request.number());
  // Masters sign their own certificates when they see a new version of the security state.
  return identity->role() == v1::ROLE_MASTER ? RaiseStateNumber(tables) : absl::OkStatus();
}

absl::Status ApplyNoteKeys(const v1::NoteKeysOp& request, Operation& operation) {
  KeyValueTransaction& tables = operation.tables;
  bool state_changed = false;
  for (const v1::NoteKeysOp::Note& note : request.notes()) {
    APPENDFS_ASSIGN_OR_RETURN(auto found, FindIdentity(tables, note.number()));
    if (!found || found->ended()) continue;
    v1::IdentityRecord& identity = *found;
    const uint64_t floor = std::min(note.key_floor(), identity.key());
    state_changed |= floor > identity.key_floor();
    identity.set_key_floor(std::max(identity.key_floor(), floor));
    identity.set_knows(std::max(identity.knows(), note.knows()));
    PutIdentity(tables, note.number(), identity);
  }
  return state_changed ? RaiseStateNumber(tables) : absl::OkStatus();
}

absl::Status ApplyNoteOutsider(const v1::NoteOutsiderOp& request, Operation& operation) {
  KeyValueTransaction& tables = operation.tables;
  APPENDFS_RETURN_IF_ERROR(GetAuthority(tables).status());
  APPENDFS_ASSIGN_OR_RETURN(const IdentityRecords identities,
                            ReadIdentities(tables, {request.number()}));
  if (!identities.contains(request.number()))
    PutIdentity(tables, request.number(), request.identity());
  return absl::OkStatus();
}

}  // namespace appendfs
