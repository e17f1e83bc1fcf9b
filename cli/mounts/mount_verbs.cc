#include <CLI/CLI.hpp>

#include <algorithm>
#include <chrono>
#include <iostream>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "cli/mounts/mount_client.h"
#include "cli/mounts/verbs.h"
#include "cli/support/format.h"
#include "cli/support/json.h"
#include "common/escape.h"
#include "common/os/mount_table.h"
#include "common/str_cat.h"
#include "common/util/plural.h"
#include "common/util/units.h"

namespace appendfs::cli {
namespace {

using std::chrono::milliseconds;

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
               << BytesToString(freed->bytes()) << ") of " << Counted(freed->files(), "file")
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

  AddUmountVerb(app, context);
}

}  // namespace appendfs::cli
