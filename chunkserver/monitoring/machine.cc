#include "chunkserver/monitoring/machine.h"

#include <algorithm>
#include <fstream>
#include <sstream>
#include <string_view>

namespace appendfs {
namespace {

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

}  // namespace

MachineCounters ReadMachine(const std::string& proc, const std::vector<DeviceNumber>& devices) {
  MachineCounters machine;
  ReadCpu(proc + "/stat", machine);
  ReadMemory(proc + "/meminfo", machine);
  ReadNetwork(proc + "/net/dev", machine);
  ReadDisks(proc + "/diskstats", devices, machine);
  return machine;
}

}  // namespace appendfs
