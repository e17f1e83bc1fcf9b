#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/ids.h"
#include "master/chunks/cluster/copyset_table.h"
#include "tests/bench/fleet/fleet_options.h"

namespace appendfs::bench {

// Where the chunks are at the start of a run. The location is computed from the handle, so the
// simulated servers need no memory for a hundred million chunks. These initial chunks have the
// handles from 1 to FleetOptions::chunks, and the servers have ids from 1. Immutable.
class FleetLayout {
 public:
  static constexpr uint32_t kCrc32c = 0x12345678;  // the checksum of every replica

  explicit FleetLayout(const FleetOptions& options);

  std::string DomainOf(ServerId server) const;
  uint64_t RackOf(ServerId server) const;
  uint64_t capacity_bytes() const { return capacity_bytes_; }
  // Empty with FleetOptions::random_placement.
  const CopysetTable& copysets() const { return copysets_; }

  bool IsInitial(uint64_t handle) const { return handle <= options_.chunks; }
  const Copyset& HoldersOf(uint64_t handle) const { return sets_[handle % sets_.size()]; }
  // Returns the server's first initial chunk after `handle`, or 0 if there is none.
  uint64_t NextChunkOn(ServerId server, uint64_t handle) const;

 private:
  void AddRandomSets();

  const FleetOptions options_;
  const uint64_t capacity_bytes_;
  CopysetTable copysets_;
  std::vector<Copyset> sets_;
  std::vector<std::vector<uint64_t>> sets_of_server_;  // ascending indexes of `sets_`, by server id
};

}  // namespace appendfs::bench
