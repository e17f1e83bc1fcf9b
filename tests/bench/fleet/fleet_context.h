#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "common/clock.h"
#include "common/executor.h"
#include "common/link/io_threads.h"
#include "tests/bench/fleet/fleet_layout.h"
#include "tests/bench/fleet/fleet_options.h"

namespace appendfs::bench {

// What the simulated servers and clients of a run share. Thread-safe.
struct FleetContext {
  const FleetOptions options;
  const std::vector<std::string> masters;
  const FleetLayout layout{options};
  const SystemClock clock{};
  // Separate, so that the clients' reconnects after a failover do not delay the servers' replies.
  IoThreads server_threads{"servers"}, client_threads{"clients"};
  const std::unique_ptr<Executor> timers = MakeThreadExecutor("timers");
  std::atomic<uint64_t> copies{0};  // replicas of initial chunks that re-replication has made
};

}  // namespace appendfs::bench
