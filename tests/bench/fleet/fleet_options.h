#pragma once

#include <cstdint>
#include <string>

#include "master/chunks/repair_options.h"

namespace appendfs::bench {

// The size and the settings of one run of the fleet benchmark.
struct FleetOptions {
  std::string stage = "build/stage";
  uint64_t servers = 200, clients = 5000, chunks = 1'000'000;
  uint64_t racks = 10;  // 0 for servers without racks
  uint32_t scatter_width = RepairOptions().scatter_width;
  // Each server's bandwidth for copies, in MiB/s. With the default, only the master limits healing.
  uint64_t repair_mib_per_second = 1 << 20;
  bool random_placement = false;  // the chunks start on random sets of servers
  bool only_healing = false;      // measures only the loss of one server
};

}  // namespace appendfs::bench
