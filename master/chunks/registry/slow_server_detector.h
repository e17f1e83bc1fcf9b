#pragma once

#include <bitset>
#include <optional>
#include <vector>

#include "absl/container/btree_map.h"
#include "common/clock.h"
#include "common/ids.h"

namespace appendfs {

// Finds the chunkservers that are alive but far slower than the others, as when a machine swaps or
// a container is throttled (docs/design/faults.md#slow-servers).
//
// A server sends a heartbeat a fixed interval after the response to its previous one. Any time
// beyond that interval is time in which the process did not run or the network did not deliver.
// Once a second, the detector compares each server's share of such overdue time with the median of
// all servers. A slow master, or load that affects all servers, therefore marks none of them.
//
// A pure state machine: the time is passed in as an argument. Not thread-safe.
class SlowServerDetector {
 public:
  static constexpr Duration kPeriod = std::chrono::seconds(1);
  // A slow server has recovered after this many normal periods. The number doubles with each
  // relapse, so that a server that is slow only as a primary does not get the role back at once.
  static constexpr int kMinRecoveryPeriods = 10, kMaxRecoveryPeriods = 320;

  explicit SlowServerDetector(Duration heartbeat_interval) : interval_(heartbeat_interval) {}

  void OnHeartbeat(ServerId server, Duration now);
  // Stops measuring a server until its next heartbeat, because it is down or is sending its chunk
  // report. A server that is slow stays slow.
  void Suspend(ServerId server);
  // Drops all knowledge of a server, because its process was replaced or it has left the cluster.
  void Forget(ServerId server) { servers_.erase(server); }

  struct Change {
    ServerId server;
    bool slow = false;
    double overdue = 0, median_overdue = 0;  // shares of the last period, from 0 to 1
  };
  // Ends the current period, and returns the servers that have become slow or have recovered. Call
  // it every kPeriod.
  std::vector<Change> Evaluate(Duration now);

 private:
  static constexpr size_t kWindowPeriods = 6;
  struct Server {
    std::optional<Duration> overdue_from;  // start of the overdue time that is not counted yet
    Duration overdue{};                    // in the current period
    std::bitset<kWindowPeriods> outliers;  // the recent periods in which the server was an outlier
    bool slow = false;
    int normal_periods = 0;    // while slow: since it was last an outlier
    int recovery_periods = 0;  // how many of those it needs; 0 if it has never been slow
    Duration recovered_at{};
  };

  static void CountOverdue(Server& server, Duration now);
  // Returns true if the period has changed `server.slow`.
  static bool Judge(Server& server, double overdue, std::optional<double> median, Duration now);

  const Duration interval_;
  Duration period_start_{};
  absl::btree_map<ServerId, Server> servers_;
};

}  // namespace appendfs
