#pragma once

#include <bitset>
#include <vector>

#include "absl/container/btree_map.h"
#include "common/clock.h"
#include "common/ids.h"

namespace appendfs {

// Finds the chunkservers whose journal syncs take far longer than those of the others
// (docs/design/faults.md#slow-servers). Such a server sends its heartbeats on time, but as a
// primary it delays every read of a growing file. Periods in which a server has not synced say
// nothing about it.
//
// A pure state machine: the time is passed in as an argument. Not thread-safe.
class SlowDiskDetector {
 public:
  // Records the server's mean sync time in the current period.
  void OnSyncs(ServerId server, Duration sync_time, Duration now);
  void Forget(ServerId server) { servers_.erase(server); }

  struct Change {
    ServerId server;
    bool slow = false;
    Duration sync_time{}, median_sync_time{};
  };
  // Ends the current period, and returns the servers that have become slow or have recovered.
  std::vector<Change> Evaluate(Duration now);

 private:
  struct Server {
    Duration sync_time{}, measured_at{};
    bool is_new = false;       // `sync_time` is from the current period
    std::bitset<10> outliers;  // of the latest periods with syncs; the newest is bit 0
    bool slow = false;
  };

  absl::btree_map<ServerId, Server> servers_;
};

}  // namespace appendfs
