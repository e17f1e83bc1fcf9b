#pragma once

#include <memory>

#include "fuse/ops/reply.h"

namespace appendfs::fuse {

// Decides which file an open request gets, and makes the checks that the kernel cannot make.

bool IsWritable(int flags);
// Returns the permissions that an open with these flags needs.
uint32_t AccessFor(int flags);
// Returns true if an open with these flags may succeed while the cluster is unreachable.
bool MayOpenOffline(const MountState& state, int flags);
// The same for an open that creates a name which the host does not know.
bool MayCreateOffline(const MountState& state, int flags);

// Opens the file for a new handle of `node`. For a writer, that may be another file of the same
// log. NO_ENTRY means that the kernel must look the path up again. Blocks.
absl::StatusOr<std::shared_ptr<File>> OpenNode(fuse_req_t request, InodeId node, int flags);

}  // namespace appendfs::fuse
