#include "fuse/inotify/inotify_relay.h"

#include <glog/logging.h>
#include <linux/capability.h>
#include <pthread.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "common/os/mount_table.h"
#include "fuse/inotify/stale_entry_evictor.h"
#include "fuse/inotify/watch_scanner.h"

namespace appendfs::fuse {
namespace {

constexpr Duration kRelayInterval = std::chrono::milliseconds(100);
constexpr Duration kIdleRelayInterval = std::chrono::seconds(10);
constexpr Duration kPruneInterval = std::chrono::seconds(30);
constexpr Duration kScanInterval = std::chrono::seconds(1);
// A daemon that takes over announces the files that are this new, because its predecessor may have
// died before it could.
constexpr Duration kRestartGap = std::chrono::seconds(5);
// On a host with very many descriptors, scans slow down so that they take at most 2 % of a CPU.
constexpr int kScanPauseFactor = 50;

// /proc hides the descriptors of other users without it, as in a container with only SYS_ADMIN.
bool HasPtraceCapability() {
  __user_cap_header_struct header{.version = _LINUX_CAPABILITY_VERSION_3};
  __user_cap_data_struct data[_LINUX_CAPABILITY_U32S_3]{};
  return syscall(SYS_capget, &header, data) == 0 && (data[0].effective >> CAP_SYS_PTRACE & 1) != 0;
}

}  // namespace

// The state of the thread that scans for watches. That thread is detached and shares ownership,
// because a process that is stuck in execve(2) can block it indefinitely.
struct InotifyRelay::Scans {
  void Run(dev_t device, bool may_sleep) {
    pthread_setname_np(pthread_self(), "inotify-scan");
    while (true) {
      Watches watches = scanner.Scan(device, SystemClock().WallNanos());
      const Duration pause = std::max(kScanInterval, scanner.last_cost() * kScanPauseFactor);
      absl::MutexLock lock(&mutex);
      latest = std::move(watches);
      if (mutex.AwaitWithTimeout(absl::Condition(&is_stopped), absl::FromChrono(pause))) return;
      if (may_sleep && scanner.is_quiet() && !is_used) {
        mutex.Await(absl::Condition(&is_used));
        scanner.StartAt(SystemClock().WallNanos() - kScanInterval.count());
      }
      is_used = false;
    }
  }
  void OnReader(pid_t thread) {
    if (!scanner.OnReader(thread)) return;
    absl::MutexLock lock(&mutex);
    is_used = true;
  }
  void Stop() {
    absl::MutexLock lock(&mutex);
    is_stopped = is_used = true;
  }
  // Returns the result of a new scan, for which it waits up to `timeout`.
  std::optional<Watches> Take(Duration timeout) {
    const auto is_ready = [this]() ABSL_SHARED_LOCKS_REQUIRED(mutex) {
      return latest.has_value() || is_stopped;
    };
    absl::MutexLock lock(&mutex);
    mutex.AwaitWithTimeout(absl::Condition(&is_ready), absl::FromChrono(timeout));
    return std::exchange(latest, std::nullopt);
  }

  WatchScanner scanner;
  absl::Mutex mutex;
  bool is_used ABSL_GUARDED_BY(mutex) = false;  // since the last scan began
  bool is_stopped ABSL_GUARDED_BY(mutex) = false;
  std::optional<Watches> latest ABSL_GUARDED_BY(mutex);
};

InotifyRelay::InotifyRelay(MountState& state, GrowthPoller::Connect connect)
    : state_(state),
      scans_(std::make_shared<Scans>()),
      filter_(state, [this](pid_t thread) { scans_->OnReader(thread); }),
      sender_(state, filter_, stop_),
      poller_(
          state, std::move(connect), [this](Event event) { sender_.Post(std::move(event)); },
          stop_),
      tracker_(state, poller_) {
  const absl::Status started = sender_.Start();
  LOG_IF(WARNING, !started.ok()) << started.message() << "; retrying with the next inotify event";
}

InotifyRelay::~InotifyRelay() {
  stop_.Fire(MakeError(v1::INTERRUPTED, "the mount is ending"));
  scans_->Stop();
  if (thread_.joinable()) thread_.join();
  if (evictor_thread_.joinable()) evictor_thread_.join();
}

absl::Status InotifyRelay::Start() {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<MountEntry> table, ReadMountTable());
  const std::optional<MountEntry> mount = FindMount(table, state_.options.mountpoint);
  const std::optional<dev_t> device = mount ? ParseDeviceNumber(mount->device) : std::nullopt;
  if (!device)
    return MakeError(v1::NO_ENTRY, StrCat("option inotify: ", state_.options.mountpoint,
                                          " is missing from /proc/self/mountinfo"));
  if (!HasPtraceCapability())
    state_.event_problems.Add(
        InodeId(),
        "the mount lacks CAP_SYS_PTRACE, so it cannot see the watches of other users, and they get "
        "no inotify events; add that capability (--cap-add SYS_PTRACE), or let them poll");
  if (state_.journal != nullptr && state_.journal->restarts > 0)
    scans_->scanner.StartAt(state_.clock.WallNanos() - kRestartGap.count());
  // With attributes that the kernel keeps for longer, a program can add a watch without a request.
  std::thread(&Scans::Run, scans_, *device, /*may_sleep=*/!state_.options.attr_timeout_seconds)
      .detach();
  thread_ = std::thread([this] { Run(); });
  evictor_thread_ = std::thread([this] {
    pthread_setname_np(pthread_self(), "evict-entries");
    const InterruptionScope interruption(&stop_);
    RunStaleEntryEvictor(state_, [this](Event event) { sender_.Post(std::move(event)); });
  });
  return absl::OkStatus();
}

void InotifyRelay::Run() {
  pthread_setname_np(pthread_self(), "inotify");
  const InterruptionScope interruption(&stop_);
  Duration next_prune{};
  while (stop_.Sleep(kRelayInterval)) {
    // Most mounts have no watcher, and need not wake up ten times per second.
    const Duration wait = tracker_.is_idle() ? kIdleRelayInterval : Duration::zero();
    if (const std::optional<Watches> watches = scans_->Take(wait)) tracker_.SetWatches(*watches);
    if (std::optional<DirectoryTracker::Update> update = tracker_.Poll())
      poller_.SetFiles(std::move(update->files), std::move(update->events));
    poller_.Poll();
    sender_.AddNotifierIfStalled();
    if (const Duration now = state_.clock.Monotonic(); now >= next_prune) {
      state_.kernel_names->Prune();
      next_prune = now + kPruneInterval;
    }
  }
}

}  // namespace appendfs::fuse
