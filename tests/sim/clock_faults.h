#pragma once

#include "tests/sim/world.h"

namespace appendfs::sim {

// Steps the wall clock of the leader or of a chunkserver, one at a time and in either direction,
// beside the faults of the scenario. The JobChecker verifies that no such time is stored. A step
// ends with the process or the leadership, because the next one starts without the cluster's time.
class ClockFaults {
 public:
  explicit ClockFaults(World& world) : world_(world) {}

  // Synchronizes all clocks, and schedules the steps. Call before any machine starts.
  void Begin();
  void AfterEvent();

 private:
  void Step();
  bool HasClusterTime(const Host& host) const;

  World& world_;
  Host* stepped_ = nullptr;
};

}  // namespace appendfs::sim
