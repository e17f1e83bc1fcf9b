#include <poll.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/types.h>
#include <unistd.h>
#include <CLI/CLI.hpp>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <memory>
#include <set>
#include <sstream>
#include <string>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "cli/mounts/mount_client.h"
#include "cli/mounts/mounts.h"
#include "cli/mounts/verbs.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "common/escape.h"
#include "common/os/control_socket.h"
#include "common/os/mount_point_guard.h"
#include "common/os/mount_table.h"
#include "common/os/unique_fd.h"
#include "common/str_cat.h"
#include "common/util/plural.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

using std::chrono::milliseconds;

// Timeout for requests to a mount daemon. It is short, because a running daemon responds
// immediately.
constexpr milliseconds kDaemonTimeout{3000};
// How long `umount` waits for the daemon to exit. Slightly longer than the daemon's default
// --timeout, for which it tries to flush before it exits.
constexpr milliseconds kShutdownTimeout{35000};
constexpr milliseconds kExitPollInterval{200};

// A location where a mount is visible: a bind mount, or a copy in another mount namespace, such as
// a container's.
struct MountLocation {
  std::string mountpoint;  // the mount point's path within the mount namespace
  pid_t pid = 0;           // a process in the mount namespace; 0 for this process's namespace
  std::string command;     // command name of the process `pid`
};

namespace fs = std::filesystem;

std::string TextOf(const fs::path& path) {
  std::ifstream file(path);
  std::stringstream text;
  text << file.rdbuf();
  return text.str();
}

std::string NamespaceOf(const fs::path& process) {
  std::error_code error;
  return fs::read_symlink(process / "ns/mnt", error).string();
}

void AddLocations(const MountEntry& mount, const fs::path& process, pid_t pid,
                  std::vector<MountLocation>& locations) {
  for (const MountEntry& other : ParseMountTable(TextOf(process / "mountinfo"))) {
    if (other.device != mount.device || other.source != mount.source) continue;
    MountLocation location{.mountpoint = other.mountpoint, .pid = pid};
    if (pid != 0) std::getline(std::istringstream(TextOf(process / "comm")), location.command);
    locations.push_back(std::move(location));
  }
}

// Returns the locations of `mount` that this user can see. Reads only /proc, and never accesses the
// mount.
std::vector<MountLocation> LocationsOf(const MountEntry& mount) {
  std::vector<MountLocation> locations;
  AddLocations(mount, "/proc/self", 0, locations);
  std::set<std::string> seen = {"", NamespaceOf("/proc/self")};
  std::error_code error;
  for (fs::directory_iterator entry("/proc", error), end; !error && entry != end;
       entry.increment(error)) {
    pid_t pid = 0;
    if (!absl::SimpleAtoi(entry->path().filename().string(), &pid)) continue;
    if (seen.insert(NamespaceOf(entry->path())).second)
      AddLocations(mount, entry->path(), pid, locations);
  }
  return locations;
}

// Returns a text such as "/srv/logs, and /logs of nginx (pid 77)".
std::string Describe(const std::vector<MountLocation>& locations) {
  std::string text;
  for (const MountLocation& location : locations) {
    if (!text.empty()) text += ", and ";
    text += location.mountpoint;
    if (location.pid != 0) text += StrCat(" of ", location.command, " (pid ", location.pid, ")");
  }
  return text;
}

absl::Status NotServingError(const MountReport& report) {
  const std::string& mountpoint = report.mount.mountpoint;
  if (report.state == MountState::kDead)
    return MakeError(v1::UNREACHABLE, StrCat(mountpoint, ": its daemon is gone; `appendfs umount ",
                                             mountpoint, "` removes the stale mount"));
  return MakeError(
      ReasonOf(report.error),
      StrCat(mountpoint, ": its daemon is not responding (", FromAbsl(report.error.message()),
             "); only root and the mount's owner may query it"));
}

absl::StatusOr<v1::GetMountStatsResponse> FetchStats(const MountEntry& mount) {
  MountReport report = ReportMount(mount, kDaemonTimeout);
  if (report.stats) return *std::move(report.stats);
  return NotServingError(report);
}

struct StatsArguments {
  std::string mountpoint, interval = "1s";
  bool watch = false;
};

absl::Status ShowStats(const StatsArguments& arguments, Output output) {
  APPENDFS_ASSIGN_OR_RETURN(const MountEntry mount, FindMountAt(arguments.mountpoint));
  APPENDFS_ASSIGN_OR_RETURN(const milliseconds interval, ParseDuration(arguments.interval));
  while (true) {
    APPENDFS_ASSIGN_OR_RETURN(const v1::GetMountStatsResponse stats, FetchStats(mount));
    PrintMountStats(stats, arguments.watch, output);
    if (arguments.watch && !output.json) output.out << "\n";
    output.out.flush();
    if (!arguments.watch || !output.out) return absl::OkStatus();
    std::this_thread::sleep_for(interval);
  }
}

absl::Status Abort(const std::string& path, Output output) {
  APPENDFS_ASSIGN_OR_RETURN(const MountEntry mount, FindMountAt(path));
  APPENDFS_RETURN_IF_ERROR(CheckSocketOf(mount));
  const absl::StatusOr<v1::AbortMountResponse> freed =
      MountClient(SocketOf(mount), kDaemonTimeout).Abort();
  if (!freed.ok()) {
    MountReport report{.mount = mount, .error = freed.status()};
    if (IsDead(mount.mountpoint, kDaemonTimeout)) report.state = MountState::kDead;
    return NotServingError(report);
  }
  if (output.json) {
    output.out << ToPrettyText({{"calls", freed->calls()},
                                {"files", freed->files()},
                                {"records", freed->records()},
                                {"bytes", freed->bytes()}})
               << "\n";
  } else {
    output.out << mount.mountpoint << ": aborted " << Counted(freed->calls(), "request")
               << "; dropped " << Counted(freed->records(), "record") << " ("
               << BytesWithUnit(freed->bytes()) << ") of " << Counted(freed->files(), "file")
               << "\n";
  }
  return absl::OkStatus();
}

// Replaces the daemon of a mount, and returns the statistics of the new one.
absl::StatusOr<v1::GetMountStatsResponse> RestartDaemon(const MountEntry& mount,
                                                        const v1::GetMountStatsResponse& before) {
  if (!HasKeeper(before))
    return MakeError(v1::NOT_SUPPORTED,
                     StrCat(mount.mountpoint,
                            ": mounted without a keeper, so its "
                            "daemon cannot be replaced; unmount it and mount it again"));
  // The daemon may end before it responds, so only a new daemon shows that the request arrived.
  absl::Status requested = MountClient(SocketOf(mount), kDaemonTimeout).Restart();
  if (HasReason(requested, v1::INVALID)) return requested;  // refused by the daemon
  const auto end = std::chrono::steady_clock::now() + kShutdownTimeout;
  while (std::chrono::steady_clock::now() < end) {
    absl::StatusOr<v1::GetMountStatsResponse> stats =
        MountClient(SocketOf(mount), kDaemonTimeout).GetStats();
    if (stats.ok() && stats->restarts() != before.restarts()) {
      if (!stats->upgrade_failed()) return stats;
      return MakeError(
          v1::VERSION_MISMATCH,
          StrCat(mount.mountpoint,
                 ": the installed mount.appendfs could not take over, so version ",
                 stats->program_version(), " keeps serving; the mount's log has the cause"));
    }
    std::this_thread::sleep_for(milliseconds(20));
  }
  return MakeError(v1::TIMED_OUT,
                   StrCat(mount.mountpoint, ": no new daemon is serving yet",
                          requested.ok() ? "" : StrCat(" (", FromAbsl(requested.message()), ")"),
                          "; check `appendfs mounts` and the mount's log"));
}

struct RestartArguments {
  std::string mountpoint;
  bool all = false;
};

// On a busy host, a healthy daemon may not run for many seconds. An error that comes at once has
// another cause.
MountReport AwaitBusyDaemon(const MountEntry& mount) {
  const auto end = std::chrono::steady_clock::now() + kShutdownTimeout;
  while (true) {
    const auto began = std::chrono::steady_clock::now();
    MountReport report = ReportMount(mount, kDaemonTimeout);
    const auto now = std::chrono::steady_clock::now();
    if (report.stats || now > end || now - began < kDaemonTimeout / 3) return report;
  }
}

absl::StatusOr<std::vector<MountReport>> MountsToRestart(const RestartArguments& arguments) {
  if (arguments.all) {
    APPENDFS_ASSIGN_OR_RETURN(std::vector<MountReport> mounts, ReportMounts(kDaemonTimeout));
    std::set<std::string> devices;  // a bind mount has the same daemon
    std::erase_if(mounts, [&devices](const MountReport& one) {
      return !devices.insert(one.mount.device).second;
    });
    for (MountReport& one : mounts)
      if (!one.stats) one = AwaitBusyDaemon(one.mount);
    return mounts;
  }
  if (arguments.mountpoint.empty())
    return MakeError(v1::INVALID, "mount-restart needs a mount point, or --all");
  APPENDFS_ASSIGN_OR_RETURN(const MountEntry mount, FindMountAt(arguments.mountpoint));
  MountReport report = ReportMount(mount, kDaemonTimeout);
  if (!report.stats) return NotServingError(report);
  return std::vector{std::move(report)};
}

// Restarts all selected mounts even if one fails, and returns the first error.
absl::Status RestartAndPrint(const RestartArguments& arguments, Output output) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<MountReport> mounts, MountsToRestart(arguments));
  absl::Status result;
  Json restarted = Json::array();
  for (const MountReport& one : mounts) {
    if (arguments.all && (!one.stats || !HasKeeper(*one.stats))) {
      const std::string why =
          one.stats ? StrCat(one.mount.mountpoint,
                             ": mounted without a keeper; unmount it and mount it again")
                    : std::string(NotServingError(one).message());
      std::cerr << "appendfs: warning: not restarted: " << EscapeControls(why) << "\n";
      continue;
    }
    const auto stats = RestartDaemon(one.mount, one.stats.value_or(v1::GetMountStatsResponse()));
    result.Update(stats.status());
    if (!stats.ok()) continue;
    Json& json = restarted.emplace_back();
    AddBytes(json, "mountpoint", one.mount.mountpoint);
    json.update({{"daemon_pid", stats->daemon_pid()}, {"version", stats->program_version()}});
    if (!output.json)
      output.out << PrintableName(one.mount.mountpoint) << ": served by version "
                 << PrintableName(stats->program_version()) << ", pid " << stats->daemon_pid()
                 << "\n";
  }
  if (output.json && (result.ok() || !restarted.empty()))
    output.out << ToPrettyText(restarted) << "\n";
  return result;
}

// Returns true if the process exits within `timeout`.
bool AwaitExit(const UniqueFd& process, milliseconds timeout) {
  pollfd end = {.fd = process.get(), .events = POLLIN, .revents = 0};
  return poll(&end, 1, static_cast<int>(timeout.count())) == 1;
}

// Waits until all written data is durable. Normally the daemon then exits. If the filesystem is
// still mounted elsewhere, waits only until its queue is empty, and returns those other locations.
absl::StatusOr<std::vector<MountLocation>> AwaitDurable(const MountEntry& mount,
                                                        const UniqueFd& daemon, int pid) {
  MountClient client(SocketOf(mount), kDaemonTimeout);
  const auto end = std::chrono::steady_clock::now() + kShutdownTimeout;
  while (!AwaitExit(daemon, kExitPollInterval)) {
    const absl::StatusOr<v1::GetMountStatsResponse> stats = client.GetStats();
    const bool serves = stats.ok() && !stats->leaving();
    std::vector<MountLocation> locations =
        serves ? LocationsOf(mount) : std::vector<MountLocation>();
    if (!locations.empty() && stats->queued_records() == 0) return locations;
    if (std::chrono::steady_clock::now() < end) continue;
    if (serves)
      return MakeError(v1::TIMED_OUT,
                       StrCat(mount.mountpoint,
                              ": unmounted here, but still in use where this user cannot see it, "
                              "possibly in a container; its daemon, pid ",
                              pid, ", exits after the last use"));
    return MakeError(v1::TIMED_OUT,
                     StrCat(mount.mountpoint, ": unmounted, but its daemon, pid ", pid,
                            ", is still flushing written data; killing it abandons the flush"));
  }
  return std::vector<MountLocation>();
}

struct UnmountArguments {
  std::string mountpoint;
  bool lazy = false;
  bool dead = false;
};

// The outcome of `appendfs umount`.
struct Unmounted {
  std::string mountpoint;
  bool unmounted = true;
  bool was_dead = false;
  std::vector<MountLocation> locations;  // where the filesystem is still mounted
  std::string text;                      // message for the user; may be empty
};

bool IsSameDirectory(const UniqueFd& one, const UniqueFd& other) {
  struct stat first = {}, second = {};
  return fstat(one.get(), &first) == 0 && fstat(other.get(), &second) == 0 &&
         first.st_dev == second.st_dev && first.st_ino == second.st_ino;
}

// Removes a dead mount that is about to be replaced, and write-protects its mount point until then.
// `guarded` receives the result of the latter, which must not keep the mount from being replaced.
absl::Status DetachAndGuard(const std::string& path, absl::Status& guarded) {
  // Protect the directory before it becomes visible, because a logger may be retrying in a loop.
  const UniqueFd covered = OpenCoveredDirectory(path);
  GuardMountPoint(covered, path).IgnoreError();  // repeated and reported below
  absl::Status detached = Detach(path, /*lazy=*/true);
  const bool is_uncovered = detached.ok() && !FindMountAt(path).ok();
  const UniqueFd visible = is_uncovered ? OpenMountPoint(path) : UniqueFd(-1);
  // The two differ if the dead mount was stacked on another mount.
  if (!IsSameDirectory(covered, visible)) ReleaseMountPoint(covered, path).IgnoreError();
  if (is_uncovered) guarded = GuardMountPoint(visible, path);
  return detached;
}

absl::StatusOr<Unmounted> RemoveStaleMount(const MountEntry& mount, bool expects_next_mount) {
  Unmounted done{.mountpoint = mount.mountpoint,
                 .was_dead = true,
                 .text = "its daemon was gone; removed the stale mount"};
  // A user other than root could not mount on a protected directory again.
  if (expects_next_mount && mount.owner == 0) {
    absl::Status guarded;
    APPENDFS_RETURN_IF_ERROR(DetachAndGuard(mount.mountpoint, guarded));
    done.text += guarded.ok() ? "; the directory is write-protected until the next mount, or until "
                                "`appendfs umount` without --dead"
                              : StrCat(
                                    "; programs can write to the directory until the next "
                                    "mount, which will hide their files (",
                                    FromAbsl(guarded.message()), ")");
  } else {
    APPENDFS_RETURN_IF_ERROR(Detach(mount.mountpoint, /*lazy=*/true));
  }
  if (CheckSocketOf(mount).ok()) RemoveUnusedControlSocket(SocketOf(mount));
  return done;
}

absl::StatusOr<Unmounted> Unmount(const UnmountArguments& arguments) {
  const absl::StatusOr<MountEntry> mount = FindMountAt(arguments.mountpoint);
  if (HasReason(mount.status(), v1::NO_ENTRY)) {
    Unmounted nothing{.mountpoint = arguments.mountpoint, .unmounted = false};
    if (arguments.dead) return nothing;
    const std::string path = AbsolutePath(arguments.mountpoint);
    APPENDFS_ASSIGN_OR_RETURN(const bool released, ReleaseMountPoint(OpenMountPoint(path), path));
    nothing.text = "nothing was mounted; the directory is writable again";
    if (released) return nothing;
  }
  if (!mount.ok()) return mount.status();
  const MountReport report = ReportMount(*mount, kDaemonTimeout);
  if (report.state == MountState::kDead) return RemoveStaleMount(*mount, arguments.dead);
  Unmounted done{.mountpoint = mount->mountpoint};
  if (arguments.dead) {
    done.unmounted = false;
    done.text = "not unmounted, because its daemon is still running";
    return done;
  }
  // Open the pidfd before unmounting, so that the pid cannot be recycled in between.
  const int pid = report.stats ? report.stats->pid() : 0;
  const UniqueFd daemon(pid != 0 ? static_cast<int>(syscall(SYS_pidfd_open, pid, 0)) : -1);
  APPENDFS_RETURN_IF_ERROR(Detach(mount->mountpoint, arguments.lazy));
  if (arguments.lazy || daemon.get() < 0) return done;
  APPENDFS_ASSIGN_OR_RETURN(done.locations, AwaitDurable(*mount, daemon, pid));
  if (!done.locations.empty())
    done.text = StrCat("unmounted here; still mounted at ", Describe(done.locations),
                       ", so its daemon, pid ", pid, ", keeps running");
  return done;
}

absl::Status UnmountAndPrint(const UnmountArguments& arguments, Output output) {
  APPENDFS_ASSIGN_OR_RETURN(const Unmounted done, Unmount(arguments));
  if (!output.json) {
    if (!done.text.empty()) output.out << done.mountpoint << ": " << done.text << "\n";
    return absl::OkStatus();
  }
  Json json, locations = Json::array();
  for (const MountLocation& location : done.locations) {
    Json& one = locations.emplace_back();
    AddBytes(one, "mountpoint", location.mountpoint);
    one["pid"] = location.pid;
    AddBytes(one, "command", location.command);
  }
  AddBytes(json, "mountpoint", done.mountpoint);
  json.update({{"unmounted", done.unmounted}, {"was_dead", done.was_dead}, {"places", locations}});
  output.out << ToPrettyText(json) << "\n";
  return absl::OkStatus();
}

}  // namespace

void AddMountVerbs(CLI::App& app, Context& context) {
  AddVerb(app, context, "mounts", "List the mounts on this machine, including stale ones",
          [&context] {
            absl::StatusOr<std::vector<MountReport>> mounts = ReportMounts(kDaemonTimeout);
            if (!mounts.ok()) return context.Report(mounts.status());
            Output output = context.Stdout();
            const ExitCode code = PrintMounts(*mounts, output);
            output.out.flush();
            return code;
          });

  auto stats = std::make_shared<StatsArguments>();
  CLI::App* verb =
      AddVerb(app, context, "mount-stats", "Show a mount's statistics and pending requests",
              [&context, stats] { return context.Report(ShowStats(*stats, context.Stdout())); });
  verb->add_option("MOUNT", stats->mountpoint, "Mount point")->required();
  verb->add_flag("--watch", stats->watch, "Print repeatedly");
  verb->add_option("--interval", stats->interval, "Interval for --watch, such as 1s or 500ms")
      ->capture_default_str();

  auto stuck = std::make_shared<std::string>();
  verb =
      AddVerb(app, context, "abort", "Fail all pending requests of a mount, without unmounting it",
              [&context, stuck] { return context.Report(Abort(*stuck, context.Stdout())); });
  verb->add_option("MOUNT", *stuck, "Mount point")->required();

  auto restart = std::make_shared<RestartArguments>();
  verb = AddVerb(
      app, context, "mount-restart",
      "Replace a mount's daemon with the installed program; files stay open",
      [&context, restart] { return context.Report(RestartAndPrint(*restart, context.Stdout())); });
  CLI::Option* all = verb->add_flag("--all", restart->all, "Restart every mount that has a keeper");
  verb->add_option("MOUNT", restart->mountpoint, "Mount point")->excludes(all);

  auto unmount = std::make_shared<UnmountArguments>();
  verb = AddVerb(
      app, context, "umount",
      "Unmount and wait until all data is durable; also removes stale mounts",
      [&context, unmount] { return context.Report(UnmountAndPrint(*unmount, context.Stdout())); });
  verb->add_option("MOUNT", unmount->mountpoint, "Mount point")->required();
  verb->add_flag("--lazy", unmount->lazy,
                 "Detach now, and finish when the mount is no longer in use");
  verb->add_flag("--dead", unmount->dead,
                 "Unmount only if the daemon is gone, and write-protect the directory until the "
                 "next mount; otherwise do nothing and succeed");
}

}  // namespace appendfs::cli
