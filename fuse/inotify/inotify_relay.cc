#include "fuse/inotify/inotify_relay.h"

#include <pthread.h>
#include <sys/sysmacros.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <optional>
#include <utility>
#include <vector>

#include "common/os/mount_table.h"
#include "fuse/inotify/watch_scanner.h"

namespace appendfs::fuse {
namespace {

constexpr Duration kRelayInterval = std::chrono::milliseconds(100);
constexpr Duration kPruneInterval = std::chrono::seconds(30);
constexpr Duration kScanInterval = std::chrono::seconds(1);
// A daemon that takes over announces the files that are this new, because its predecessor may have
// died before it could.
constexpr Duration kRestartGap = std::chrono::seconds(5);
// On a host with very many descriptors, scans slow down so that they take at most 2 % of a CPU.
constexpr int kScanPauseFactor = 50;

Duration ThreadCpuTime() {
  timespec time = {};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return std::chrono::seconds(time.tv_sec) + Duration(time.tv_nsec);
}

}  // namespace

// The state of the thread that scans for watches. That thread is detached and shares ownership,
// because a process that is stuck in execve(2) can block it indefinitely.
struct InotifyRelay::Scans {
  void Run(dev_t device) {
    pthread_setname_np(pthread_self(), "inotify-scan");
    Duration cost{};
    do {
      const Duration before = ThreadCpuTime();
      Watches watches = scanner.Scan(device, SystemClock().WallNanos());
      cost = ThreadCpuTime() - before;
      absl::MutexLock lock(&mutex);
      latest = std::move(watches);
    } while (stop.Sleep(std::max(kScanInterval, cost * kScanPauseFactor)));
  }
  std::optional<Watches> Take() {
    absl::MutexLock lock(&mutex);
    return std::exchange(latest, std::nullopt);
  }

  WatchScanner scanner;
  Interruption stop;
  absl::Mutex mutex;
  std::optional<Watches> latest ABSL_GUARDED_BY(mutex);
};

InotifyRelay::InotifyRelay(MountState& state, GrowthPoller::Connect connect)
    : state_(state),
      scans_(std::make_shared<Scans>()),
      filter_(state, [this](pid_t thread) { scans_->scanner.OnReader(thread); }),
      sender_(state, filter_, stop_),
      poller_(
          state, std::move(connect), [this](Event event) { sender_.Post(std::move(event)); },
          stop_),
      tracker_(state) {}

absl::StatusOr<std::unique_ptr<InotifyRelay>> InotifyRelay::Create(MountState& state,
                                                                   GrowthPoller::Connect connect) {
  std::unique_ptr<InotifyRelay> relay(new InotifyRelay(state, std::move(connect)));
  const absl::Status started =
      geteuid() == 0 ? relay->sender_.Start()
                     : MakeError(v1::ACCESS_DENIED, StrCat("this is uid ", geteuid()));
  if (started.ok()) return relay;
  return MakeError(ReasonOf(started),
                   StrCat("option inotify needs root outside a user namespace (",
                          FromAbsl(started.message()), "); mount as root or without the option"));
}

InotifyRelay::~InotifyRelay() {
  const absl::Status why = MakeError(v1::INTERRUPTED, "the mount is ending");
  scans_->stop.Fire(why);
  stop_.Fire(why);
  if (thread_.joinable()) thread_.join();
}

absl::Status InotifyRelay::Start() {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<MountEntry> table, ReadMountTable());
  const std::optional<MountEntry> mount = FindMount(table, state_.options.mountpoint);
  unsigned major_number = 0, minor_number = 0;
  if (!mount || std::sscanf(mount->device.c_str(), "%u:%u", &major_number, &minor_number) != 2)
    return MakeError(v1::NO_ENTRY, StrCat("option inotify: ", state_.options.mountpoint,
                                          " is missing from /proc/self/mountinfo"));
  if (state_.journal != nullptr && state_.journal->restarts > 0)
    scans_->scanner.StartAt(state_.clock.WallNanos() - kRestartGap.count());
  std::thread(&Scans::Run, scans_, makedev(major_number, minor_number)).detach();
  thread_ = std::thread([this] { Run(); });
  return absl::OkStatus();
}

void InotifyRelay::Run() {
  pthread_setname_np(pthread_self(), "inotify");
  const InterruptionScope interruption(&stop_);
  Duration next_prune{};
  while (stop_.Sleep(kRelayInterval)) {
    if (const std::optional<Watches> watches = scans_->Take()) tracker_.SetWatches(*watches);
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
