#include "tests/sim/clock_faults.h"

#include <utility>

#include "tests/sim/master_node.h"
#include "tests/sim/server_node.h"

namespace appendfs::sim {

void ClockFaults::Begin() {
  for (const auto& master : world_.masters) master->host.clock_error = Duration();
  for (const auto& server : world_.servers) server->host.clock_error = Duration();
  Step();
}

bool ClockFaults::HasClusterTime(const Host& host) const {
  for (const auto& master : world_.masters)
    if (&master->host == &host)
      return master->leader_state() && master->leader_state()->clock().has_agreed();
  for (const auto& server : world_.servers)
    if (&server->host == &host)
      return server->engine() && server->engine()->cluster_clock().has_agreed();
  return false;
}

void ClockFaults::AfterEvent() {
  if (stepped_ && !HasClusterTime(*stepped_))
    std::exchange(stepped_, nullptr)->clock_error = Duration();
}

void ClockFaults::Step() {
  Kernel& kernel = world_.kernel;
  kernel.After(kernel.Between(milliseconds(50), seconds(2)), nullptr, [this] { Step(); });
  if (stepped_) std::exchange(stepped_, nullptr)->clock_error = Duration();
  Host& host = kernel.Chance(0.5) ? world_.Leader().host
                                  : world_.servers[kernel.Random(world_.servers.size())]->host;
  if (!HasClusterTime(host)) return;
  const Duration error = std::chrono::hours(1 + kernel.Random(365 * 24));
  host.clock_error = kernel.Chance(0.5) ? error : -error;
  stepped_ = &host;
  kernel.counts["clock steps"]++;
  kernel.Trace("the clock of ", host.name, " is ", ToSeconds(*host.clock_error), " s ahead");
}

}  // namespace appendfs::sim
