#include "master/state/export_table.h"

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "common/str_cat.h"
#include "master/state/directory_policy.h"
#include "master/state/identity_table.h"
#include "master/state/paths.h"
#include "master/state/quotas.h"

namespace appendfs {
namespace {

// Returns the root directories of all guests, including those that are only invited so far.
absl::StatusOr<std::set<InodeId>> RootsOfGuests(const KeyValueReader& tables) {
  std::set<InodeId> roots;
  APPENDFS_ASSIGN_OR_RETURN(const IdentityRecords identities, ReadIdentities(tables));
  for (const auto& [number, identity] : identities)
    if (!identity.ended()) roots.emplace(identity.export_().directory());
  APPENDFS_ASSIGN_OR_RETURN(const InvitationRecords invitations, ReadInvitations(tables));
  for (const auto& [number, invitation] : invitations)
    roots.emplace(invitation.export_().directory());
  return roots;
}

absl::Status Release(KeyValueTransaction& tables, InodeId directory) {
  const absl::Status free =
      ChangePolicy(tables, directory, [](v1::QuotaRecord& rules) { rules.set_exported(false); });
  return HasReason(free, v1::NO_ENTRY) ? absl::OkStatus() : free;  // the directory was removed
}

}  // namespace

absl::Status CheckExported(const KeyValueReader& tables, const v1::Export& guest_export) {
  if (InodeId(guest_export.directory()) == kRootInode) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<v1::QuotaRecord> rules,
                            PoliciesFor(tables, InodeId(guest_export.directory())));
  if (std::ranges::any_of(rules, [&](const v1::QuotaRecord& rule) {
        return rule.directory() == guest_export.directory() && rule.exported();
      }))
    return absl::OkStatus();
  return MakeError(v1::NOT_READY,
                   "the last guest of this directory was revoked concurrently: invite again");
}

absl::Status ReleaseExport(KeyValueTransaction& tables, const v1::Export& guest_export) {
  const InodeId directory(guest_export.directory());
  if (!directory || directory == kRootInode) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const std::set<InodeId> roots, RootsOfGuests(tables));
  return roots.contains(directory) ? absl::OkStatus() : Release(tables, directory);
}

absl::Status ReleaseExports(KeyValueTransaction& tables) {
  std::vector<InodeId> exported;
  APPENDFS_RETURN_IF_ERROR(ForEachPolicy(tables, [&](uint64_t, const v1::QuotaRecord& rules) {
    if (rules.exported()) exported.emplace_back(rules.directory());
  }));
  if (exported.empty()) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const std::set<InodeId> roots, RootsOfGuests(tables));
  for (const InodeId directory : exported)
    if (!roots.contains(directory)) APPENDFS_RETURN_IF_ERROR(Release(tables, directory));
  return absl::OkStatus();
}

// Scans the identities only if the directory is marked as exported.
absl::Status CheckNoGuests(const KeyValueReader& tables, const v1::InodeRecord& directory) {
  if (directory.own_quota() == 0) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<Quota> rules,
                            QuotasFrom(tables, directory.own_quota()));
  if (!rules.front().record.exported()) return absl::OkStatus();
  const InodeId inode(directory.attributes().inode());
  APPENDFS_ASSIGN_OR_RETURN(const std::set<InodeId> roots, RootsOfGuests(tables));
  if (!roots.contains(inode)) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const std::string path, PathOfDirectory(tables, inode));
  return WithPath(
      path,
      MakeError(
          v1::NOT_PERMITTED,
          StrCat("'", path,
                 "' is the root directory of a guest: first revoke its guests with 'appendfs admin "
                 "identities rm' and their join tokens with 'appendfs admin invites rm'")));
}

}  // namespace appendfs
