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

}  // namespace appendfs::fuse
