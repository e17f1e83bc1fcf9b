#pragma once

#include "master/chunks/cluster/server_table.h"

namespace appendfs {

// A server's disk usage during one round of the balancer.
struct ServerUsage {
  const ServerState* server = nullptr;
  double used = 0, capacity = 0;  // in bytes, including this round's moves

  double share() const { return used / capacity; }
};

}  // namespace appendfs
