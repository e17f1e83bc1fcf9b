#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "common/ids.h"
#include "master/chunks/cluster/copyset_table.h"
#include "master/chunks/cluster/domains.h"

namespace appendfs {

// What planning needs to know about a member of the cluster.
struct CopysetServer {
  ServerId id;
  Domain domain{};
  uint64_t capacity_bytes = 0;
  bool available = true;  // false if the server is down or draining

  bool operator==(const CopysetServer&) const = default;
};

// Returns the number of copysets with which each server shares chunks with `scatter_width` others.
size_t CopysetBudget(size_t servers, uint32_t scatter_width);

// Adapts the copysets `before` to the cluster's current members. Every seat that changes costs a
// copy of all chunks in its copyset, so as few as possible do. In the result:
// - There are at most CopysetBudget copysets, unless more are needed to give every server a seat.
// - Each copyset spans as many failure domains as the available servers allow.
// - A server's number of seats follows its capacity, as far as the failure domains allow.
// - Servers share as few copysets as possible, so that many take part in a re-replication.
// The result is empty if the budget is at least half of all possible sets: moving chunks would then
// gain little. The function is deterministic, and leaves its own result unchanged.
std::vector<PlannedCopyset> PlanCopysets(std::span<const PlannedCopyset> before,
                                         std::span<const CopysetServer> servers,
                                         uint32_t scatter_width);

}  // namespace appendfs
