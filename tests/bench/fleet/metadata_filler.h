#pragma once

#include <span>
#include <string>
#include <vector>

#include "tests/bench/fleet/fleet_layout.h"
#include "tests/bench/fleet/fleet_options.h"

namespace appendfs::bench {

// Creating a hundred million chunks through a master would take hours, so these functions write
// the tables directly. They throw on errors.

// Creates a master's data directory with the servers at `addresses` and with empty files, and
// reserves the handles of the layout's chunks. Returns the files.
std::vector<InodeId> CreateMetadata(const std::string& directory, const FleetOptions& options,
                                    const FleetLayout& fleet,
                                    std::span<const std::string> addresses);

// Adds the layout's chunks to `files`, in the data directories of stopped replicated masters. Their
// Raft log must not have changed these files.
void AddChunks(std::span<const std::string> directories, const FleetOptions& options,
               const FleetLayout& fleet, std::span<const InodeId> files);

}  // namespace appendfs::bench
