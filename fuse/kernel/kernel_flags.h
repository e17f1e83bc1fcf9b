#pragma once

#include <string>
#include <string_view>

#include "common/status.h"

namespace appendfs::fuse {

// Returns true for an option that ChangeMountFlags applies.
bool IsMountFlag(std::string_view option);

// Changes the mount(2) flags of the AppendFS mount at `mountpoint`. `options` lists them in the
// syntax of mount(8) ("ro,noexec"). Other options in the list are ignored, unlisted flags stay
// unchanged, and open files keep working. Errors: NO_ENTRY; ACCESS_DENIED if the caller is not
// root; NOT_PERMITTED for "ro" while files are open for writing.
absl::Status ChangeMountFlags(const std::string& mountpoint, std::string_view options);

// Marks the AppendFS mount at `mountpoint` read-only, but leaves its superblock writable.
absl::Status MarkMountReadOnly(const std::string& mountpoint);

}  // namespace appendfs::fuse
