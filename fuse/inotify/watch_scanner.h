#pragma once

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_set.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"

namespace appendfs::fuse {

// The inotify watches of all processes on one inode.
struct Watch {
  uint32_t mask = 0;      // the union of their IN_* masks
  uint64_t since_ns = 0;  // a wall-clock time before which none of them existed
};
using Watches = std::map<uint64_t, Watch>;  // by st_ino

// Parses a device number in the form "0:53".
std::optional<dev_t> ParseDeviceNumber(const std::string& text);

// Finds the inotify watches on one file system in /proc/PID/fdinfo, because the kernel does not
// report them to a FUSE daemon. Each Scan reads the processes that are new, have watches, or have
// used the mount lately, and every kFullScanPeriod-th one reads all processes.
//
// OnReader is thread-safe. Scan needs a thread that serves no requests, because reading a process
// blocks while that process is in execve(2), which may be waiting for a mount.
class WatchScanner {
 public:
  static constexpr int kFullScanPeriod = 10;

  explicit WatchScanner(std::string proc = "/proc") : proc_(std::move(proc)) {}

  // Records that this thread has used the mount. Returns true for the first one since a scan.
  bool OnReader(pid_t thread);
  // Returns the watches on the file system with this device number. `now_ns` is the wall clock.
  Watches Scan(dev_t device, uint64_t now_ns);
  // Returns true if there is no watch, and none can be added before the next OnReader. Adding one
  // needs valid attributes, and a full scan has run since the kernel's last ones expired.
  bool is_quiet() const { return scans_ >= quiet_from_; }
  // Makes the watches that the next scan finds first count as added at this time.
  void StartAt(uint64_t wall_ns);
  // Returns a process that had a watch in the last scan, or 0.
  pid_t FirstWatcher() const;
  // Returns the CPU time of the last scan.
  Duration last_cost() const { return last_cost_; }

 private:
  struct Process {
    uint64_t scanned_ns = 0;
    int scans_left = 0;  // the number of further scans that include the process for its activity
    Watches watches;
  };

  pid_t ProcessOf(pid_t thread) const;
  void ScanProcess(pid_t pid, dev_t device, Process& process) const;

  const std::string proc_;
  // Used only by Scan.
  std::map<pid_t, Process> processes_;
  uint64_t scans_ = 0;
  uint64_t quiet_from_ = kFullScanPeriod;  // a value of scans_
  uint64_t last_scan_ns_ = 0;
  Duration last_cost_{};

  absl::Mutex mutex_;
  absl::flat_hash_set<pid_t> readers_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs::fuse
