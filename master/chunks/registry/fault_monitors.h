#pragma once

#include "master/chunks/registry/clock_monitor.h"
#include "master/chunks/registry/link_monitor.h"
#include "master/chunks/registry/lost_write_detector.h"

namespace appendfs {

// The components that look for faults of running chunkservers in their registrations and
// heartbeats. Owned by the chunk manager.
struct FaultMonitors {
  FaultMonitors(ClusterState& cluster, RecoveryDriver& recovery_driver)
      : lost_writes(cluster), links(cluster, recovery_driver), clocks(cluster) {}

  LostWriteDetector lost_writes;
  LinkMonitor links;
  ClockMonitor clocks;
};

}  // namespace appendfs
