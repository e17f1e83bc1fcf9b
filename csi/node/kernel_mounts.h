#pragma once

#include <sys/statvfs.h>

#include <optional>
#include <string>

#include "common/os/mount_table.h"
#include "common/status.h"

// The system calls for mount points. Only StatMount, IsRefused and GiveToGroup send a request to
// the mount at `path`, so the other functions also work if it is dead or the cluster is
// unavailable.
namespace appendfs::csi {

// Returns `path` as the mount table would show it: with the symbolic links of its parent resolved.
absl::StatusOr<std::string> ResolveMountPath(const std::string& path);

// Returns the AppendFS mount at a resolved path, if there is one.
absl::StatusOr<std::optional<MountEntry>> MountAt(const std::string& path);

// Returns NOT_FOUND if no AppendFS mount is at `path`.
absl::StatusOr<struct statvfs> StatMount(const std::string& path);

// Returns true if the cluster refuses the identity of the mount at `path`. The root of a mount has
// no other reason to deny stat(2) to root.
bool IsRefused(const std::string& path);

// Applies a pod's `fsGroup`: the group may create files in the top directory of the mount at
// `path`, and new files inherit it. Existing files stay as they are, so that a pod gains no access
// to another's private logs, and starts without a walk of the whole volume.
absl::Status GiveToGroup(const std::string& path, const std::string& group);

// Bind-mounts the FUSE mount at `source`, replacing any AppendFS mount at `target`. Needs
// Linux 5.12.
absl::Status BindMount(const std::string& source, const std::string& target, bool read_only);

// Lazily unmounts the AppendFS mount at `path`, if there is one.
absl::Status DetachMount(const std::string& path);

}  // namespace appendfs::csi
