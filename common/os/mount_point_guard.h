#pragma once

#include <string>

#include "common/os/unique_fd.h"
#include "common/status.h"

// Write protection for a mount point between the removal of a dead mount and the next mount.
// Without it, a logger that reopens its file in that time creates it on the local disk, and keeps
// writing to that file after the next mount has hidden it.
//
// The directory and its contents are made immutable (chattr +i), which also stops root. An extended
// attribute marks each inode that was changed, so that flags set by an administrator are never
// cleared. Both need root, and survive a reboot.
namespace appendfs {

// Opens the directory that is visible at `path`. The descriptor is negative on failure.
UniqueFd OpenMountPoint(const std::string& path);
// Opens the directory that the mount at `path` covers, without accessing that mount. The descriptor
// is negative on failure, for example before Linux 5.2.
UniqueFd OpenCoveredDirectory(const std::string& path);

// Protects the directory and its contents. `path` is for messages.
absl::Status GuardMountPoint(const UniqueFd& directory, const std::string& path);
enum class GuardRelease { kNothing, kContents, kDirectory };
// Undoes GuardMountPoint, and returns what has become writable. The directory itself stays
// immutable if an administrator has run `chattr +i` on it, before or after GuardMountPoint.
absl::StatusOr<GuardRelease> ReleaseMountPoint(const UniqueFd& directory, const std::string& path);

// Protects the directory until an administrator runs `chattr -i`: no mount releases it. A directory
// on a read-only filesystem is left as it is. Fails if root can still write there, which is the
// case if the directory has files or cannot be made immutable. The latter loses its write
// permissions, which stops the other users.
absl::Status GuardMountPointPermanently(const UniqueFd& directory, const std::string& path);

}  // namespace appendfs
