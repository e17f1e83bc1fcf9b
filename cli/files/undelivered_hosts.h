#pragma once

#include <vector>

#include "cli/files/gap_warnings.h"
#include "client/appendfs.h"
#include "client/follow/path_pattern.h"

namespace appendfs::cli {

// Returns the silent, stuck or refused hosts that may have lines of the time range for `targets`,
// also in files that do not exist yet.
absl::StatusOr<Gaps> FindUndeliveredHosts(Client& client, const std::vector<FollowTarget>& targets,
                                          const TimeRange& times);

}  // namespace appendfs::cli
