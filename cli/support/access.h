#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "cli/support/context.h"
#include "cli/support/paths.h"
#include "client/appendfs.h"
#include "common/permissions.h"

namespace appendfs::cli {

// Client-side permission checks for the user of this process, by owner, group and mode, as the
// kernel does them for a mount. The master trusts the UID that a client sends, so these checks
// separate the users of one machine, but do not stop a program that calls the master directly. Root
// passes without any request. Errors: ACCESS_DENIED, or NOT_PERMITTED for an entry in a sticky
// directory.

UserCredentials ThisUser();

enum class Access : uint32_t { kSearch = 1, kWrite = 2, kRead = 4 };
absl::Status MayOpen(const FileStatus& status, Access wanted, std::string_view path);

// `MayCreate` checks that the user may create an entry, and `MayRemove` that the user may remove or
// replace an existing one.
absl::Status MayCreate(Client& client, const ParentEntry& entry);
absl::Status MayRemove(Client& client, const ParentEntry& entry);
// Like `MayRemove`, for an entry at `path` that belongs to the user `owner`.
absl::Status MayRemoveFrom(const FileStatus& directory, uint32_t owner, std::string_view path);
// Checks that the user may look the entry up, and so learn whether it exists.
absl::Status MayLookUp(Client& client, const ParentEntry& entry);
// Checks that the user may read the names in a directory.
absl::Status MayList(Client& client, InodeId directory, std::string_view path);
// Checks that the user may give the entry another parent. That changes a directory's "..", so it
// needs write permission on the directory itself.
absl::Status MayReparent(Client& client, const ParentEntry& entry);

// The owner of a copy. `OwnerOfCopy` keeps `uid` and `gid` for root. Any other user becomes the
// owner, and keeps `gid` only as a member of that group.
struct Owner {
  uint32_t uid = 0, gid = 0;
};
Owner OwnerOfCopy(uint32_t uid, uint32_t gid);

// Checks that the user may change cluster-wide state. For an open cluster on this machine, only
// root and the owner of "/" may. Remote open clusters are protected only by the network.
absl::Status MayOperate(const Context& context);

// The master authorizes an admin RPC by role only, and all users of a host share the role `mount`.
// A subcommand that reaches files through such an RPC must therefore check the modes itself.

// Returns true if only the role counts: for root, on a master's socket, and with an identity of
// another role than `mount`.
absl::StatusOr<bool> IsExemptFromModes(const Context& context);
// Returns true if listings from admin RPCs show the user all paths. They do for those who are
// exempt, and for those who may operate an open cluster, who must see what they change or purge.
absl::StatusOr<bool> MaySeeAllNames(const Context& context);

}  // namespace appendfs::cli
