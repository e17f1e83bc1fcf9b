#include "cli/support/mounted_paths.h"

#include <sys/stat.h>

#include <filesystem>
#include <optional>

#include "cli/support/confirm.h"
#include "cli/support/format.h"
#include "cli/support/paths.h"
#include "common/os/mount_table.h"
#include "common/str_cat.h"
#include "common/util/path_prefix.h"

namespace appendfs::cli {
namespace {

// Returns the innermost mount that contains the absolute, normalized path.
std::optional<MountEntry> MountAround(const std::string& local) {
  std::optional<MountEntry> found;
  for (const MountEntry& mount : ReadMountTable().value_or(std::vector<MountEntry>()))
    if (IsAtOrBelow(local, mount.mountpoint) &&
        (!found || mount.mountpoint.size() > found->mountpoint.size()))
      found = mount;
  return found;
}

// Returns the path under which `client` sees the mount's root. The mount's source does not tell for
// a guest's mount, a bind mount or another cluster, so the inodes must match.
std::optional<std::string> PathOfMount(Client& client, const MountEntry& mount) {
  const std::string path =
      mount.source.substr(std::min(mount.source.find('/'), mount.source.size()));
  const absl::StatusOr<Resolved> top = FollowWithoutSize(client, path.empty() ? "/" : path);
  struct stat st {};
  if (!top.ok() || stat(mount.mountpoint.c_str(), &st) != 0 ||
      InodeId(st.st_ino) != top->status.inode)
    return std::nullopt;
  return top->path;
}

// Returns the cluster's path for `local`, which is in `mount`, or "" if that is unknown.
std::string PathInCluster(const Context& context, const MountEntry& mount,
                          const std::string& local) {
  const absl::StatusOr<std::unique_ptr<Client>> client = context.Connect();
  const std::optional<std::string> top = client.ok() ? PathOfMount(**client, mount) : std::nullopt;
  return top ? NormalizePath(Join(*top, local.substr(mount.mountpoint.size()))).value_or("") : "";
}

std::string AdviseClusterPath(const std::string& path) {
  return path.empty() ? "write its absolute path in the cluster" : "write " + PrintableName(path);
}

}  // namespace

absl::Status CheckRelativePaths(const Context& context) {
  std::error_code error;
  const std::string directory = std::filesystem::current_path(error);
  // One path is enough to stop the user, who will then correct the others too.
  const auto relative = std::ranges::find_if(context.paths, [](const std::string& path) {
    return !path.empty() && !path.starts_with('/');
  });
  if (error || relative == context.paths.end() || !MountAround(directory)) return absl::OkStatus();
  const std::string local = NormalizePath(Join(directory, *relative)).value_or("");
  const std::optional<MountEntry> mount = MountAround(local);
  const std::string meant = mount ? PathInCluster(context, *mount, local) : "";
  const std::string taken = NormalizePath(*relative).value_or("");
  if (meant == taken) return absl::OkStatus();
  const std::string problem = StrCat(PrintableName(*relative), " means ", PrintableName(taken),
                                     ", because paths start at the cluster's root: for ",
                                     PrintableName(local), ", ", AdviseClusterPath(meant));
  // A script may rely on the root, but not with "." or "..", which name the working directory.
  const std::string first = relative->substr(0, relative->find('/'));
  if (context.changes_paths && (IsInteractive() || first == "." || first == ".."))
    return MakeError(v1::INVALID, problem);
  context.Warn(problem);
  return absl::OkStatus();
}

void ExplainMountedPaths(const Context& context) {
  for (const std::string& path : context.paths) {
    if (!path.starts_with('/')) continue;
    const std::string local = NormalizePath(path).value_or("");
    const std::optional<MountEntry> mount = MountAround(local);
    if (!mount) continue;
    if (const std::string meant = PathInCluster(context, *mount, local); meant != local)
      context.Warn(StrCat(PrintableName(path), " is a local path in the mount ",
                          PrintableName(mount->mountpoint), ": ", AdviseClusterPath(meant)));
    return;
  }
}

}  // namespace appendfs::cli
