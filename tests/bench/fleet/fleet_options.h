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
  // If healing takes longer than this, its total time is projected from its rate.
  double max_healing_seconds = 3 * 3600;
  bool replace_master = false;  // also measures how long a new master takes to join
  bool no_takeover = false;
  bool only_healing = false;  // measures only the loss of one server
};

}  // namespace appendfs::bench
