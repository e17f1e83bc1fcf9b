#pragma once

#include <algorithm>
#include <filesystem>
#include <functional>
#include <string>
#include <vector>

#include "tests/bench/meter.h"

namespace appendfs::bench {

// Where a workload runs: an empty directory, and the same directory as seen through a second mount
// (or itself if there is none).
struct WorkloadDirs {
  std::filesystem::path directory;
  std::filesystem::path other_view;
  CpuSeconds cpu = BusyCpuSeconds;  // covers all processes that do the work
  // If set, a follower that reads wrong bytes reads again, and the result's remark says so.
  bool rereads = false;
  // Returns when the servers have all that was written. With `-o logger`, fsync can return earlier.
  std::function<void()> await_drained = [] {};
};

// Scales the amount of work; a `factor` of 1 is the full size.
struct Scale {
  double factor = 1;
  uint64_t of(uint64_t full) const {
    return std::max<uint64_t>(1, static_cast<uint64_t>(static_cast<double>(full) * factor));
  }
};

struct Workload {
  std::string name;
  std::string about;
  std::function<std::vector<Result>(const WorkloadDirs&, const Scale&)> run;
};

// Returns all workloads, in the order in which they run. A failed system call throws a
// std::runtime_error that names the call, the file and the reason.
const std::vector<Workload>& Workloads();

}  // namespace appendfs::bench
