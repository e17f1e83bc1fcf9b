#include "cli/support/access.h"

#include <unistd.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "cli/support/format.h"
#include "common/permissions.h"
#include "common/str_cat.h"
#include "common/util/address_list.h"

namespace appendfs::cli {
namespace {

bool IsRoot() { return geteuid() == 0; }

absl::Status Denied(std::string_view path) {
  return MakeError(v1::ACCESS_DENIED, StrCat(PrintableName(path), ": permission denied"));
}

absl::Status MayChange(const FileStatus& directory, std::string_view path) {
  if (MayAccess(ThisUser(), directory, kMayWrite | kMaySearch)) return absl::OkStatus();
  return Denied(path);
}

// Returns true if any master has a loopback address. One is enough, because all masters belong to
// the same cluster.
bool HasLoopback(const std::string& masters) {
  return std::ranges::any_of(SplitAddressList(masters), [](const std::string& master) {
    return IsLoopbackAddress(master) || master.starts_with("localhost");
  });
}

}  // namespace

UserCredentials ThisUser() {
  const int count = getgroups(0, nullptr);
  std::vector<gid_t> groups(static_cast<size_t>(std::max(count, 0)));
  const int got = getgroups(count, groups.data());
  groups.resize(static_cast<size_t>(std::max(got, 0)));
  return {geteuid(), getegid(), std::move(groups)};
}

absl::Status MayOpen(const FileStatus& status, Access wanted, std::string_view path) {
  if (MayAccess(ThisUser(), status, static_cast<uint32_t>(wanted))) return absl::OkStatus();
  return Denied(path);
}

absl::Status MayCreate(Client& client, const ParentEntry& entry) {
  if (IsRoot()) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus directory, client.Stat(entry.parent));
  return MayChange(directory, Join(entry.parent_path, entry.name));
}

absl::Status MayRemove(Client& client, const ParentEntry& entry) {
  if (IsRoot()) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus directory, client.Stat(entry.parent));
  APPENDFS_RETURN_IF_ERROR(MayChange(directory, Join(entry.parent_path, entry.name)));
  if ((directory.mode & kSticky) == 0) return absl::OkStatus();
  const absl::StatusOr<FileStatus> status = client.Lookup(entry.parent, entry.name);
  if (!status.ok()) return absl::OkStatus();
  return MayRemoveFrom(directory, status->uid, Join(entry.parent_path, entry.name));
}

absl::Status MayRemoveFrom(const FileStatus& directory, uint32_t owner, std::string_view path) {
  APPENDFS_RETURN_IF_ERROR(MayChange(directory, path));
  if (!IsProtectedBySticky(ThisUser(), directory, FileStatus{.uid = owner}))
    return absl::OkStatus();
  return MakeError(
      v1::NOT_PERMITTED,
      StrCat(PrintableName(path), ": belongs to another user, and its directory is sticky"));
}

absl::Status MayLookUp(Client& client, const ParentEntry& entry) {
  if (IsRoot()) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus directory, client.Stat(entry.parent));
  return MayOpen(directory, Access::kSearch, Join(entry.parent_path, entry.name));
}

absl::Status MayList(Client& client, InodeId directory, std::string_view path) {
  if (IsRoot()) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, client.Stat(directory));
  return MayOpen(status, Access::kRead, path);
}

absl::Status MayReparent(Client& client, const ParentEntry& entry) {
  if (IsRoot()) return absl::OkStatus();
  const std::string path = Join(entry.parent_path, entry.name);
  const absl::StatusOr<FileStatus> moved = client.Lookup(entry.parent, entry.name);
  if (!moved.ok()) return WithPath(path, moved.status());
  return moved->type == v1::DIRECTORY ? MayOpen(*moved, Access::kWrite, path) : absl::OkStatus();
}

Owner OwnerOfCopy(uint32_t uid, uint32_t gid) {
  if (IsRoot()) return {uid, gid};
  return {geteuid(), ThisUser().IsInGroup(gid) ? gid : getegid()};
}

absl::Status MayOperate(const Context& context) {
  if (IsRoot()) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const ClientOptions options, context.Options());
  if (!HasLoopback(options.master)) return absl::OkStatus();
  // In a closed cluster, the master authorizes the request by the role of the caller's identity.
  APPENDFS_ASSIGN_OR_RETURN(const CallOptions calls, context.Calls());
  if (calls.credentials && calls.credentials->identity()) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<Client> client, context.Connect());
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus root, client->Resolve("/"));
  if (root.uid == geteuid()) return absl::OkStatus();
  return MakeError(v1::ACCESS_DENIED,
                   StrCat("on a local cluster, only root and the owner of / (uid ", root.uid,
                          ") may do this: try again with sudo"));
}

absl::StatusOr<bool> IsExemptFromModes(const Context& context) {
  if (IsRoot()) return true;
  APPENDFS_ASSIGN_OR_RETURN(const ClientOptions options, context.Options());
  if (options.master.starts_with("unix:")) return true;
  APPENDFS_ASSIGN_OR_RETURN(const CallOptions calls, context.Calls());
  const auto identity = calls.credentials ? calls.credentials->identity() : nullptr;
  return identity && identity->subject().role != v1::ROLE_MOUNT;
}

absl::StatusOr<bool> MaySeeAllNames(const Context& context) {
  APPENDFS_ASSIGN_OR_RETURN(const bool is_exempt, IsExemptFromModes(context));
  if (is_exempt) return true;
  APPENDFS_ASSIGN_OR_RETURN(const CallOptions calls, context.Calls());
  if (calls.credentials && calls.credentials->identity()) return false;
  absl::Status operates = MayOperate(context);
  if (!operates.ok() && !HasReason(operates, v1::ACCESS_DENIED)) return operates;
  return operates.ok();
}

}  // namespace appendfs::cli
