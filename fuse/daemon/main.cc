// mount.appendfs: mounts an AppendFS namespace. Run directly or by mount(8).
#include <glog/logging.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <syslog.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/appendfs.h"
#include "client/impl/journaled_client.h"
#include "client/offline/connect_offline.h"
#include "common/config/program.h"
#include "common/escape.h"
#include "common/os/systemd.h"
#include "common/str_cat.h"
#include "fuse/daemon/command_line.h"
#include "fuse/daemon/daemon.h"
#include "fuse/daemon/mount_process.h"
#include "fuse/daemon/stop_signals.h"
#include "fuse/inotify/notifier.h"
#include "fuse/keeper/keeper.h"
#include "fuse/kernel/kernel_flags.h"

namespace appendfs::fuse {
namespace {

constexpr char kName[] = "mount.appendfs";

int Refuse(const absl::Status& status, int code) {
  PrintError(kName, std::string(status.message()));
  return code;
}

void PrintResult(const char* what, const MountOptions& options) {
  std::printf("%s: %s %s on %s\n", kName, what, EscapeControls(options.source).c_str(),
              EscapeControls(options.mountpoint).c_str());
}

int Remount(const CommandLine& line, const MountOptions& options) {
  for (const std::string& list : line.lists)
    if (const absl::Status changed = ChangeMountFlags(options.mountpoint, list); !changed.ok())
      return Refuse(changed, kExitMountFailed);
  return kExitDone;
}

// Connects the client of a mount. With a keeper, `journal` and `open_files` are set as for
// ConnectWithJournal.
absl::StatusOr<std::unique_ptr<Client>> ConnectMount(
    const MountOptions& mount, ClientOptions options, RestartJournal* journal = nullptr,
    std::vector<std::shared_ptr<File>>* open_files = nullptr) {
  // The second client, which polls for the option inotify, has no state to keep.
  if (!options.keep_names) return Client::Connect(std::move(options));
  if (mount.offline)
    return ConnectOffline(std::move(options), mount.subdirectory, journal, open_files);
  if (journal == nullptr) return Client::Connect(std::move(options));
  return ConnectWithJournal(std::move(options), *journal, *open_files);
}

// Turns the default keeper off where it cannot work, so that such a mount works as without one.
void DisableKeeperIfUnsupported(const CommandLine& line, MountOptions& options) {
  if (!options.keeper || options.requires_keeper) return;
  // The daemons would have to find this program's libraries in the other namespace.
  if (!line.mount_namespace.empty()) options.keeper = false;
  const absl::Status supported = options.keeper ? CheckKeeperSupport(options) : absl::OkStatus();
  if (supported.ok()) return;
  options.keeper = false;
  PrintError(kName, StrCat("warning: mounting without a keeper: ", FromAbsl(supported.message()),
                           "; the option nokeeper silences this warning"));
}

// Runs the keeper. Its later daemons start in another working directory, so they get absolute
// paths.
int KeepMount(MountOptions options, const std::function<void()>& ready) {
  const auto absolute = [](const std::string& path) {
    std::error_code error;
    return std::filesystem::absolute(path, error).string();
  };
  if (!options.identity.empty() && options.identity != "none")
    options.applied.push_back("identity=" + absolute(options.identity));
  if (!FLAGS_log_dir.empty()) setenv("APPENDFS_LOG_DIR", absolute(FLAGS_log_dir).c_str(), 1);
  setenv("APPENDFS_CONFIG", "/dev/null", 1);

  const absl::StatusOr<int> status = RunKeeper(options, ready);
  if (!status.ok()) {
    if (!options.foreground) LOG(ERROR) << status.status().message();
    return Refuse(status.status(), kExitMountFailed);
  }
  if (WIFEXITED(*status)) return WEXITSTATUS(*status);
  const sigset_t stops = StopSignals::Set();
  if (sigismember(&stops, WTERMSIG(*status)) == 1) StopSignals::DieOf(WTERMSIG(*status));
  return kExitMountFailed;
}

// Runs a daemon that a keeper has started.
int RunSupervised(int socket) {
  prctl(PR_SET_NAME, kName);  // the keeper runs the program through a descriptor
  Program program(kName, "");
  if (program.Parse(std::vector<std::string>()) >= 0) return kExitUsage;
  absl::StatusOr<std::unique_ptr<SupervisedDaemon>> started = SupervisedDaemon::Start(socket);
  if (!started.ok()) {
    syslog(LOG_DAEMON | LOG_ERR, "%s",
           EscapeControls(FromAbsl(started.status().message())).c_str());
    return Refuse(started.status(), kExitMountFailed);
  }
  SupervisedDaemon& daemon = **started;
  const bool is_first = !daemon.inherited_mount(), detaches = !daemon.options().foreground;
  if (detaches && !is_first) DetachFromTerminal();

  std::vector<std::shared_ptr<File>> restored_files;
  const auto connect = [&](ClientOptions options) {
    const bool is_main_client = options.keep_names;
    auto client =
        ConnectMount(daemon.options(), std::move(options), &daemon.journal(), &restored_files);
    LOG_IF(ERROR, !client.ok() && is_main_client && detaches && !is_first)
        << client.status().message();
    return client;
  };
  const auto ready = [&] {
    restored_files.clear();
    if (detaches && is_first) DetachFromTerminal();
  };
  return RunMount(daemon.options(), connect, ready, &daemon);
}

int Run(const CommandLine& line) {
  const pid_t started_as = getpid();
  absl::StatusOr<MountOptions> options = OptionsOf(line);
  if (!options.ok()) return Refuse(options.status(), kExitUsage);
  absl::Status status;
  if (!line.mount_namespace.empty()) status = EnterMountNamespace(line.mount_namespace);
  if (status.ok()) status = ResolveMountpoint(*options);
  if (!status.ok()) return Refuse(status, kExitUsage);
  if (!options->remount) status = RefuseSecondMount(*options);
  if (!status.ok()) return Refuse(status, kExitMountFailed);
  if (line.fake) {
    if (line.verbose) PrintResult("would mount", *options);
    return kExitDone;
  }
  if (options->remount) return Remount(line, *options);
  WarnIfHidingFiles(options->mountpoint);
  DisableKeeperIfUnsupported(line, *options);

  const auto connect = [&options](ClientOptions client) {
    return ConnectMount(*options, std::move(client));
  };
  const auto serve = [&](const std::function<void()>& ready) {
    return options->keeper ? KeepMount(*options, ready) : RunMount(*options, connect, ready);
  };
  if (options->foreground) return serve([] { NotifySystemd("READY=1"); });
  const int code = RunInBackground(serve);
  // The daemon process returns here too, after unmounting. Only the original process prints the
  // message.
  if (line.verbose && code == kExitDone && getpid() == started_as) PrintResult("mounted", *options);
  return code;
}

}  // namespace
}  // namespace appendfs::fuse

int main(int argc, char** argv) {
  using namespace appendfs::fuse;
  if (argc == 2 && std::string_view(argv[0]) == kNotifierName) return RunNotifier(argv[1]);
  if (argc >= 3 && std::string_view(argv[1]) == kDaemonFlag)
    return RunSupervised(std::atoi(argv[2]));
  appendfs::Program program("mount.appendfs", "Mounts an AppendFS namespace on a directory.");
  CommandLine line;
  AddOptions(program, line);
  if (const int code = program.Parse(argc, argv); code >= 0) return code == 0 ? 0 : kExitUsage;
  // A keeper's daemons take their log level from the environment.
  if (const CLI::Option* level = program.app().get_option("--log-level"); level->count() > 0)
    setenv("APPENDFS_LOG_LEVEL", level->results().back().c_str(), 1);
  StopSignals::Unblock();  // stop signals may kill the process until the mount starts
  return Run(line);
}
