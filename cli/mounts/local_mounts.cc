#include "cli/mounts/local_mounts.h"

#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <future>
#include <memory>
#include <thread>
#include <utility>

#include "cli/mounts/mount_client.h"
#include "cli/mounts/mounts.h"
#include "common/os/trusted_directory.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

absl::Status Busy(const std::string& mountpoint) {
  return MakeError(v1::NOT_PERMITTED,
                   StrCat(mountpoint, ": in use; `fuser -vm ", mountpoint,
                          "` lists the processes, and --lazy unmounts it when they are done"));
}

absl::Status DetachByHelper(const std::string& mountpoint, bool lazy) {
  const char* const program = "fusermount3";
  const pid_t child = fork();
  if (child < 0) return ErrnoError("start", program, errno);
  if (child == 0) {
    execlp(program, program, "-u", lazy ? "-qz" : "-q", "--", mountpoint.c_str(),
           static_cast<char*>(nullptr));
    _exit(127);
  }
  int status = 0;
  while (waitpid(child, &status, 0) < 0 && errno == EINTR) {
  }
  if (WIFEXITED(status) && WEXITSTATUS(status) == 0) return absl::OkStatus();
  if (WIFEXITED(status) && WEXITSTATUS(status) == 127)
    return MakeError(v1::ACCESS_DENIED, StrCat(mountpoint, ": only root may unmount it, or ",
                                               program, ", which is not installed"));
  return lazy ? MakeError(v1::ACCESS_DENIED,
                          StrCat(mountpoint, ": ", program, " was not allowed to unmount it"))
              : Busy(mountpoint);
}

}  // namespace

std::string_view StateName(MountState state) {
  switch (state) {
    case MountState::kServing: return "serving";
    case MountState::kOffline: return "offline";
    case MountState::kUnresponsive: return "silent";
    case MountState::kDead: return "dead";
  }
  return "unknown";
}

std::string SocketOf(const MountEntry& mount) {
  return ControlSocketOf(RunDirectory(mount.owner), mount);
}

absl::Status CheckSocketOf(const MountEntry& mount) {
  const std::string directory = RunDirectory(mount.owner), socket = SocketOf(mount);
  absl::Status trusted = OpenTrustedDirectory(directory, mount.owner).status();
  // Other errors are left for the RPC on the socket to report.
  if (HasReason(trusted, v1::NOT_PERMITTED)) return trusted;
  // The mount's owner must not be able to redirect root to another daemon. Daemons never create
  // symlinks here.
  for (const std::string& path : {directory, socket}) {
    struct stat st {};
    if (lstat(path.c_str(), &st) == 0 && S_ISLNK(st.st_mode))
      return MakeError(v1::NOT_PERMITTED,
                       StrCat(path, " is a symbolic link; remove it, and mount again"));
  }
  return absl::OkStatus();
}

bool IsDead(const std::string& mountpoint, std::chrono::milliseconds timeout) {
  auto answer = std::make_shared<std::promise<bool>>();
  std::future<bool> dead = answer->get_future();
  // If the mount hangs, the thread stays blocked until this process exits.
  std::thread([answer, mountpoint] {
    struct statvfs status = {};
    answer->set_value(statvfs(mountpoint.c_str(), &status) != 0 && errno == ENOTCONN);
  }).detach();
  return dead.wait_for(timeout) == std::future_status::ready && dead.get();
}

MountReport ReportMount(const MountEntry& mount, std::chrono::milliseconds timeout) {
  MountReport report{.mount = mount};
  const absl::Status safe = CheckSocketOf(mount);
  absl::StatusOr<v1::GetMountStatsResponse> stats =
      safe.ok() ? MountClient(SocketOf(mount), timeout).GetStats() : safe;
  if (stats.ok()) {
    report.state = stats->spool().offline() ? MountState::kOffline : MountState::kServing;
    report.stats = *std::move(stats);
    return report;
  }
  report.error = stats.status();
  if (IsDead(mount.mountpoint, timeout)) report.state = MountState::kDead;
  return report;
}

absl::StatusOr<std::vector<MountReport>> ReportMounts(std::chrono::milliseconds timeout) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<MountEntry> table, ReadMountTable());
  std::vector<std::future<MountReport>> pending;
  for (const MountEntry& mount : table)
    pending.push_back(std::async(std::launch::async, ReportMount, mount, timeout));
  std::vector<MountReport> reports;
  for (std::future<MountReport>& one : pending) reports.push_back(one.get());
  return reports;
}

absl::StatusOr<MountEntry> FindMountAt(const std::string& path) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<MountEntry> table, ReadMountTable());
  if (std::optional<MountEntry> mount = FindMount(table, AbsolutePath(path))) return *mount;
  // Even checking for a link could block, if `path` is inside a mount that hangs.
  return MakeError(v1::NO_ENTRY,
                   StrCat(path,
                          ": no AppendFS mount; `appendfs mounts` lists the existing ones "
                          "(a symbolic link to a mount point is not followed)"));
}

absl::Status Detach(const std::string& mountpoint, bool lazy) {
  if (umount2(mountpoint.c_str(), UMOUNT_NOFOLLOW | (lazy ? MNT_DETACH : 0)) == 0)
    return absl::OkStatus();
  const int error = errno;
  if (error == EPERM) return DetachByHelper(mountpoint, lazy);
  if (error == EBUSY) return Busy(mountpoint);
  return ErrnoError("unmount", mountpoint, error);
}

}  // namespace appendfs::cli
