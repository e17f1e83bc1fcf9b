#include "fuse/inotify/watch_warner.h"

#include <glog/logging.h>
#include <pthread.h>

#include <algorithm>
#include <atomic>
#include <fstream>
#include <thread>

#include "common/rate_limited_log.h"
#include "common/str_cat.h"
#include "fuse/inotify/watch_scanner.h"

namespace appendfs::fuse {
namespace {

// Every mount pays for these scans, so they are rare and take at most 0.2 % of a CPU.
constexpr Duration kWarnerInterval = std::chrono::seconds(5);
constexpr int kWarnerPauseFactor = 500;

void LogUnservedWatcher(pid_t pid, const std::string& mountpoint) {
  std::string command;
  std::getline(std::ifstream(StrCat("/proc/", pid, "/comm")), command);
  APPENDFS_LOG_EVERY(WARNING, 3600)
      << command << " (pid " << pid << ") watches " << mountpoint
      << " with inotify, and misses rotations and the changes of other "
         "hosts; mount again as root with -o inotify, or let it poll";
}

}  // namespace

WatchWarner::WatchWarner(MountState& state, const std::string& device) {
  const std::optional<dev_t> number = ParseDeviceNumber(device);
  if (!number) return;
  std::thread([stop = stop_, watcher = state.unserved_watcher, device = *number,
               mountpoint = state.options.mountpoint] {
    pthread_setname_np(pthread_self(), "inotify-warn");
    WatchScanner scanner;
    while (stop->Sleep(std::max(kWarnerInterval, scanner.last_cost() * kWarnerPauseFactor))) {
      scanner.Scan(device, SystemClock().WallNanos());
      const pid_t pid = scanner.FirstWatcher();
      if (pid != 0 && !stop->fired()) LogUnservedWatcher(pid, mountpoint);
      watcher->store(pid);
    }
  }).detach();
}

WatchWarner::~WatchWarner() { stop_->Fire(MakeError(v1::INTERRUPTED, "the mount is ending")); }

}  // namespace appendfs::fuse
