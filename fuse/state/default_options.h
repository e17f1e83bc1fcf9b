#pragma once

#include "fuse/state/options.h"

namespace appendfs::fuse {

// Applies the options that every mount has (`lines`, `keep_removed` and, if `can_notify`,
// `inotify`) and those that `logger` adds, unless they were given themselves, in either sense. Call
// it once, after all other options and with an absolute mount point.
//
// A keeper's daemons get the result in MountOptions::applied, and do not call this. A mount thus
// keeps its behavior when a release with other defaults replaces its daemon.
absl::Status ApplyDefaultOptions(MountOptions& options, bool can_notify);

}  // namespace appendfs::fuse
