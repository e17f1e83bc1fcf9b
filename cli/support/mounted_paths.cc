#include "cli/support/mounted_paths.h"

#include <sys/stat.h>

#include <filesystem>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "cli/support/format.h"
#include "cli/support/paths.h"
#include "common/os/mount_table.h"
#include "common/str_cat.h"
#include "common/util/path_prefix.h"

namespace appendfs::cli {
namespace {

// Returns the innermost mount that contains the absolute, normalized path, or null.
const MountEntry* MountAround(const std::vector<MountEntry>& mounts, const std::string& local) {
  const MountEntry* found = nullptr;
  for (const MountEntry& mount : mounts)
    if (IsAtOrBelow(local, mount.mountpoint) &&
        (found == nullptr || mount.mountpoint.size() >= found->mountpoint.size()))
      found = &mount;
  return found;
}

// Returns the path under which the command sees the mount's root, or "" if it does not. The mount's
// source does not tell for a guest's mount, a bind mount or another cluster, so the inodes must
// match, and their atimes: reads do not change those, and the roots of all clusters have one inode.
absl::StatusOr<std::string> PathOfMount(const Context& context, const MountEntry& mount) {
  const absl::StatusOr<std::unique_ptr<Client>> client = context.Connect();
  if (IsTransient(client.status())) return client.status();
  if (!client.ok()) return "";
  const std::string path =
      mount.source.substr(std::min(mount.source.find('/'), mount.source.size()));
  const absl::StatusOr<Resolved> top = FollowWithoutSize(**client, path.empty() ? "/" : path);
  struct stat st {};
  const bool is_same =
      top.ok() && stat(mount.mountpoint.c_str(), &st) == 0 &&
      InodeId(st.st_ino) == top->status.inode &&
      std::cmp_equal(st.st_atim.tv_sec * 1'000'000'000 + st.st_atim.tv_nsec, top->status.atime_ns);
  return is_same ? top->path : "";
}

}  // namespace

absl::Status CheckPathsAreUnambiguous(const Context& context) {
  if (context.paths.empty()) return absl::OkStatus();
  const std::vector<MountEntry> mounts = ReadMountTable().value_or(std::vector<MountEntry>());
  std::error_code error;
  const std::string directory = std::filesystem::current_path(error);
  std::map<const MountEntry*, std::string> tops;  // the results of PathOfMount
  for (const std::string& path : context.paths) {
    const std::string taken = NormalizePath(path).value_or("");
    // The subcommand reports a malformed path.
    if (taken.empty() || path.starts_with("//")) continue;
    const bool is_relative = !path.starts_with('/');
    const std::string local = is_relative ? *NormalizePath(Join(directory, path)) : taken;
    const MountEntry* const mount = MountAround(mounts, local);
    const std::string in_cluster =
        StrCat(MountAround(mounts, taken) != nullptr ? "/" : "", PrintableName(taken));
    if (mount == nullptr) {
      const std::string first = path.substr(0, path.find('/'));
      if (!context.changes_paths || (first != "." && first != "..")) continue;
      return MakeError(
          v1::INVALID,
          StrCat(PrintableName(path), " is the local path ", PrintableName(local),
                 ", which is in no mount: for the path in the cluster, write ", in_cluster));
    }
    if (!tops.contains(mount)) {
      APPENDFS_ASSIGN_OR_RETURN(tops[mount], PathOfMount(context, *mount));
    }
    const std::string& top = tops[mount];
    const std::string meant =
        top.empty() ? "" : *NormalizePath(Join(top, local.substr(mount->mountpoint.size())));
    if (meant == taken) continue;
    return MakeError(
        v1::INVALID,
        StrCat(PrintableName(path), " is ambiguous: for that path from the cluster's root, write ",
               in_cluster, "; for the one in the mount ", PrintableName(mount->mountpoint),
               ", write ",
               meant.empty() ? "its absolute path in the cluster" : PrintableName(meant)));
  }
  return absl::OkStatus();
}

}  // namespace appendfs::cli
