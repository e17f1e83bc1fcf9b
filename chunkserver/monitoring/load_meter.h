#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "chunkserver/monitoring/server_counters.h"
#include "common/clock.h"
#include "proto/pressure.pb.h"

namespace appendfs {

// The kernel's counters since boot, and the current memory figures.
struct MachineCounters {
  uint32_t cores = 0;
  uint64_t cpu_ticks = 0, cpu_idle_ticks = 0;  // CPU time summed over all cores
  uint64_t memory_bytes = 0, memory_available_bytes = 0;
  uint64_t received_bytes = 0, sent_bytes = 0;  // network traffic, excluding loopback
  struct Disk {
    uint64_t read_bytes = 0, written_bytes = 0, busy_ms = 0;
  };
  std::vector<Disk> disks;
};

// A block device's major and minor number.
using DeviceNumber = std::pair<unsigned, unsigned>;

// Reads stat, meminfo, net/dev and diskstats under `proc`. Missing values stay 0. Reports the disks
// in `devices`, or all disks of the machine if the kernel lists none of them (a container's file
// system has no device of its own).
MachineCounters ReadMachine(const std::string& proc, const std::vector<DeviceNumber>& devices);

// Measures the load of this server and its machine from differences of counters, which it samples
// at most once a second. Owned by the process; thread-safe.
class LoadMeter {
 public:
  // `counters` must outlive this object. Only tests override `proc`.
  LoadMeter(const Clock& clock, ServerCounters& counters, std::vector<std::string> data_dirs,
            std::string proc = "/proc");

  v1::ServerPressure Measure();

 private:
  struct Reading {
    Duration at{};
    MachineCounters machine;
    uint64_t appends = 0, append_bytes = 0, syncs = 0, sync_ns = 0;
  };
  Reading Read() const;
  v1::ServerPressure Compare(const Reading& before, const Reading& now) const;

  const Clock& clock_;
  ServerCounters& counters_;
  const std::string proc_;
  std::vector<DeviceNumber> devices_;
  absl::Mutex mutex_;
  std::optional<Reading> last_ ABSL_GUARDED_BY(mutex_);
  v1::ServerPressure pressure_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
