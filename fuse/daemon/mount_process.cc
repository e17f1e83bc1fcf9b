#include "fuse/daemon/mount_process.h"

#include <fcntl.h>
#include <glog/logging.h>
#include <sched.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <climits>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "client/appendfs.h"
#include "client/spool/spool_directory.h"
#include "common/config/log_queue.h"
#include "common/config/program.h"
#include "common/escape.h"
#include "common/executor.h"
#include "common/os/mount_point_guard.h"
#include "common/os/mount_table.h"
#include "common/os/spool_location.h"
#include "common/os/systemd.h"
#include "common/os/trusted_directory.h"
#include "common/os/unique_fd.h"
#include "common/status.h"
#include "common/str_cat.h"
#include "common/util/path_prefix.h"
#include "common/util/units.h"
#include "fuse/daemon/control_service.h"
#include "fuse/daemon/mount_metrics.h"
#include "fuse/daemon/session.h"
#include "fuse/daemon/stop_signals.h"
#include "fuse/inotify/inotify_relay.h"
#include "fuse/inotify/watch_warner.h"
#include "fuse/keeper/keeper.h"
#include "fuse/keeper/restore_handles.h"
#include "fuse/kernel/kernel_flags.h"
#include "fuse/kernel/request_timeout_guard.h"
#include "fuse/state/mount_state.h"
#include "fuse/state/options.h"

namespace appendfs::fuse {
namespace {

// Initial size of the read cache if the option is not set. Rereading 1 GiB runs at 5.2-6.3 GB/s
// from this cache, and at 1.7-2.1 GB/s from the chunkservers' page cache. The cost is paid once:
// while the cache allocates new memory, a cold read is a third slower in a virtual machine, where
// the host has to provide that memory too.
constexpr uint64_t kCacheBytes = 64ull << 20;
// The client learns of changed rights every few seconds.
constexpr Duration kPollInterval = std::chrono::seconds(1);
// Each message costs every replica a sync, and a fleet's hosts write a few lines at a time.
constexpr std::chrono::milliseconds kLoggerMessageInterval{100};
// What a daemon needs after its last appends, to close its sessions without an answer.
constexpr Duration kExitAllowance = std::chrono::seconds(15);

absl::Status UnsuitableError(const std::string& directory, std::string_view why) {
  return MakeError(v1::INVALID, StrCat("spool ", directory, ": ", why));
}

absl::Status CheckSuitable(const MountOptions& options) {
  const std::string& directory = options.spool;
  char path[PATH_MAX];
  struct stat status = {};
  if (realpath(directory.c_str(), path) == nullptr || stat(path, &status) != 0)
    return ErrnoError("spool", directory, errno);
  if (!S_ISDIR(status.st_mode)) return UnsuitableError(directory, "it is not a directory");
  if (IsAtOrBelow(path, options.mountpoint))
    return UnsuitableError(directory, "it is below the mount point, and would be hidden");
  if (const absl::StatusOr<std::vector<MountEntry>> table = ReadMountTable(); table.ok())
    for (const MountEntry& mount : *table)
      if (mount.device == StrCat(major(status.st_dev), ":", minor(status.st_dev)))
        return UnsuitableError(directory, StrCat("it is on the AppendFS mount ", mount.mountpoint,
                                                 ", and has to be on a disk of this host"));
  if (access(path, W_OK | X_OK) != 0) return ErrnoError("write to the spool", directory, errno);
  struct statvfs disk = {};
  if (statvfs(path, &disk) != 0) return ErrnoError("read the disk size of", directory, errno);
  const uint64_t disk_bytes = uint64_t{disk.f_blocks} * disk.f_frsize;
  const uint64_t spool_bytes = options.spool_size.value_or(ClientOptions().spool_bytes);
  if (disk_bytes < spool_bytes)
    return UnsuitableError(
        directory,
        StrCat("its disk has ", BytesToString(disk_bytes), ", but the spool may grow to ",
               BytesToString(spool_bytes), ": choose another disk, or lower spool_size"));
  return absl::OkStatus();
}

// Creates the directory of the `spool` option if it is missing. Returns an error if it is
// unsuitable: not a directory, not writable, controlled by another user, on any AppendFS mount, or
// on a disk that is smaller than the spool's size limit. The client library validates the
// directory's contents.
absl::Status PrepareSpoolDirectory(const MountOptions& options) {
  const char* const directory = options.spool.c_str();
  if (options.spool == DefaultSpoolDirectory(options.mountpoint)) {
    // The check below reports a failure. The mode must not depend on the umask, as it would fail
    // that check.
    std::filesystem::path parent;
    for (const auto& part : std::filesystem::path(options.spool).parent_path())
      mkdir((parent /= part).c_str(), 0755);
  }
  // Check before creating anything. The client library checks again, on the descriptor that it
  // uses.
  absl::Status parents;
  absl::Status trusted = OpenTrustedDirectory(options.spool, geteuid(), &parents).status();
  if (HasReason(trusted, v1::NO_ENTRY)) trusted = parents;
  if (HasReason(trusted, v1::NOT_PERMITTED))
    return UnsuitableError(options.spool, FromAbsl(trusted.message()));
  // The directory is private, because the spool can hold data of any file.
  const bool is_new = mkdir(directory, 0700) == 0;
  if (!is_new && errno != EEXIST)
    return ErrnoError("create the spool directory", options.spool, errno);
  absl::Status suitable = CheckSuitable(options);
  if (!suitable.ok() && is_new) rmdir(directory);
  return suitable;
}

// umount(8) returns before the daemon has released its spool, which can take the mount's timeout
// during an outage. The client library reports a spool that stays locked.
void AwaitUnmountedDaemon(const MountOptions& options) {
  if (!IsSpoolOfUnmountedDaemon(options.spool)) return;
  LOG(WARNING) << "waiting for the previous mount to release the spool " << options.spool;
  const auto end = std::chrono::steady_clock::now() + options.timeout + kExitAllowance;
  while (IsSpoolOfUnmountedDaemon(options.spool) && std::chrono::steady_clock::now() < end)
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
}

// Makes the mount of a read-only guest (restricted client) writable when the guest gains more
// rights. Such a guest is mounted read-only, so that the kernel rejects writes and allows programs
// to map files. Polls the client on its own thread.
class GuestRightsMonitor {
 public:
  // `client` and `mountpoint` must outlive this object.
  GuestRightsMonitor(const Client& client, const std::string& mountpoint);

 private:
  void Poll();

  const Client& client_;
  const std::string& mountpoint_;
  // The polling thread. Declared last, because its tasks use the other members.
  const std::unique_ptr<Executor> thread_;
};

GuestRightsMonitor::GuestRightsMonitor(const Client& client, const std::string& mountpoint)
    : client_(client), mountpoint_(mountpoint), thread_(MakeThreadExecutor("guest-rights")) {
  thread_->Post([this] { Poll(); });
}

void GuestRightsMonitor::Poll() {
  if (client_.is_read_only()) return thread_->PostAfter(kPollInterval, [this] { Poll(); });
  const absl::Status changed = ChangeMountFlags(mountpoint_, "rw");
  if (changed.ok())
    LOG(INFO) << "this host is no longer read-only: " << mountpoint_ << " is writable";
  else
    LOG(WARNING) << "this host is no longer read-only, but must unmount and mount again to write: "
                 << changed.message();
}

int Fail(const absl::Status& status) {
  PrintError("mount.appendfs", std::string(status.message()));
  LogQueue::Flush();  // the caller may end the process with _exit
  return kExitMountFailed;
}

ClientOptions ToClientOptions(const MountOptions& options) {
  ClientOptions result;
  result.keep_names = true;
  result.master = options.master;
  result.cluster_uuid = options.cluster_uuid;
  result.identity = options.identity;
  char host[256] = "";
  gethostname(host, sizeof host - 1);
  result.description = StrCat("mount ", options.mountpoint, " on ", host);
  result.timeout = options.timeout;
  result.connect_timeout = options.connect_timeout;
  if (options.queue_bytes) result.queue_bytes = *options.queue_bytes;
  if (options.readahead_bytes) result.readahead_bytes = *options.readahead_bytes;
  result.cache_bytes = options.cache_bytes.value_or(kCacheBytes);
  result.cache_grows = !options.cache_bytes;
  result.spool_directory = options.spool;
  result.spool_descriptor = options.spool_descriptor;
  result.keep_removed = options.keep_removed;
  if (options.logger) result.message_interval = kLoggerMessageInterval;
  if (options.spool_size) result.spool_bytes = *options.spool_size;
  return result;
}

// Returns the options of the client that polls the sizes of watched files (GrowthPoller). It caches
// nothing and therefore takes no leases. Its timeout is short because the next poll is a retry.
ClientOptions ToPollingClientOptions(const Client& client) {
  ClientOptions result;
  result.master = client.options().master;
  result.cluster_uuid = client.cluster_uuid();
  result.identity = client.options().identity;
  result.description = StrCat("inotify for ", client.options().description);
  result.timeout = result.connect_timeout = std::chrono::seconds(2);
  return result;
}

absl::StatusOr<InodeId> FindRoot(Client& client, const MountOptions& options) {
  if (options.subdirectory == "/") return client.root();
  const absl::StatusOr<FileStatus> status = client.Resolve(options.subdirectory);
  if (!status.ok())
    return MakeError(ReasonOf(status.status()), StrCat("cannot mount ", options.source, ": ",
                                                       FromAbsl(status.status().message())));
  if (status->type != v1::DIRECTORY)
    return MakeError(v1::NOT_DIRECTORY, StrCat("cannot mount ", options.source, ": ",
                                               options.subdirectory, " is not a directory"));
  return status->inode;
}

// Makes the OOM killer prefer other processes, because killing the daemon breaks the open files of
// every program on the mount. An adjustment set by the administrator is preserved. Only root can
// lower the score.
void LowerOomScore() {
  constexpr char kPath[] = "/proc/self/oom_score_adj";
  int set = 0;
  if (std::ifstream(kPath) >> set && set == 0) std::ofstream(kPath) << -500;
}

// Asks systemd to extend its start or stop timeout, which may be shorter than the mount's.
void ExtendSystemdTimeout(std::string_view state, std::chrono::milliseconds time) {
  const auto more = std::chrono::microseconds(time + std::chrono::seconds(10));
  NotifySystemd(StrCat(state, "EXTEND_TIMEOUT_USEC=", more.count()));
}

// Handles a stop signal. The first one interrupts the requests that occupy threads and starts
// flushing the queues. The second one also discards the queued appends. A daemon with a keeper may
// get each signal twice, so it leaves the counting to the keeper.
void OnStopSignal(MountState& state, Session& session, const SupervisedDaemon* supervised,
                  StopSignalCounter& counter, int signal) {
  counter.Add(signal);
  const absl::Status why = WithErrnoOf(
      v1::INPUT_OUTPUT, MakeError(v1::INTERRUPTED, "the mount's daemon received a stop signal"));
  if (!state.unmounting.exchange(true)) {
    LOG(INFO) << "signal " << signal << ": flushing and unmounting";
    ExtendSystemdTimeout("STOPPING=1\n", state.options.timeout);
    state.calls->Interrupt(why, CallTracker::Which::kOnThread);
    session.Stop();
  }
  if (supervised == nullptr ? counter.count() > 1 : supervised->TakeDiscardRequest()) {
    LOG(WARNING) << "signal " << signal << " again: discarding the queued appends";
    state.client.GiveUpAppends(why);
  }
}

std::unique_ptr<RequestTimeoutGuard> StartRequestTimeoutGuard(MountState& state) {
  const std::optional<Duration> kernel_timeout = RequestTimeoutGuard::KernelTimeout();
  if (!kernel_timeout) return nullptr;
  auto timeout_guard = std::make_unique<RequestTimeoutGuard>(
      *state.calls, *kernel_timeout, state.journal == nullptr ? nullptr : &state.journal->requests);
  if (state.options.timeout > timeout_guard->max_age())
    LOG(WARNING) << "requests time out after " << ToSeconds(timeout_guard->max_age())
                 << " s instead of the configured " << ToSeconds(state.options.timeout)
                 << " s, because the kernel aborts a mount if a request takes "
                 << ToSeconds(*kernel_timeout) << " s (sysctl fs.fuse.max_request_timeout)";
  return timeout_guard;
}

// Mounts, and then lifts the write protection that `appendfs umount --dead` has left on the mount
// point. Lifting it at the unmount would be too late: umount(8) does not wait for the daemon.
absl::StatusOr<std::unique_ptr<Session>> MountAndReleaseGuard(MountState& state,
                                                              RequestFilter* filter,
                                                              SupervisedDaemon* supervised) {
  const std::string& path = state.options.mountpoint;
  const UniqueFd covered = OpenMountPoint(path);
  APPENDFS_ASSIGN_OR_RETURN(std::unique_ptr<Session> session,
                            Session::Mount(state, filter, supervised));
  if (const absl::Status released = ReleaseMountPoint(covered, path).status(); !released.ok())
    LOG(WARNING) << "the directory below the mount stays write-protected: " << released.message();
  return session;
}

// Continues the mount of an earlier daemon. Exits after an error, because a client that shuts down
// in the usual way would close the session and fail the queues that the next daemon needs.
std::unique_ptr<Session> TakeOver(MountState& state, RequestFilter* filter,
                                  SupervisedDaemon& supervised) {
  if (const absl::Status restored = RestoreHandles(state); !restored.ok()) _exit(Fail(restored));
  absl::StatusOr<std::unique_ptr<Session>> session = Session::Resume(state, filter, supervised);
  if (!session.ok()) _exit(Fail(session.status()));
  return *std::move(session);
}

// Returns null if there is no control socket, which the mount works without.
std::unique_ptr<ControlServer> StartControlServer(MountState& state,
                                                  const SupervisedDaemon* supervised) {
  absl::StatusOr<std::unique_ptr<ControlServer>> control =
      ControlServer::Start(state, supervised == nullptr ? nullptr : supervised->check_successor);
  if (control.ok()) return *std::move(control);
  LOG(WARNING) << "no control socket, appendfs mount-stats and abort will not work: "
               << control.status().message();
  return nullptr;
}

}  // namespace

absl::Status ResolveMountpoint(MountOptions& options) {
  char path[PATH_MAX];
  if (realpath(options.mountpoint.c_str(), path) == nullptr)
    return ErrnoError("mount point", options.mountpoint, errno);
  options.mountpoint = path;
  if (options.remount) return absl::OkStatus();
  struct stat status = {};
  if (stat(path, &status) != 0) {
    const int error = errno;
    if (error == ENOTCONN)
      return MakeError(
          v1::INVALID,
          StrCat("mount point ", path,
                 ": the daemon of an earlier mount died; remove that mount first (appendfs umount ",
                 path, ")"));
    return ErrnoError("mount point", path, error);
  }
  if (!S_ISDIR(status.st_mode))
    return MakeError(v1::NOT_DIRECTORY, StrCat("mount point ", path, " is not a directory"));
  return absl::OkStatus();
}

absl::Status RefuseSecondMount(const MountOptions& options) {
  const absl::StatusOr<std::vector<MountEntry>> table = ReadMountTable();
  // Skip the check if the mount table is unreadable, for example without /proc.
  if (!table.ok()) return absl::OkStatus();
  const std::optional<MountEntry> there = FindMount(*table, options.mountpoint);
  MountOptions first;
  if (!there || !ParseSource(there->source, first).ok() || first.master != options.master ||
      first.subdirectory != options.subdirectory)
    return absl::OkStatus();
  return MakeError(v1::ENTRY_EXISTS,
                   StrCat(options.source, " is already mounted on ", options.mountpoint,
                          "; `appendfs umount ", options.mountpoint, "` unmounts it"));
}

void WarnIfHidingFiles(const std::string& mountpoint) {
  std::error_code unreadable;
  const std::filesystem::directory_iterator first(mountpoint, unreadable);
  if (first == std::filesystem::directory_iterator()) return;
  std::fprintf(stderr,
               "mount.appendfs: warning: %s is not empty (it contains '%s'), and the mount hides "
               "these files; restart programs that have them open, or their lines stay on the "
               "local disk\n",
               EscapeControls(mountpoint).c_str(),
               EscapeControls(first->path().filename().string()).c_str());
}

absl::Status EnterMountNamespace(const std::string& path) {
  const UniqueFd file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.get() < 0 || setns(file.get(), CLONE_NEWNS) != 0)
    return ErrnoError("enter the mount namespace", path, errno);
  return absl::OkStatus();
}

int RunMount(MountOptions options, const Connector& connect, const std::function<void()>& ready,
             SupervisedDaemon* supervised) {
  const std::optional<SupervisedDaemon::Mount> inherited =
      supervised == nullptr ? std::nullopt : supervised->inherited_mount();
  StopSignals stop_signals;
  LowerOomScore();
  ExtendSystemdTimeout("", options.connect_timeout);
  if (!options.spool.empty() && !inherited) {
    if (absl::Status fit = PrepareSpoolDirectory(options); !fit.ok()) return Fail(fit);
    AwaitUnmountedDaemon(options);
  }
  absl::StatusOr<UniqueFd> spool =
      options.spool.empty() ? UniqueFd(-1)
                            : HoldSpoolDirectory(options.spool, options.spool_descriptor);
  if (!spool.ok()) return Fail(spool.status());
  options.spool_descriptor = spool->get();
  absl::StatusOr<std::unique_ptr<Client>> client = connect(ToClientOptions(options));
  if (!client.ok()) return Fail(client.status());
  const absl::StatusOr<InodeId> root = inherited ? inherited->root : FindRoot(**client, options);
  if (!root.ok()) return Fail(root.status());
  const bool reads_only_for_now =
      inherited ? inherited->reads_only_for_now : !options.read_only && (*client)->is_read_only();
  options.read_only |= reads_only_for_now;

  std::unique_ptr<Session> session;  // the session must outlive the client, for deferred replies
  int code = kExitDone;
  {
    MountState state(**client, options, *root,
                     supervised == nullptr ? nullptr : &supervised->journal());
    if (!inherited)
      if (const absl::StatusOr<FileStatus> top = (*client)->Stat(*root); top.ok())
        state.root_status.Set(*top);
    state.upgrade_failed = supervised != nullptr && supervised->upgrade_failed();
    state.on_serving = [&] {
      ready();
      if (supervised != nullptr)
        supervised->ReportReady(session->device(), options.spool_descriptor);
      LOG(INFO) << (inherited ? "took over " : "mounted ") << options.source << " on "
                << options.mountpoint << " client=" << (*client)->id();
    };
    std::unique_ptr<HttpServer> metrics;
    if (!options.metrics.empty()) {
      absl::StatusOr<std::unique_ptr<HttpServer>> port = ServeMetrics(state);
      if (!port.ok() && !inherited) return Fail(port.status());
      LOG_IF(ERROR, !port.ok()) << "the mount continues without metrics: "
                                << port.status().message();
      if (port.ok()) metrics = *std::move(port);
    }
    std::unique_ptr<InotifyRelay> inotify;
    if (options.inotify)
      inotify = std::make_unique<InotifyRelay>(
          state, [&] { return connect(ToPollingClientOptions(**client)); });
    // Defer stop signals while mounting, or a signal could leave a mount without a daemon.
    stop_signals.SetAction(nullptr);
    RequestFilter* const filter = inotify ? &inotify->filter() : nullptr;
    absl::StatusOr<std::unique_ptr<Session>> mounted =
        inherited ? TakeOver(state, filter, *supervised)
                  : MountAndReleaseGuard(state, filter, supervised);
    if (!mounted.ok()) return Fail(mounted.status());
    session = *std::move(mounted);
    if (supervised != nullptr)
      supervised->SaveMount({*root, reads_only_for_now, session->device_number()});
    // After a lazy unmount, the mount point and its socket may belong to another mount.
    const bool is_attached = !inherited || session->IsAtMountpoint();
    const absl::Status watching = inotify && is_attached ? inotify->Start() : absl::OkStatus();
    LOG_IF(ERROR, !watching.ok()) << watching.message();
    std::optional<WatchWarner> warner;
    if (!inotify || !watching.ok()) warner.emplace(state, session->device_number());
    const std::unique_ptr<ControlServer> control =
        is_attached ? StartControlServer(state, supervised) : nullptr;
    const std::unique_ptr<RequestTimeoutGuard> timeout_guard = StartRequestTimeoutGuard(state);
    std::optional<GuestRightsMonitor> rights;
    if (reads_only_for_now) rights.emplace(**client, options.mountpoint);
    StopSignalCounter stops;
    stop_signals.SetAction(
        [&](int signal) { OnStopSignal(state, *session, supervised, stops, signal); });
    const absl::Status served = session->Serve();
    state.unmounting = true;
    inotify.reset();
    const bool is_flushed = state.FlushAll(options.timeout + std::chrono::seconds(1));
    if (!is_flushed && state.spool.active()) {
      LOG(ERROR) << "unmounting with pending appends, which the next mount will send";
    } else if (!is_flushed) {
      const AppendsGivenUp lost = state.client.GiveUpAppends(
          MakeError(v1::SHUTTING_DOWN, "the cluster did not respond before the unmount"));
      LOG(ERROR) << "unmounting with appends that could not be made durable: files=" << lost.files
                 << " records=" << lost.records << " bytes=" << lost.bytes;
    }
    stop_signals.SetAction(nullptr);
    state.leases.Stop();
    if (supervised != nullptr) supervised->ReportEnding();
    session->Unmount();
    if (!served.ok()) code = Fail(served);
    LOG(INFO) << "unmounted " << options.mountpoint;
  }
  client->reset();
  return code;
}

}  // namespace appendfs::fuse
