// The operations that export directories to guests and change the rights of guests.

#include <optional>
#include <string>

#include "absl/strings/str_split.h"
#include "common/permissions.h"
#include "common/str_cat.h"
#include "master/state/directory_policy.h"
#include "master/state/export_table.h"
#include "master/state/grant_key_table.h"
#include "master/state/identity_table.h"
#include "master/state/names.h"
#include "master/state/ops/operation.h"
#include "master/state/paths.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr uint32_t kMode = 0755;  // the usual mode of a directory from mkdir(1)

absl::StatusOr<InodeId> MakeDirectory(InodeId parent, std::string_view name,
                                      const v1::Export::Owner& owner, Operation& operation) {
  v1::MakeNodeRequest request;
  request.set_parent(parent.value());
  request.set_name(std::string(name));
  request.set_type(v1::DIRECTORY);
  request.set_mode(kMode);
  request.set_uid(owner.uid());
  request.set_gid(owner.gid());
  request.set_exclusive(true);
  APPENDFS_RETURN_IF_ERROR(ApplyMakeNode(request, operation));
  return InodeId(operation.result.make_node().entry().attributes().inode());
}

// Returns the directory at the request's path, and creates missing components like `mkdir -p`.
absl::StatusOr<InodeId> EnsureDirectory(const v1::ExportDirectoryOp& request,
                                        Operation& operation) {
  InodeId at = kRootInode;
  std::string path;
  const std::vector<std::string> names = absl::StrSplit(request.path(), '/', absl::SkipEmpty());
  for (size_t i = 0; i < names.size(); ++i) {
    path += StrCat("/", names[i]);
    APPENDFS_RETURN_IF_ERROR(CheckName(names[i]));
    APPENDFS_ASSIGN_OR_RETURN(const std::optional<v1::DentryRecord> there,
                              FindDentry(operation.tables, at, names[i]));
    if (there && there->type() != v1::DIRECTORY)
      return MakeError(v1::NOT_DIRECTORY,
                       StrCat("'", path, "' is not a directory, so it cannot be given to a guest"));
    if (there) {
      at = InodeId(there->inode());
      continue;
    }
    // Only the last component belongs to the guest's owner; its ancestors belong to root.
    const bool is_last = i + 1 == names.size();
    APPENDFS_ASSIGN_OR_RETURN(
        at,
        MakeDirectory(at, names[i], is_last ? request.owner() : v1::Export::Owner(), operation));
  }
  return at;
}

}  // namespace

absl::Status ApplyExportDirectory(const v1::ExportDirectoryOp& request, Operation& operation) {
  KeyValueTransaction& tables = operation.tables;
  APPENDFS_ASSIGN_OR_RETURN(const InodeId directory, EnsureDirectory(request, operation));
  operation.result.set_id(directory.value());
  if (directory != kRootInode)  // the root contains everything, so it needs no policy
    APPENDFS_RETURN_IF_ERROR(
        ChangePolicy(tables, directory, [](v1::QuotaRecord& rules) { rules.set_exported(true); }));
  APPENDFS_ASSIGN_OR_RETURN(const v1::GrantKeys keys, ReadGrantKeys(tables));
  if (!keys.keys().empty()) return absl::OkStatus();
  return AddGrantKey(tables, operation.now_ns(), PreviousGrantKey::kRevoke);
}

absl::StatusOr<InodeId> ExportHostDirectory(const v1::Export& invited, const std::string& name,
                                            Operation& operation) {
  KeyValueTransaction& tables = operation.tables;
  APPENDFS_ASSIGN_OR_RETURN(const std::string parent,
                            PathOfDirectory(tables, InodeId(invited.directory())));
  v1::ExportDirectoryOp request;
  request.set_path(StrCat(parent, "/", name));
  *request.mutable_owner() = invited.owner();
  APPENDFS_ASSIGN_OR_RETURN(const InodeId directory, EnsureDirectory(request, operation));
  APPENDFS_ASSIGN_OR_RETURN(const v1::InodeRecord record, GetDirectory(tables, directory));
  const absl::Status unused = CheckNoGuests(tables, record);
  if (HasReason(unused, v1::NOT_PERMITTED))
    return MakeError(v1::ENTRY_EXISTS,
                     StrCat("the directory for ", name,
                            " belongs to another guest: revoke that, or join with --name"));
  APPENDFS_RETURN_IF_ERROR(unused);
  const struct {
    uint32_t mode, uid, gid;
  } existing{record.attributes().mode(), record.attributes().uid(), record.attributes().gid()};
  const UserCredentials owner{invited.owner().uid(), invited.owner().gid()};
  if (invited.rights() >= v1::RIGHTS_APPEND && !MayAccess(owner, existing, kMayWrite | kMaySearch))
    return MakeError(
        v1::NOT_PERMITTED,
        StrCat(request.path(),
               " exists, and the token's owner cannot create files there: run 'chown -R ",
               invited.owner().uid(), ":", invited.owner().gid(), "' on it"));
  APPENDFS_RETURN_IF_ERROR(ChangePolicy(tables, directory, [](v1::QuotaRecord& rules) {
    rules.set_exported(true);
    rules.set_host_directory(true);
    rules.clear_host_has_left();
  }));
  return directory;
}

absl::Status ApplyChangeExport(const v1::ChangeExportOp& request, Operation& operation) {
  KeyValueTransaction& tables = operation.tables;
  APPENDFS_ASSIGN_OR_RETURN(IdentityRecords identities, ReadIdentities(tables));
  APPENDFS_ASSIGN_OR_RETURN(v1::IdentityRecord * identity,
                            FindValidIdentity(identities, request.number()));
  if (identity->role() != v1::ROLE_GUEST)
    return MakeError(v1::INVALID,
                     StrCat(identity->name(), " is not a guest: the role ",
                            RoleName(identity->role()), " has no directory or rights"));
  const v1::Export before = identity->export_();
  v1::Export& after = *identity->mutable_export_() = request.export_();
  after.set_directory(before.directory());
  if (request.keep_rights()) after.set_rights(before.rights());
  if (request.keep_owner() && before.has_owner()) *after.mutable_owner() = before.owner();
  if (before.has_read_as()) *after.mutable_read_as() = before.read_as();
  APPENDFS_RETURN_IF_ERROR(CheckReadAs(after));
  PutIdentity(tables, request.number(), *identity);
  *operation.result.mutable_identity() = *identity;
  operation.result.set_identity_number(request.number());
  // Existing grants stay valid as long as their key does, so reducing rights must revoke the key.
  if (after.rights() < before.rights())
    return AddGrantKey(tables, operation.now_ns(), PreviousGrantKey::kRevoke);
  return RaiseStateNumber(tables);
}

absl::Status ApplyChangeGrantKey(const v1::ChangeGrantKeyOp&, Operation& operation) {
  return AddGrantKey(operation.tables, operation.now_ns(), PreviousGrantKey::kKeep);
}

absl::Status ApplyReleaseExports(Operation& operation) { return ReleaseExports(operation.tables); }

}  // namespace appendfs
