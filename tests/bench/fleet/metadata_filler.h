#pragma once

#include <span>
#include <string>

#include "tests/bench/fleet/fleet_layout.h"
#include "tests/bench/fleet/fleet_options.h"

namespace appendfs::bench {

// Creates a master's data directory with the servers at `addresses`, and with files that consist of
// the layout's chunks. Creating that many chunks through a master would take hours. Throws on
// errors.
void FillMetadata(const std::string& directory, const FleetOptions& options,
                  const FleetLayout& fleet, std::span<const std::string> addresses);

}  // namespace appendfs::bench
