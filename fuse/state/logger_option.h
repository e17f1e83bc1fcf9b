#pragma once

#include <string>
#include <string_view>

#include "fuse/state/options.h"

namespace appendfs::fuse {

// Applies the options that `logger` stands for, unless they were given themselves, in either sense.
// `inotify` is applied only if `can_notify`, and is the only one for a read-only mount. Call it
// once, after all other options and with an absolute mount point. A keeper's daemons get the result
// in MountOptions::applied.
absl::Status ExpandLoggerOption(MountOptions& options, bool can_notify);

// Returns the spool directory that `logger` chooses for this user and mount point, or an empty
// string for a user without a home directory.
std::string DefaultSpoolDirectory(std::string_view mountpoint);

}  // namespace appendfs::fuse
