#pragma once

#include <functional>
#include <string>
#include <vector>

#include "client/follow/follow_options.h"

namespace appendfs {

// Returns the logs that may have lines of a time range, and to which `targets` have led only
// through a directory or symlink that has lost its name since, or under a name that is a symlink
// now. `current` are the names whose histories the caller has selected. It also leaves out the logs
// that it reads under another name. `includes` filters the paths.
absl::StatusOr<std::vector<PathGap>> FindFormerGaps(
    NameCache& names, const std::vector<FollowTarget>& targets,
    const std::vector<NameScope>& current, const TimeRange& times,
    const std::function<bool(const std::string& path)>& includes);

}  // namespace appendfs
