#pragma once

#include <string>

#include "common/status.h"
#include "fuse/state/options.h"

// At shutdown, systemd ends the login sessions first, with every process that was started in them.
// These functions let a mount that root has made by hand outlive the services that write to it.
namespace appendfs::fuse {

bool IsRootInLoginSession();

// Moves this process into a new systemd scope, which lasts until the mount is unmounted.
absl::Status MoveToOwnScope(const std::string& mountpoint);

// Records the option _netdev for an existing mount, so that systemd unmounts it before it stops the
// network. mount(8) leaves that to a mount helper.
absl::Status MarkAsNetworkMount(const MountOptions& options);

}  // namespace appendfs::fuse
