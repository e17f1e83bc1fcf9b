#include "cli/support/access.h"

#include <unistd.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_split.h"
#include "cli/support/format.h"
#include "common/permissions.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

bool IsRoot() { return geteuid() == 0; }

UserCredentials ThisUser() {
  const int count = getgroups(0, nullptr);
  std::vector<gid_t> groups(static_cast<size_t>(std::max(count, 0)));
  const int got = getgroups(count, groups.data());
  groups.resize(static_cast<size_t>(std::max(got, 0)));
  return {geteuid(), getegid(), std::move(groups)};
}

absl::Status Denied(std::string_view path) {
  return MakeError(v1::ACCESS_DENIED, StrCat(PrintableName(path), ": permission denied"));
}

absl::Status MayChange(const FileStatus& directory, const ParentEntry& entry) {
  if (MayAccess(ThisUser(), directory, kMayWrite | kMaySearch)) return absl::OkStatus();
  return Denied(Join(entry.parent_path, entry.name));
}

// Returns true if any master has a loopback address. One is enough, because all masters belong to
// the same cluster.
bool HasLoopback(std::string_view masters) {
  for (absl::string_view master : absl::StrSplit(ToAbsl(masters), ','))
    for (const char* const begin : {"localhost", "127.", "[::1]"})
      if (absl::StartsWith(master, begin)) return true;
  return false;
}

}  // namespace

absl::Status MayOpen(const FileStatus& status, Access wanted, std::string_view path) {
  if (MayAccess(ThisUser(), status, static_cast<uint32_t>(wanted))) return absl::OkStatus();
  return Denied(path);
}

absl::Status MayCreate(Client& client, const ParentEntry& entry) {
  if (IsRoot()) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus directory, client.Stat(entry.parent));
  return MayChange(directory, entry);
}

absl::Status MayRemove(Client& client, const ParentEntry& entry) {
  if (IsRoot()) return absl::OkStatus();
  APPENDFS_ASSIGN_OR_RETURN(const FileStatus directory, client.Stat(entry.parent));
  APPENDFS_RETURN_IF_ERROR(MayChange(directory, entry));
  if ((directory.mode & kSticky) == 0) return absl::OkStatus();
  const absl::StatusOr<FileStatus> status = client.Lookup(entry.parent, entry.name);
  if (!status.ok() || !IsProtectedBySticky(ThisUser(), directory, *status)) return absl::OkStatus();
  return MakeError(v1::NOT_PERMITTED,
                   StrCat(PrintableName(Join(entry.parent_path, entry.name)),
                          ": belongs to another user, and its directory is sticky"));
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

}  // namespace appendfs::cli
