#include "master/auth/host_state.h"

#include "common/security/subject.h"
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

}  // namespace

HostStates::HostStates(const ConnectedPeers& peers) {
  for (const ConnectedPeer& peer : peers.List()) connected_.insert(peer.identity);
  for (const uint64_t identity : peers.ListSilent()) silent_.insert(identity);
}

v1::HostState HostStates::Of(uint64_t number, v1::Role role, bool is_revoked) const {
  if (!IsMountRole(role)) return v1::HOST_STATE_UNSPECIFIED;
  // Neither a revocation nor a new mount brings back the lines of a silent spool.
  if (silent_.contains(number)) return v1::HOST_SILENT;
  if (is_revoked) return v1::HOST_RETIRED;
  return connected_.contains(number) ? v1::HOST_RUNNING : v1::HOST_STOPPED;
}

absl::StatusOr<v1::JoinAnswer::Change> CompareJoin(const KeyValueReader& tables,
                                                   const v1::IdentityRecord& held,
                                                   const v1::InvitationRecord& invitation,
                                                   const std::string& name) {
  const v1::Export now = AccessOf(held), then = AccessOf(invitation);
  const bool keeps_name = RequestedName(held) == name;
  bool keeps_root = now.directory() == then.directory();
  if (invitation.per_host()) {
    APPENDFS_ASSIGN_OR_RETURN(const InodeId parent,
                              ParentOfHostDirectory(tables, InodeId(now.directory())));
    keeps_root = parent == InodeId(then.directory());
  }
  const bool keeps_owner = now.has_owner() == then.has_owner() &&
                           now.owner().uid() == then.owner().uid() &&
                           now.owner().gid() == then.owner().gid();
  if (!IsMountRole(invitation.role()) || !keeps_root || !keeps_owner ||
      then.rights() < now.rights())
    return v1::JoinAnswer::LOSS;
  if (keeps_name && then.rights() == now.rights() && held.role() == invitation.role())
    return v1::JoinAnswer::NOTHING;
  // A second identity gets another name, and so another directory.
  return invitation.per_host() ? v1::JoinAnswer::LOSS : v1::JoinAnswer::NO_LOSS;
}

}  // namespace appendfs
