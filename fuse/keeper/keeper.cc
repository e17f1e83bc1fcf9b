#include "fuse/keeper/keeper.h"

#include <fcntl.h>
#include <glog/logging.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/utsname.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/os/systemd.h"
#include "common/os/unique_fd.h"
#include "common/str_cat.h"
#include "fuse/keeper/keeper_channel.h"
#include "fuse/keeper/restart_policy.h"

namespace appendfs::fuse {
namespace {

// The memory is sparse, so only the pages in use count. A queue of one-byte records takes 128 times
// its size.
constexpr uint64_t kMinSharedBytes = 64ull << 30;
constexpr uint64_t kSharedBytesPerQueuedByte = 256;

// A successor that does not serve after this time is stuck. It is long, because the daemon first
// reads the whole spool.
constexpr Duration kMaxStartTime = std::chrono::minutes(5);

constexpr char kOomScorePath[] = "/proc/self/oom_score_adj";

// The exit code of a child that could not run the program, as in a shell.
constexpr int kCannotRun = 126;

std::string DescribeExit(int status) {
  if (WIFEXITED(status) && WEXITSTATUS(status) == kCannotRun) return "could not be run";
  return WIFSIGNALED(status) ? StrCat("was ended by signal ", WTERMSIG(status))
                             : StrCat("exited with code ", WEXITSTATUS(status));
}

// Asks systemd for more time. Only the service's main process may do that.
void ExtendServiceTimeout(std::string_view state, std::chrono::milliseconds time) {
  const auto more = std::chrono::microseconds(time + std::chrono::seconds(10));
  NotifySystemd(StrCat(state, "EXTEND_TIMEOUT_USEC=", more.count()));
}

uint64_t SharedBytes(const MountOptions& options) {
  return kMinSharedBytes + std::min<uint64_t>(options.queue_bytes.value_or(0), uint64_t{1} << 36) *
                               kSharedBytesPerQueuedByte;
}

absl::StatusOr<UniqueFd> CreateSharedMemory(const MountOptions& options) {
  UniqueFd memory(memfd_create("appendfs-keeper", MFD_CLOEXEC));
  // With a file size limit, ftruncate would otherwise kill the process.
  const auto handler = std::signal(SIGXFSZ, SIG_IGN);
  const bool is_created =
      memory.get() >= 0 && ftruncate(memory.get(), static_cast<off_t>(SharedBytes(options))) == 0;
  const int error = errno;
  std::signal(SIGXFSZ, handler);
  if (!is_created) return ErrnoError("create", "the keeper's shared memory (see ulimit -f)", error);
  return memory;
}

class Keeper {
 public:
  Keeper(const MountOptions& options, const std::function<void()>& ready,
         const SuccessorCheck& check_successor)
      : options_(options),
        ready_(ready),
        check_successor_(check_successor),
        policy_(options.timeout) {}

  absl::StatusOr<int> Run() {
    APPENDFS_RETURN_IF_ERROR(Prepare());
    while (true) {
      absl::Status started = StartDaemon();
      if (!started.ok() && !device_) return started;
      LOG_IF(ERROR, !started.ok()) << started.message();
      const int status = started.ok() ? Supervise() : W_EXITCODE(1, 0);
      // Without the device, the daemon has either never mounted or has begun to unmount.
      if (!device_) return status;
      APPENDFS_RETURN_IF_ERROR(AwaitNextStart(status));
    }
  }

 private:
  absl::Status Prepare() {
    APPENDFS_RETURN_IF_ERROR(CheckKeeperSupport(options_));
    sigset_t signals;
    sigemptyset(&signals);
    for (int signal : {SIGTERM, SIGINT, SIGHUP, SIGCHLD, kRestartSignal})
      sigaddset(&signals, signal);
    sigprocmask(SIG_BLOCK, &signals, nullptr);
    std::signal(SIGCHLD, SIG_DFL);  // if the parent ignored it, waitpid would report nothing
    signals_.emplace(signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK));
    if (signals_->get() < 0) return ErrnoError("create", "a signalfd", errno);

    std::error_code error;
    installed_path_ = std::filesystem::read_symlink("/proc/self/exe", error);
    program_.emplace(open("/proc/self/exe", O_PATH | O_CLOEXEC));
    if (program_->get() < 0) return ErrnoError("open", "/proc/self/exe", errno);

    APPENDFS_ASSIGN_OR_RETURN(UniqueFd memory, CreateSharedMemory(options_));
    memory_.emplace(std::move(memory));

    // Killing the keeper would free almost no memory, and would break the mount.
    int score = 0;
    has_lowered_oom_score_ = std::ifstream(kOomScorePath) >> score && score == 0;
    if (has_lowered_oom_score_) std::ofstream(kOomScorePath) << -1000;
    ExtendServiceTimeout("", options_.connect_timeout);
    return absl::OkStatus();
  }

  std::vector<std::string> StartMessage() const {
    std::string flags;
    if (options_.foreground) flags += KeeperChannel::kForeground;
    if (!policy_.replays_requests()) flags += KeeperChannel::kFailRequests;
    if (upgrade_failed_) flags += KeeperChannel::kUpgradeFailed;
    std::vector<std::string> strings = {KeeperChannel::kStart, flags,
                                        options_.source,       options_.master,
                                        options_.subdirectory, options_.mountpoint};
    strings.insert(strings.end(), options_.applied.begin(), options_.applied.end());
    return strings;
  }

  absl::Status StartDaemon() {
    ready_at_.reset();
    forwarded_stops_ = 0;
    if (std::exchange(wants_upgrade_, false)) {
      candidate_.emplace(open(installed_path_.c_str(), O_PATH | O_CLOEXEC));
      if (candidate_->get() < 0) return ErrnoError("open", installed_path_, errno);
    }
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0)
      return ErrnoError("create", "a socket for the daemon", errno);
    channel_.emplace(UniqueFd(ends[0]));
    const UniqueFd daemon_end(ends[1]);
    std::vector<int> descriptors = {memory_->get()};
    if (device_) descriptors.push_back(device_->get());
    if (spool_) descriptors.push_back(spool_->get());
    APPENDFS_RETURN_IF_ERROR(channel_->Send(StartMessage(), descriptors));

    const pid_t keeper = getpid();
    daemon_ = fork();
    if (daemon_ < 0) return ErrnoError("start", "the daemon", errno);
    if (daemon_ == 0) ExecDaemon(keeper, daemon_end.get());
    return absl::OkStatus();
  }

  [[noreturn]] void ExecDaemon(pid_t keeper, int socket) const {
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != keeper) _exit(1);
    if (has_lowered_oom_score_) std::ofstream(kOomScorePath) << 0;
    unsetenv("NOTIFY_SOCKET");
    fcntl(socket, F_SETFD, 0);
    // The source and the mount point are there for ps(1).
    std::vector<std::string> arguments = {installed_path_, kDaemonFlag, StrCat(socket),
                                          options_.source, options_.mountpoint};
    std::vector<char*> pointers;
    for (std::string& argument : arguments) pointers.push_back(argument.data());
    pointers.push_back(nullptr);
    fexecve((candidate_ ? candidate_ : program_)->get(), pointers.data(), environ);
    _exit(kCannotRun);  // this process cannot log, because the keeper's logging thread is gone
  }

  // Handles signals and messages until the daemon has ended. Returns its wait status.
  int Supervise() {
    const Duration start_deadline = clock_.Monotonic() + kMaxStartTime;
    int socket = channel_->fd();
    while (true) {
      int status = 0;
      // As the first process of a container, the keeper also inherits a dead daemon's children.
      pid_t child = 0;
      do {
        child = waitpid(-1, &status, WNOHANG);
      } while (child > 0 && child != daemon_);
      const bool has_ended = child == daemon_;
      while (std::optional<KeeperChannel::Message> message = channel_->Receive())
        OnMessage(*message);
      if (has_ended) return status;

      const bool is_taking_over = device_ && !ready_at_;
      if (!is_taking_over) ForwardStops();
      if (is_taking_over ? stops_.count() > 1 || clock_.Monotonic() > start_deadline
                         : wants_upgrade_ && device_)
        kill(daemon_, SIGKILL);

      pollfd events[] = {{.fd = signals_->get(), .events = POLLIN, .revents = 0},
                         {.fd = socket, .events = POLLIN, .revents = 0}};
      poll(events, 2, is_taking_over ? 1000 : -1);
      if ((events[1].revents & POLLHUP) != 0) socket = -1;
      ReadSignals();
    }
  }

  void OnMessage(KeeperChannel::Message& message) {
    if (message.strings[0] == KeeperChannel::kEnding) device_.reset();
    if (message.strings[0] != KeeperChannel::kReady) return;
    ready_at_ = clock_.Monotonic();
    if (candidate_) {
      program_.emplace(std::move(*candidate_));
      candidate_.reset();
    }
    if (device_ || message.descriptors.empty()) return;
    device_.emplace(std::move(message.descriptors[0]));
    if (message.descriptors.size() > 1) spool_.emplace(std::move(message.descriptors[1]));
    ready_();
  }

  void ReadSignals() {
    signalfd_siginfo info = {};
    while (read(signals_->get(), &info, sizeof info) == sizeof info) {
      const auto signal = static_cast<int>(info.ssi_signo);
      if (signal == kRestartSignal) {
        const absl::Status can_start = check_successor_ ? check_successor_() : absl::OkStatus();
        LOG_IF(ERROR, !can_start.ok()) << can_start.message();
        if (!can_start.ok()) continue;
        wants_upgrade_ = true;
        upgrade_failed_ = false;
      } else if (signal != SIGCHLD) {
        stop_signal_ = signal;
        if (stops_.count() == 0) ExtendServiceTimeout("STOPPING=1\n", options_.timeout);
        stops_.Add(signal);
      }
    }
  }

  // The daemon may get a stop signal twice, directly and from here, if it is sent to the process
  // group or the service. So only a message makes the daemon discard its queues.
  void ForwardStops() {
    if (forwarded_stops_ == stops_.count()) return;
    if (stops_.count() > 1) channel_->Send({KeeperChannel::kDiscard}).IgnoreError();
    kill(daemon_, stop_signal_);
    forwarded_stops_ = stops_.count();
  }

  // Waits until the next daemon is due. Returns an error if there will be none.
  absl::Status AwaitNextStart(int status) {
    if (candidate_) {
      LOG(ERROR) << installed_path_ << " " << DescribeExit(status)
                 << " before it had taken over; starting the previous program again";
      candidate_.reset();
      upgrade_failed_ = true;
      return absl::OkStatus();
    }
    LOG_IF(WARNING, !wants_upgrade_) << "the daemon of " << options_.mountpoint << ", pid "
                                     << daemon_ << ", " << DescribeExit(status);
    const Duration now = clock_.Monotonic();
    RestartPolicy::Exit exit{.was_killed = WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL};
    if (ready_at_) exit.served = now - *ready_at_;
    const std::optional<Duration> delay = policy_.OnExit(exit, now);
    if (!delay || stops_.count() > 1)
      return MakeError(v1::INPUT_OUTPUT,
                       StrCat(options_.mountpoint,
                              ": its daemon does not keep running, so the mount is dead and "
                              "queued appends are lost; see the log, then run `appendfs umount ",
                              options_.mountpoint, "`"));
    poll(nullptr, 0, static_cast<int>(*delay / std::chrono::milliseconds(1)));
    ReadSignals();
    return absl::OkStatus();
  }

  const MountOptions& options_;
  const std::function<void()>& ready_;
  const SuccessorCheck& check_successor_;
  const SystemClock clock_{};
  RestartPolicy policy_;

  std::optional<UniqueFd> signals_, memory_;
  std::optional<UniqueFd> device_;  // /dev/fuse, while the mount needs a daemon
  std::optional<UniqueFd>
      spool_;  // stays the same directory, even if a later mount covers its path
  bool has_lowered_oom_score_ = false;

  std::string installed_path_;
  // The program that has last served. It stays usable when a package upgrade replaces the file.
  std::optional<UniqueFd> program_;
  std::optional<UniqueFd> candidate_;  // the installed program, until it has taken over
  bool wants_upgrade_ = false, upgrade_failed_ = false;

  StopSignalCounter stops_;
  int stop_signal_ = 0;  // the last one

  // The current daemon.
  pid_t daemon_ = 0;
  std::optional<KeeperChannel> channel_;
  std::optional<Duration> ready_at_;
  int forwarded_stops_ = 0;
};

}  // namespace

absl::Status CheckKeeperSupport(const MountOptions& options) {
  utsname system = {};
  std::pair<int, int> version;
  // Older kernels number their interrupts differently (PendingRequests::IsWaiting).
  if (uname(&system) == 0 &&
      std::sscanf(system.release, "%d.%d", &version.first, &version.second) == 2 &&
      version < std::pair(4, 20))
    return MakeError(v1::NOT_SUPPORTED, "a keeper needs Linux 4.20");
  if (access("/proc/self/exe", X_OK) != 0) return ErrnoError("run", "/proc/self/exe", errno);
  APPENDFS_ASSIGN_OR_RETURN(const UniqueFd memory, CreateSharedMemory(options));
  const uint64_t bytes = SharedBytes(options);
  void* const mapped = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, memory.get(), 0);
  if (mapped == MAP_FAILED)
    return ErrnoError("map", "the keeper's shared memory (see ulimit -v)", errno);
  munmap(mapped, bytes);
  return absl::OkStatus();
}

absl::StatusOr<int> RunKeeper(const MountOptions& options, const std::function<void()>& ready,
                              const SuccessorCheck& check_successor) {
  return Keeper(options, ready, check_successor).Run();
}

}  // namespace appendfs::fuse
