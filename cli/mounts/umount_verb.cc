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
#include <optional>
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
#include "cli/mounts/undelivered.h"
#include "cli/mounts/verbs.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "common/clock.h"
#include "common/os/control_socket.h"
#include "common/os/mount_point_guard.h"
#include "common/os/mount_table.h"
#include "common/os/unique_fd.h"
#include "common/str_cat.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kExitPollInterval{200};
constexpr milliseconds kDrainStallTimeout{5000};
// Longer than one attempt of the daemon to reach a master.
constexpr milliseconds kSpoolReportTimeout{12000};
// Each report costs the masters a commit, and a mount may stay busy for minutes.
constexpr milliseconds kSpoolReportInterval{2000};

// A location where a mount is visible: a bind mount, or a copy in another mount namespace, such as
// a container's.
struct MountLocation {
  std::string mountpoint;  // the mount point's path within the mount namespace
  pid_t pid = 0;           // a process in the mount namespace; 0 for this process's namespace
  std::string command;     // command name of the process `pid`
  bool is_writable = true;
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
    MountLocation location{
        .mountpoint = other.mountpoint, .pid = pid, .is_writable = other.options.starts_with("rw")};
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

milliseconds MillisecondsSince(Duration begun) {
  return std::chrono::duration_cast<milliseconds>(SystemClock().Monotonic() - begun);
}

// Returns true if the process exits within `timeout`.
bool AwaitExit(const UniqueFd& process, milliseconds timeout) {
  pollfd end = {.fd = process.get(), .events = POLLIN, .revents = 0};
  return poll(&end, 1, static_cast<int>(timeout.count())) == 1;
}

// Waits until the queues are flushed or spooled. Normally the daemon then exits. If the filesystem
// is still mounted elsewhere, waits only until its queue is empty, and returns those other
// locations.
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
  std::optional<std::string> wait;
};

// The outcome of `appendfs umount`.
struct Unmounted {
  std::string mountpoint;
  bool unmounted = true;
  bool was_dead = false;
  std::vector<MountLocation> locations;  // where the filesystem is still mounted
  std::string text;                      // message for the user; may be empty
  std::optional<MountEnd> end;           // unset with --lazy and --dead, which promise no delivery
  bool lacks_ack = false;                // the leader has not acknowledged that this host leaves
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

// Returns the bytes of closed files that a mount without a spool would lose if it ended now.
uint64_t BytesOnlyInMemory(const MountReport& report) {
  const bool is_at_risk =
      report.stats && !report.stats->has_spool() && report.stats->file_handles() == 0;
  return is_at_risk ? report.stats->queued_bytes() : 0;
}

// Waits while the spool or the queue is draining, because the daemon stops delivering when it is
// unmounted. An outage must not hold up a reboot.
MountReport AwaitDraining(MountReport report) {
  const auto backlog = [](const MountReport& one) {
    return one.stats ? one.stats->spool().bytes() + BytesOnlyInMemory(one) : 0;
  };
  const Duration begun = SystemClock().Monotonic();
  Duration progressed = begun;
  while (backlog(report) != 0) {
    const Duration now = SystemClock().Monotonic();
    if (now - progressed > kDrainStallTimeout || now - begun > kShutdownTimeout) break;
    std::this_thread::sleep_for(kExitPollInterval);
    MountReport next = ReportMount(report.mount, kDaemonTimeout);
    if (next.state == MountState::kUnresponsive) continue;
    if (backlog(next) < backlog(report)) progressed = now;
    report = std::move(next);
  }
  return report;
}

bool IsAnyWritable(const std::vector<MountLocation>& locations) {
  return std::ranges::any_of(locations, &MountLocation::is_writable);
}

// Returns true if a writable location remains after the daemon's exit, which only a kill explains.
bool HasOutlivedDaemon(const MountEntry& mount, int daemon_pid) {
  if (!IsAnyWritable(LocationsOf(mount))) return false;
  // A new mount may have the same device number by now.
  const auto stats = MountClient(SocketOf(mount), kDaemonTimeout).GetStats();
  return !stats.ok() || stats->daemon_pid() == daemon_pid;
}

// Fails with NOT_PERMITTED, and changes nothing, if the mount is in use. Waits for up to `timeout`
// until no other location accepts writes.
absl::StatusOr<Unmounted> UnmountAndVerify(const MountReport& report, milliseconds timeout = {}) {
  const MountEntry& mount = report.mount;
  if (report.state == MountState::kDead) {
    APPENDFS_ASSIGN_OR_RETURN(Unmounted done,
                              RemoveStaleMount(mount, /*expects_next_mount=*/false));
    done.end = {MountEnd::Daemon::kKilled, report};
    return done;
  }
  // Open the pidfd before unmounting, so that the pid cannot be recycled in between.
  const int pid = report.stats ? report.stats->pid() : 0;
  const UniqueFd daemon(pid != 0 ? static_cast<int>(syscall(SYS_pidfd_open, pid, 0)) : -1);
  Unmounted done{.mountpoint = mount.mountpoint};
  MountEnd& end = done.end.emplace(MountEnd{
      report.stats ? MountEnd::Daemon::kRunning : MountEnd::Daemon::kUnresponsive, report});
  const bool awaits_others = timeout.count() > 0 && LocationsOf(mount).size() > 1;
  APPENDFS_RETURN_IF_ERROR(Detach(mount.mountpoint, /*lazy=*/false));
  if (!report.stats || daemon.get() < 0) return done;
  const Duration begun = SystemClock().Monotonic();
  do {
    APPENDFS_ASSIGN_OR_RETURN(done.locations, AwaitDurable(mount, daemon, pid));
  } while (IsAnyWritable(done.locations) && MillisecondsSince(begun) < timeout);
  if (done.locations.empty()) {
    const bool was_killed = awaits_others && HasOutlivedDaemon(mount, report.stats->daemon_pid());
    end.daemon = was_killed ? MountEnd::Daemon::kKilled : MountEnd::Daemon::kExited;
    return done;
  }
  done.text = StrCat("unmounted here; still mounted at ", Describe(done.locations),
                     ", so its daemon, pid ", pid, ", keeps running");
  if (IsAnyWritable(done.locations)) end.writable_at = Describe(done.locations);
  if (MountReport after = ReportMount(mount, kDaemonTimeout); after.stats)
    end.report = std::move(after);
  else
    end.report.stats->set_held_bytes(0);
  // The queues have been empty since the unmount, so their records are from the other locations.
  end.report.stats->set_queued_bytes(0);
  return done;
}

// The kernel unmounts one location while a container has files open through another.
absl::Status CheckUnusedElsewhere(const MountReport& report) {
  if (!report.stats || report.stats->file_handles() == 0) return absl::OkStatus();
  const std::vector<MountLocation> locations = LocationsOf(report.mount);
  if (locations.size() < 2) return absl::OkStatus();
  return MakeError(
      v1::NOT_PERMITTED,
      StrCat(report.mount.mountpoint, " is busy: stop the programs that have files open below ",
             Describe(locations)));
}

// Returns true if the leader has acknowledged the report. Otherwise it would report the host as
// silent after the host is destroyed.
bool ReportSpoolToLeader(const MountEntry& mount) {
  return MountClient(SocketOf(mount), kSpoolReportTimeout).ReportSpool().ok();
}

// Implements --wait. After a timeout the mount stays, so that it goes on delivering.
absl::StatusOr<Unmounted> UnmountWhenDelivered(const MountEntry& mount, milliseconds timeout) {
  const Duration begun = SystemClock().Monotonic();
  Duration next_report = begun;
  for (;; std::this_thread::sleep_for(kExitPollInterval)) {
    MountReport report = ReportMount(mount, kDaemonTimeout);
    const auto is_delivered = [&report] {
      return report.stats && UndeliveredOf(report).waiting_bytes() == 0;
    };
    bool lacks_ack = false;
    if (is_delivered() && report.stats->has_spool() && SystemClock().Monotonic() >= next_report) {
      lacks_ack = !ReportSpoolToLeader(mount);
      if (!lacks_ack) next_report = SystemClock().Monotonic() + kSpoolReportInterval;
      report = ReportMount(mount, kDaemonTimeout);  // programs may have written meanwhile
    }
    const bool is_last = MillisecondsSince(begun) >= timeout;
    if (report.state == MountState::kDead || (is_delivered() && !lacks_ack)) {
      const absl::Status unused = CheckUnusedElsewhere(report);
      absl::StatusOr<Unmounted> done =
          unused.ok() ? UnmountAndVerify(report, timeout - MillisecondsSince(begun)) : unused;
      if (is_last || !HasReason(done.status(), v1::NOT_PERMITTED)) return done;
    } else if (is_last) {
      return Unmounted{.mountpoint = mount.mountpoint,
                       .unmounted = false,
                       .text = "still mounted",
                       .end = MountEnd{MountEnd::Daemon::kRunning, report},
                       .lacks_ack = lacks_ack};
    }
  }
}

// Looks for what an earlier mount has left. Returns `not_mounted` if there is no sign of one.
absl::StatusOr<Unmounted> ExamineEarlierMount(const UnmountArguments& arguments,
                                              const absl::Status& not_mounted) {
  Unmounted nothing{.mountpoint = arguments.mountpoint, .unmounted = false};
  if (arguments.dead) return nothing;
  const std::string path = AbsolutePath(arguments.mountpoint);
  APPENDFS_ASSIGN_OR_RETURN(const GuardRelease released,
                            ReleaseMountPoint(OpenMountPoint(path), path));
  nothing.text = "nothing was mounted";
  if (released == GuardRelease::kDirectory) nothing.text += "; the directory is writable again";
  if (released == GuardRelease::kContents)
    nothing.text += "; the directory stays immutable, but its files are writable again";
  if (arguments.wait && released == GuardRelease::kNothing)
    nothing.end = FindRecordedDelivery(path);
  if (nothing.end) return nothing;
  Undelivered left;
  if (!arguments.lazy) {
    MountEnd& end = nothing.end.emplace(MountEnd{MountEnd::Daemon::kKilled, {}});
    end.report.mount.owner = geteuid();
    end.report.mount.mountpoint = path;
    left = FindUndelivered(end);
  }
  // Either shows that a dead mount was removed here, as systemd's unit does. A directory that is
  // protected permanently has nothing to release.
  if (released == GuardRelease::kNothing && left.waiting_bytes() == 0 && !left.has_refused)
    return not_mounted;
  return nothing;
}

absl::StatusOr<Unmounted> Unmount(const UnmountArguments& arguments) {
  APPENDFS_ASSIGN_OR_RETURN(const milliseconds wait, ParseDuration(arguments.wait.value_or("0")));
  const absl::StatusOr<MountEntry> mount = FindMountAt(arguments.mountpoint);
  if (HasReason(mount.status(), v1::NO_ENTRY))
    return ExamineEarlierMount(arguments, mount.status());
  if (!mount.ok()) return mount.status();
  if (arguments.wait) return UnmountWhenDelivered(*mount, wait);
  const MountReport report = ReportMount(*mount, kDaemonTimeout);
  if (!arguments.dead && !arguments.lazy) {
    const MountReport drained = AwaitDraining(report);
    if (BytesOnlyInMemory(drained) == 0) return UnmountAndVerify(drained);
    return Unmounted{.mountpoint = mount->mountpoint,
                     .unmounted = false,
                     .text = "still mounted; repeat this command, or abandon the lines with --lazy",
                     .end = MountEnd{MountEnd::Daemon::kRunning, drained}};
  }
  if (report.state == MountState::kDead) return RemoveStaleMount(*mount, arguments.dead);
  if (arguments.dead)
    return Unmounted{.mountpoint = mount->mountpoint,
                     .unmounted = false,
                     .text = "not unmounted, because its daemon is still running"};
  APPENDFS_RETURN_IF_ERROR(Detach(mount->mountpoint, /*lazy=*/true));
  return Unmounted{.mountpoint = mount->mountpoint};
}

// Returns the exit status. Only --wait needs the leader, because only it precedes the host's end.
absl::Status Judge(const Unmounted& done, const Undelivered& left) {
  APPENDFS_RETURN_IF_ERROR(CheckDelivered(done.mountpoint, left));
  const MountEnd& end = *done.end;
  const bool has_exited = end.daemon == MountEnd::Daemon::kExited;
  if (end.is_final && (done.lacks_ack || (has_exited && left.has_open_session)))
    return MakeError(v1::TIMED_OUT,
                     StrCat(done.mountpoint,
                            ": the cluster has every line, but no master has acknowledged that "
                            "this host leaves, so it would be reported as silent; ",
                            has_exited ? "mount again, and " : "",
                            "repeat this command, unless the host is revoked"));
  // Without --wait, the daemon may have failed to flush what it still had at the unmount.
  if (has_exited && UndeliveredOf(end.report).waiting_bytes() == 0)
    RecordDelivery(end.report.mount.mountpoint, left.directory);
  return absl::OkStatus();
}

absl::Status UnmountAndPrint(const UnmountArguments& arguments, Output output) {
  APPENDFS_ASSIGN_OR_RETURN(Unmounted done, Unmount(arguments));
  if (done.end) done.end->is_final = arguments.wait.has_value();
  const Undelivered left = done.end ? FindUndelivered(*done.end) : Undelivered();
  absl::Status delivered = done.end ? Judge(done, left) : absl::OkStatus();
  if (!output.json) {
    if (!done.text.empty()) output.out << done.mountpoint << ": " << done.text << std::endl;
    return delivered;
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
  if (done.end)
    json.update({{"delivered", delivered.ok() && done.end->daemon != MountEnd::Daemon::kKilled},
                 {"spooled_bytes", left.spooled_bytes},
                 {"refused_bytes", left.refused_bytes}});
  output.out << ToPrettyText(json) << "\n";
  return delivered;
}

}  // namespace

void AddUmountVerb(CLI::App& app, Context& context) {
  auto unmount = std::make_shared<UnmountArguments>();
  CLI::App* const verb = AddVerb(
      app, context, "umount",
      "Unmount, and fail if lines are left on this host; also removes stale mounts",
      [&context, unmount] { return context.Report(UnmountAndPrint(*unmount, context.Stdout())); });
  verb->add_option("MOUNT", unmount->mountpoint, "Mount point")->required();
  verb->add_flag("--lazy", unmount->lazy,
                 "Detach now, and finish when the mount is no longer in use");
  verb->add_flag("--dead", unmount->dead,
                 "Unmount only if the daemon is gone, and write-protect the directory until the "
                 "next mount; otherwise do nothing and succeed");
  verb->add_option("--wait", unmount->wait,
                   "Wait this long, such as 5m, until all lines are delivered, the leader knows "
                   "it, and the mount is not in use; otherwise fail and stay mounted")
      ->excludes("--lazy", "--dead");
}

}  // namespace appendfs::cli
