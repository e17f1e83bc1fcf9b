// mount.appendfs: mounts an AppendFS namespace. Run directly or by mount(8).
#include <fcntl.h>
#include <glog/logging.h>
#include <linux/magic.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <sys/wait.h>
#include <syslog.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/appendfs.h"
#include "client/impl/journaled_client.h"
#include "client/offline/connect_offline.h"
#include "client/rpc/load_credentials.h"
#include "client/spool/spool_side_files.h"
#include "common/config/log_queue.h"
#include "common/config/program.h"
#include "common/escape.h"
#include "common/os/standard_descriptors.h"
#include "common/os/systemd.h"
#include "common/os/unique_fd.h"
#include "common/status.h"
#include "common/str_cat.h"
#include "common/util/path_prefix.h"
#include "fuse/daemon/login_session.h"
#include "fuse/daemon/mount_process.h"
#include "fuse/daemon/stop_signals.h"
#include "fuse/inotify/notifier.h"
#include "fuse/inotify/notifier_process.h"
#include "fuse/keeper/keeper.h"
#include "fuse/kernel/kernel_flags.h"
#include "fuse/state/default_options.h"
#include "fuse/state/options.h"

namespace appendfs::fuse {
namespace {

constexpr char kName[] = "mount.appendfs";
constexpr int kSystemError = 2;

void PostToSyslog(int priority, std::string_view message) {
  LogQueue::Post([priority, text = EscapeControls(message)] {
    syslog(LOG_DAEMON | priority, "%s", text.c_str());
  });
}

class SyslogSink final : public google::LogSink {
 public:
  void send(google::LogSeverity severity, const char*, const char* file, int line,
            const google::LogMessageTime&, const char* message, size_t length) override {
    if (severity < google::GLOG_WARNING) return;
    PostToSyslog(severity == google::GLOG_WARNING ? LOG_WARNING : LOG_ERR,
                 StrCat(file, ":", line, " ", std::string_view(message, length)));
  }
};

// Returns true if the child reports readiness, and false if it exits first. Forwards stop signals
// to it meanwhile.
bool AwaitReady(int from_child, pid_t child) {
  const sigset_t set = StopSignals::Set();
  const UniqueFd signals(signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK));
  while (true) {
    pollfd events[] = {{.fd = from_child, .events = POLLIN, .revents = 0},
                       {.fd = signals.get(), .events = POLLIN, .revents = 0}};
    if (poll(events, 2, -1) < 0 && errno != EINTR) return false;
    signalfd_siginfo stop = {};
    if ((events[1].revents & POLLIN) != 0 && read(signals.get(), &stop, sizeof stop) > 0)
      kill(child, static_cast<int>(stop.ssi_signo));
    char byte = 0;
    if (events[0].revents != 0) return Retry([&] { return read(from_child, &byte, 1); }) == 1;
  }
}

int ExitCodeOf(pid_t child) {
  int status = 0;
  Retry([&] { return waitpid(child, &status, 0); });
  const sigset_t stops = StopSignals::Set();
  if (WIFSIGNALED(status) && sigismember(&stops, WTERMSIG(status)) == 1)
    StopSignals::DieOf(WTERMSIG(status));
  return WIFEXITED(status) && WEXITSTATUS(status) != 0 ? WEXITSTATUS(status) : kSystemError;
}

// Redirects logging to syslog, and releases the terminal and the working directory. Call it once.
void DetachFromTerminal() {
  static SyslogSink sink;
  LogQueue::Flush();  // while the messages still reach the terminal
  openlog("mount.appendfs", LOG_PID, LOG_DAEMON);
  google::AddLogSink(&sink);
  if (chdir("/") != 0) PLOG(WARNING) << "chdir /";
  const int null = open("/dev/null", O_RDWR | O_CLOEXEC);
  if (null < 0) return;
  for (int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) dup2(null, fd);
  close(null);
}

bool IsAutomountPoint(const std::string& path) {
  struct statfs file_system = {};
  return statfs(path.c_str(), &file_system) == 0 && file_system.f_type == AUTOFS_SUPER_MAGIC;
}

// Daemonizes: runs `serve` in a child process that is detached from the terminal, and returns the
// exit code for the calling process. The parent gets 0 as soon as `serve` calls `ready`, or else
// the code that `serve` returned. Until `ready`, the child writes to the parent's standard error;
// afterwards, warnings and errors go to syslog. A stop signal (StopSignals) that the parent gets
// before then is forwarded to the child, and if the child dies of it, so does the parent. The child
// closes all inherited descriptors. Must be called before any thread is started.
int RunInBackground(const std::string& mountpoint,
                    const std::function<int(const std::function<void()>& ready)>& serve) {
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0) {
    std::perror("mount.appendfs: pipe");
    return kSystemError;
  }
  StopSignals::Block();  // from here on, the parent forwards stop signals to the child
  const pid_t child = fork();
  if (child < 0) {
    std::perror("mount.appendfs: fork");
    return kSystemError;
  }
  if (child == 0) {
    close(ends[0]);
    CloseInheritedDescriptors();
    // autofs lets only the automounter's process group pass. Any other would wait for the mount
    // that this process is about to make.
    if (!IsAutomountPoint(mountpoint)) setsid();
    return serve([write_end = ends[1]] {
      DetachFromTerminal();
      [[maybe_unused]] const ssize_t written = write(write_end, "+", 1);
      close(write_end);
    });
  }
  close(ends[1]);
  const UniqueFd from_child(ends[0]);
  return AwaitReady(from_child.get(), child) ? 0 : ExitCodeOf(child);
}

// The arguments of mount.appendfs, given by a user or by mount(8).
struct CommandLine {
  // A mount option that is also a flag, an environment variable and a configuration key.
  struct NamedOption {
    const char* name;
    const char* help;
    std::string value;
  };

  std::string source, mountpoint, mount_namespace;
  std::vector<std::string> lists;  // the comma-separated option lists given with -o
  std::vector<NamedOption> named;
  bool logger = false, lines = false;
  bool allow_other = false, read_only = false, inotify = false, keeper = false, sloppy = false;
  bool ignored = false;
  std::string ignored_type;
  bool fake = false, foreground = false, debug = false, verbose = false;
};

// Registers the options with `program`. `line` must outlive Program::Parse, which fills it.
void AddOptions(Program& program, CommandLine& line) {
  program
      .AddArgument("source", line.source,
                   "host:port[/sub/directory], or a saved cluster's name for host:port")
      .Required();
  program.AddArgument("mountpoint", line.mountpoint, "An existing directory").Required();
  program.AddArgument("-o", line.lists, "Mount options, separated by commas").Repeated();
  program.AddSwitch("-F,--foreground", line.foreground, "Stay in the foreground");
  program.AddSwitch("-d,--debug", line.debug, "Trace every request; implies -F");
  program.AddSwitch("-f,--fake", line.fake, "Check everything but do not mount");
  program.AddSwitch("-v,--verbose", line.verbose, "Print what was mounted");
  program.AddSwitch("-s,--sloppy", line.sloppy, "Ignore unknown mount options");
  program.AddArgument("-N,--namespace", line.mount_namespace,
                      "Mount in the mount namespace of this file, as /proc/PID/ns/mnt");
  program.AddSwitch("-n", line.ignored, "Ignored: mount(8) passes it");
  program.AddArgument("-t", line.ignored_type, "Ignored: mount(8) passes it");
  line.named = {
      {"ack", "What write(2) and fsync(2) wait for: buffered, commit or spool (default: buffered)"},
      {"timeout", "Timeout of every request, after which it fails with EIO (default: 30s)"},
      {"connect-timeout", "Timeout of the first connection (default: 5s)"},
      {"entry-timeout",
       "Seconds for which the kernel caches directory entries (default: 1 for directories, 0 for "
       "files; listed entries until they change)"},
      {"attr-timeout",
       "Seconds for which the kernel caches attributes (default: until they change)"},
      {"queue", "Maximum size of unacknowledged appends, such as 64M"},
      {"readahead", "Read-ahead per sequentially read file, such as 8M"},
      {"cache", "Size of the read cache, such as 64M; 0 disables it"},
      {"spool",
       "Local directory that buffers appends while the cluster is unavailable (default: none)"},
      {"spool-size", "Maximum size of the spool (default: 10G)"},
      {"cluster", "UUID of the cluster; any other is refused"},
      {"identity",
       "Identity file for a closed (mutual TLS) cluster, or none (default: the saved one)"},
      {"metrics", "host:port on which to serve /metrics for Prometheus (default: none)"},
  };
  for (CommandLine::NamedOption& option : line.named)
    program.Add(std::string("--") + option.name, option.value, option.help);
  program.AddFlag("--logger", line.logger,
                  "Keep appends on this host's disk while the cluster is unreachable; stands for "
                  "a spool, offline and ack=spool");
  program.AddFlag("--lines", line.lines,
                  "End records at newlines, so that hosts never tear each other's lines (default; "
                  "-o nolines turns it off)");
  program.AddFlag("--allow-other", line.allow_other,
                  "Allow access by other users (default for root)");
  program.AddFlag("--read-only", line.read_only, "Mount read-only");
  program.AddFlag(
      "--inotify", line.inotify,
      "Fail if the mount cannot emit inotify events for changes made on other hosts. By "
      "default it emits them where it can; -o noinotify turns that off");
  program.AddFlag("--keeper", line.keeper,
                  "Fail if no keeper can run. By default a keeper preserves the open files when "
                  "the daemon crashes or is upgraded; -o nokeeper turns it off");
}

// Converts the command line to mount options. An option in -o overrides the flag of the same name.
absl::StatusOr<MountOptions> OptionsOf(const CommandLine& line) {
  MountOptions options;
  options.mountpoint = line.mountpoint;
  options.sloppy = line.sloppy;
  for (const auto& [is_set, name] :
       {std::pair(line.allow_other, "allow_other"), std::pair(line.read_only, "ro"),
        std::pair(line.inotify, "inotify"), std::pair(line.keeper, "keeper"),
        std::pair(line.logger, "logger"), std::pair(line.lines, "lines")})
    if (is_set) APPENDFS_RETURN_IF_ERROR(ApplyOption(name, std::nullopt, options));
  APPENDFS_RETURN_IF_ERROR(ParseSource(line.source, options));
  for (const CommandLine::NamedOption& option : line.named) {
    std::string name = option.name;
    std::replace(name.begin(), name.end(), '-', '_');
    if (!option.value.empty()) APPENDFS_RETURN_IF_ERROR(ApplyOption(name, option.value, options));
  }
  for (const std::string& list : line.lists) APPENDFS_RETURN_IF_ERROR(ApplyOptions(list, options));
  // The option logger may still add a spool, which depends on the mount point.
  if (!options.logger) APPENDFS_RETURN_IF_ERROR(CheckConsistency(options));
  if (line.debug) APPENDFS_RETURN_IF_ERROR(ApplyOption("debug", std::nullopt, options));
  options.foreground = options.foreground || line.foreground || options.debug;
  return options;
}

int Refuse(const absl::Status& status, int code) {
  PrintError(kName, std::string(status.message()));
  return code;
}

void Warn(std::string_view text) { PrintError(kName, StrCat("warning: ", text)); }

void PrintResult(const char* what, const MountOptions& options) {
  std::printf("%s: %s %s on %s\n", kName, what, EscapeControls(options.source).c_str(),
              EscapeControls(options.mountpoint).c_str());
}

int Remount(const CommandLine& line, const MountOptions& options) {
  for (const std::string& list : line.lists)
    if (const absl::Status changed = ChangeMountFlags(options.mountpoint, list); !changed.ok())
      return Refuse(changed, kExitMountFailed);
  MountOptions given;  // without those from the environment and the configuration file
  given.sloppy = true;
  for (const std::string& list : line.lists) ApplyOptions(list, given).IgnoreError();
  std::string unchanged;
  for (const std::string& option : given.applied)
    if (!IsMountFlag(option) && option != "remount" && option != "allow_other")
      unchanged += StrCat(unchanged.empty() ? "" : ",", option);
  // This is no error, because mount(8) adds the options in fstab to every remount.
  if (!unchanged.empty())
    Warn(StrCat("a remount changes only flags such as ro and noexec, and does not apply ",
                unchanged, "; to change those, unmount and mount again"));
  return kExitDone;
}

void WarnOfIneffectiveOptions(const MountOptions& options) {
  for (const std::string& option : options.ineffective)
    Warn(StrCat("option ", option, " has no effect on AppendFS; remove it"));
  // The notifier needs mount_setattr(2) for its writable copy of a read-only mount.
  if (options.inotify && options.read_only &&
      syscall(SYS_mount_setattr, -1, "", 0, nullptr, 0) != 0 && errno == ENOSYS)
    Warn(
        "option inotify delivers no events on a read-only mount before Linux 5.12; mount "
        "without ro, or let the watcher poll");
}

// Returns an error if the option `inotify` was given, but no notifier can run.
absl::Status CheckInotifySupport(const MountOptions& options) {
  absl::Status status = MakeError(v1::ACCESS_DENIED, StrCat("this is uid ", geteuid()));
  if (geteuid() == 0) status = NotifierProcess(options.mountpoint, options.timeout).Start();
  // A host's programs must be able to log, even without events.
  if (status.ok() || (options.logger && geteuid() == 0)) return absl::OkStatus();
  return MakeError(ReasonOf(status),
                   StrCat("option inotify needs root outside a user namespace (",
                          FromAbsl(status.message()), "); mount as root or without the option"));
}

absl::Status CheckLogDirectory(const MountOptions& options) {
  if (FLAGS_log_dir.empty()) return absl::OkStatus();
  std::error_code error;
  const std::string directory = std::filesystem::canonical(FLAGS_log_dir, error).string();
  if (error || !IsAtOrBelow(directory, options.mountpoint)) return absl::OkStatus();
  return MakeError(v1::INVALID, StrCat("--log-dir ", directory,
                                       " is below the mount point, so the mount would keep "
                                       "itself busy; choose a local directory"));
}

// Returns an error if a new daemon would refuse to start because of a local file. The running
// daemon has opened these files long ago, and is not affected.
absl::Status CheckSuccessorCanStart(const MountOptions& options) {
  absl::Status status = FindOwnIdentity(options.master, options.identity, v1::ROLE_MOUNT).status();
  if (status.ok() && !options.spool.empty()) {
    status = SpoolSideFiles::Open(options.spool, options.spool_descriptor).status();
    // The running daemon may have removed a file in the middle of the check.
    if (HasReason(status, v1::NO_ENTRY)) status = absl::OkStatus();
  }
  if (status.ok()) return status;
  return MakeError(v1::INVALID, StrCat(options.mountpoint,
                                       ": not restarted, because a new daemon could not start: ",
                                       FromAbsl(status.message())));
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
  Warn(StrCat("mounting without a keeper: ", FromAbsl(supported.message()),
              "; the option nokeeper silences this warning"));
}

// Runs the keeper. Its later daemons start in another working directory, so they get absolute
// paths.
int KeepMount(MountOptions options, const std::function<void()>& ready) {
  const auto absolute = [](const std::string& path) {
    std::error_code error;
    return std::filesystem::absolute(path, error).string();
  };
  if (!options.identity.empty() && options.identity != "none") {
    options.identity = absolute(options.identity);
    options.applied.push_back("identity=" + options.identity);
  }
  if (!FLAGS_log_dir.empty()) setenv("APPENDFS_LOG_DIR", absolute(FLAGS_log_dir).c_str(), 1);
  setenv("APPENDFS_CONFIG", "/dev/null", 1);

  const absl::StatusOr<int> status =
      RunKeeper(options, ready, [&options] { return CheckSuccessorCanStart(options); });
  if (!status.ok()) {
    if (!options.foreground) LOG(ERROR) << status.status().message();
    return Refuse(status.status(), kExitMountFailed);
  }
  if (WIFEXITED(*status)) return WEXITSTATUS(*status);
  const sigset_t stops = StopSignals::Set();
  LogQueue::Flush();
  if (sigismember(&stops, WTERMSIG(*status)) == 1) StopSignals::DieOf(WTERMSIG(*status));
  return kExitMountFailed;
}

// Runs a daemon that a keeper has started.
int RunSupervised(int socket) {
  prctl(PR_SET_NAME, kName);  // the keeper runs the program through a descriptor
  Program program(kName, "");
  if (program.Parse(std::vector<std::string>()) >= 0) return kExitUsage;
  absl::StatusOr<std::unique_ptr<SupervisedDaemon>> started = SupervisedDaemon::Start(socket);
  LogQueue::Enable();
  if (!started.ok()) {
    PostToSyslog(LOG_ERR, FromAbsl(started.status().message()));
    return Refuse(started.status(), kExitMountFailed);
  }
  SupervisedDaemon& daemon = **started;
  daemon.check_successor = [&daemon] { return CheckSuccessorCanStart(daemon.options()); };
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
  const bool requires_inotify = options->inotify;
  if (status.ok() && !options->remount) {
    // In another namespace, the notifier might not find this program's libraries.
    const bool can_notify = line.mount_namespace.empty() && CanRunNotifier(options->read_only);
    status = ApplyDefaultOptions(*options, can_notify);
    if (status.ok()) status = CheckConsistency(*options);
  }
  if (status.ok()) status = CheckLogDirectory(*options);
  if (!status.ok()) return Refuse(status, kExitUsage);
  if (!options->remount) status = RefuseSecondMount(*options);
  // `mount -a` skips what is mounted, but not if it has turned the source into a path.
  if (!status.ok() && line.source != options->source) return kExitDone;
  if (!status.ok()) return Refuse(status, kExitMountFailed);
  if (line.fake) {
    if (line.verbose) PrintResult("would mount", *options);
    return kExitDone;
  }
  if (options->remount) return Remount(line, *options);
  if (requires_inotify) status = CheckInotifySupport(*options);
  if (!status.ok()) return Refuse(status, kExitMountFailed);
  WarnIfHidingFiles(options->mountpoint);
  WarnOfIneffectiveOptions(*options);
  DisableKeeperIfUnsupported(line, *options);

  const auto connect = [&options](ClientOptions client) {
    return ConnectMount(*options, std::move(client));
  };
  const bool leaves_session =
      !options->foreground && line.mount_namespace.empty() && IsRootInLoginSession();
  const auto serve = [&](const std::function<void()>& ready) {
    if (const absl::Status moved =
            leaves_session ? MoveToOwnScope(options->mountpoint) : absl::OkStatus();
        !moved.ok())
      Warn(StrCat(
          "the mount will end with this login session, at shutdown before the services "
          "that use it (",
          FromAbsl(moved.message()), "); add it to /etc/fstab, and mount it with systemctl start"));
    LogQueue::Enable();
    return options->keeper ? KeepMount(*options, ready) : RunMount(*options, connect, ready);
  };
  if (options->foreground) return serve([] { NotifySystemd("READY=1"); });
  const int code = RunInBackground(options->mountpoint, serve);
  // The daemon process returns here too, after unmounting.
  if (code != kExitDone || getpid() != started_as) return code;
  if (const absl::Status marked = leaves_session ? MarkAsNetworkMount(*options) : absl::OkStatus();
      !marked.ok())
    Warn(StrCat("systemd may stop the network before this mount (", FromAbsl(marked.message()),
                "); add it to /etc/fstab with the option _netdev"));
  if (line.verbose) PrintResult("mounted", *options);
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
  if (const std::string level = program.chosen_log_level(); !level.empty())
    setenv("APPENDFS_LOG_LEVEL", level.c_str(), 1);
  StopSignals::Unblock();  // stop signals may kill the process until the mount starts
  return Run(line);
}
