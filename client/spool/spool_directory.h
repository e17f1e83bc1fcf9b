#pragma once

#include <string>

#include "common/os/unique_fd.h"
#include "common/status.h"

namespace appendfs {

// Returns a descriptor of a spool directory, and creates the directory if it is missing. If
// `descriptor` (ClientOptions::spool_descriptor) is not -1, returns a copy of that instead.
//
// Error: NOT_PERMITTED if another user may have prepared the directory or can still change it.
absl::StatusOr<UniqueFd> HoldSpoolDirectory(const std::string& directory, int descriptor);

// Returns true if `directory` no longer leads to the spool of `descriptor`.
bool IsSpoolHidden(const std::string& directory, int descriptor);

}  // namespace appendfs
