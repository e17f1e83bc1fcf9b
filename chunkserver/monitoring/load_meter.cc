#include "chunkserver/monitoring/load_meter.h"

#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <algorithm>
#include <fstream>
#include <sstream>
#include <string_view>
#include <utility>

#include "common/os/resident_memory.h"

namespace appendfs {
namespace {

constexpr Duration kInterval = std::chrono::seconds(1);
constexpr uint64_t kDiskstatsSector = 512;  // bytes per sector in diskstats, for every disk

void ReadCpu(const std::string& path, MachineCounters& machine) {
  std::ifstream file(path);
  for (std::string line; std::getline(file, line) && line.starts_with("cpu");) {
    if (line[3] != ' ') {
      machine.cores += 1;
      continue;
    }
    // The fields are user, nice, system, idle, iowait, irq, softirq and steal. Later fields are
    // already included in these.
    std::istringstream numbers(line.substr(4));
    uint64_t ticks = 0;
    for (int i = 0; i < 8 && numbers >> ticks; ++i) {
      machine.cpu_ticks += ticks;
      if (i == 3 || i == 4) machine.cpu_idle_ticks += ticks;
    }
  }
}

void ReadMemory(const std::string& path, MachineCounters& machine) {
  std::ifstream file(path);
  std::string name, unit;
  for (uint64_t kilobytes = 0; file >> name >> kilobytes; std::getline(file, unit)) {
    if (name == "MemTotal:") machine.memory_bytes = kilobytes << 10;
    if (name == "MemAvailable:") machine.memory_available_bytes = kilobytes << 10;
  }
}

void ReadNetwork(const std::string& path, MachineCounters& machine) {
  std::ifstream file(path);
  for (std::string line; std::getline(file, line);) {
    const size_t colon = line.find(':');
    if (colon == std::string::npos || line.find("lo:") == colon - 2) continue;
    std::istringstream numbers(line.substr(colon + 1));
    uint64_t number = 0;
    for (int i = 0; i < 9 && numbers >> number; ++i) {
      if (i == 0) machine.received_bytes += number;
      if (i == 8) machine.sent_bytes += number;
    }
  }
}

// The kernel names a partition by appending its number to the disk's name, after a "p" if that name
// ends with a digit. So sda1 and nvme0n1p1 are partitions, but sdaa and nvme0n10 are disks.
bool IsPartitionOf(std::string_view name, std::string disk) {
  constexpr std::string_view kDigits = "0123456789";
  if (disk.empty()) return false;
  if (kDigits.find(disk.back()) != std::string_view::npos) disk += 'p';
  return name.size() > disk.size() && name.starts_with(disk) &&
         name.find_first_not_of(kDigits, disk.size()) == std::string_view::npos;
}

// Returns false for a partition of the disk listed before it, and for a virtual device such as a
// loop, RAID or device-mapper device, because their bytes would be counted twice.
bool IsWholeDisk(const std::string& name, const std::string& last_whole) {
  for (const char* prefix : {"loop", "ram", "zram", "dm-", "md"})
    if (name.starts_with(prefix)) return false;
  return !IsPartitionOf(name, last_whole);
}

void ReadDisks(const std::string& path, const std::vector<DeviceNumber>& devices,
               MachineCounters& machine) {
  std::ifstream file(path);
  std::vector<MachineCounters::Disk> all;
  std::string whole;
  for (std::string line; std::getline(file, line);) {
    std::istringstream fields(line);
    DeviceNumber device;
    std::string name;
    uint64_t reads = 0, merged = 0, read_sectors = 0, read_ms = 0, writes = 0, write_merged = 0,
             written_sectors = 0, write_ms = 0, in_flight = 0, busy_ms = 0;
    if (!(fields >> device.first >> device.second >> name >> reads >> merged >> read_sectors >>
          read_ms >> writes >> write_merged >> written_sectors >> write_ms >> in_flight >> busy_ms))
      continue;
    const MachineCounters::Disk disk{read_sectors * kDiskstatsSector,
                                     written_sectors * kDiskstatsSector, busy_ms};
    if (IsWholeDisk(name, whole)) {
      whole = name;
      all.push_back(disk);
    }
    if (std::find(devices.begin(), devices.end(), device) != devices.end())
      machine.disks.push_back(disk);
  }
  if (machine.disks.empty()) machine.disks = std::move(all);
}

// Returns 0 if the counter decreased, which happens when a network interface is removed or a disk
// is replaced.
uint64_t CounterDelta(uint64_t before, uint64_t now) { return now > before ? now - before : 0; }

}  // namespace

MachineCounters ReadMachine(const std::string& proc, const std::vector<DeviceNumber>& devices) {
  MachineCounters machine;
  ReadCpu(proc + "/stat", machine);
  ReadMemory(proc + "/meminfo", machine);
  ReadNetwork(proc + "/net/dev", machine);
  ReadDisks(proc + "/diskstats", devices, machine);
  return machine;
}

LoadMeter::LoadMeter(const Clock& clock, ServerCounters& counters,
                     std::vector<std::string> data_dirs, std::string proc)
    : clock_(clock), counters_(counters), proc_(std::move(proc)) {
  for (const std::string& directory : data_dirs) {
    struct stat status {};
    if (::stat(directory.c_str(), &status) == 0)
      devices_.emplace_back(major(status.st_dev), minor(status.st_dev));
  }
}

LoadMeter::Reading LoadMeter::Read() const {
  return {clock_.Monotonic(),       ReadMachine(proc_, devices_),
          counters_.appends.load(), counters_.append_bytes.load(),
          counters_.syncs.load(),   counters_.sync_ns.load()};
}

v1::ServerPressure LoadMeter::Measure() {
  absl::MutexLock lock(&mutex_);
  if (last_ && clock_.Monotonic() - last_->at < kInterval) return pressure_;
  Reading now = Read();
  // The first sample has nothing to be compared with, so all rates are 0.
  pressure_ = Compare(last_.value_or(now), now);
  last_ = std::move(now);
  return pressure_;
}

v1::ServerPressure LoadMeter::Compare(const Reading& before, const Reading& now) const {
  const double seconds = std::max(ToSeconds(now.at - before.at), 1e-3);
  auto rate = [seconds](uint64_t old, uint64_t fresh) {
    return static_cast<double>(CounterDelta(old, fresh)) / seconds;
  };
  auto byte_rate = [&](uint64_t old, uint64_t fresh) {
    return static_cast<uint64_t>(rate(old, fresh));
  };
  v1::ServerPressure pressure;
  const MachineCounters &then = before.machine, &machine = now.machine;
  pressure.set_cores(machine.cores);
  const uint64_t ticks = CounterDelta(then.cpu_ticks, machine.cpu_ticks);
  const uint64_t idle = std::min(ticks, CounterDelta(then.cpu_idle_ticks, machine.cpu_idle_ticks));
  if (ticks > 0) pressure.set_cpu(static_cast<float>(ticks - idle) / static_cast<float>(ticks));
  pressure.set_memory_bytes(machine.memory_bytes);
  pressure.set_memory_available_bytes(machine.memory_available_bytes);
  pressure.set_network_receive_rate(byte_rate(then.received_bytes, machine.received_bytes));
  pressure.set_network_send_rate(byte_rate(then.sent_bytes, machine.sent_bytes));
  double busy = 0, read = 0, written = 0;
  for (size_t i = 0; i < std::min(then.disks.size(), machine.disks.size()); ++i) {
    const MachineCounters::Disk &old = then.disks[i], &disk = machine.disks[i];
    busy = std::max(busy, rate(old.busy_ms, disk.busy_ms) / 1000);
    read += rate(old.read_bytes, disk.read_bytes);
    written += rate(old.written_bytes, disk.written_bytes);
  }
  pressure.set_disk_busy(static_cast<float>(std::min(busy, 1.0)));
  pressure.set_disk_read_rate(static_cast<uint64_t>(read));
  pressure.set_disk_write_rate(static_cast<uint64_t>(written));
  pressure.set_resident_bytes(ResidentBytes(proc_));
  pressure.set_append_rate(rate(before.appends, now.appends));
  pressure.set_append_byte_rate(byte_rate(before.append_bytes, now.append_bytes));
  if (const uint64_t syncs = now.syncs - before.syncs; syncs > 0) {
    pressure.set_sync_ms(static_cast<float>(now.sync_ns - before.sync_ns) / 1e6f /
                         static_cast<float>(syncs));
    pressure.set_longest_sync_ms(static_cast<float>(counters_.longest_sync_ns.exchange(0)) / 1e6f);
  }
  return pressure;
}

}  // namespace appendfs
