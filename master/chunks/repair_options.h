#pragma once

#include <cstddef>
#include <cstdint>

#include "common/clock.h"

namespace appendfs {

struct ReplicationThrottleOptions {
  size_t max_into_server = 2;    // concurrent copies to one server
  size_t max_out_of_server = 4;  // concurrent copies with the same first source
  size_t max_in_cluster = 64;    // or the number of servers, if that is higher
  // Each server's bandwidth for reading and writing copies. Client appends count against it too.
  uint64_t bytes_per_second = 100 << 20;
};

inline constexpr uint32_t kMinScatterWidth = 2, kMaxScatterWidth = 128;

struct RepairOptions {
  // How long re-replication waits for a server that is down, so that a quick restart causes no
  // copies. `urgent_grace` caps the wait if only one replica is left.
  Duration grace = std::chrono::seconds(5);
  Duration urgent_grace = std::chrono::seconds(5);
  Duration surplus_after = std::chrono::seconds(10);  // delay before an excess replica is deleted
  Duration retry = std::chrono::seconds(1);
  size_t max_concurrent_conforms = 512;
  ReplicationThrottleOptions throttle;
  // The number of other servers that a server shares copysets with, unless an operator sets it. The
  // time to heal a lost server falls with it, and the risk from simultaneous failures rises. 16 is
  // the most that keeps that risk below 2 % with 30 servers (docs/sizing.md has the measurements).
  uint32_t scatter_width = 16;
};

}  // namespace appendfs
