#pragma once

#include <functional>

#include "fuse/inotify/event.h"
#include "fuse/state/mount_state.h"

namespace appendfs::fuse {

// Makes the kernel forget the files that expiry or other hosts have removed. The kernel notices a
// removal only at the next lookup, which never comes for a name with a date in it. Until the host
// runs out of memory it would keep the inode, and so would the daemon and the keeper.
//
// Checks samples of the kernel's entries, and continues while many of them are stale. Only new
// entries pay for checks, so an idle mount sends no requests.
//
// Runs until the calling thread is interrupted. `post` receives events of the kind kEvict.
void RunStaleEntryEvictor(MountState& state, const std::function<void(Event)>& post);

}  // namespace appendfs::fuse
