#pragma once

#include <cstdint>

#include "fuse/state/mount_state.h"

namespace appendfs::fuse {

// Serves a request to fill the page cache from a file that can still grow. The kernel sends those
// for splice(2), sendfile(2), copy_file_range(2) and private mappings, even with direct I/O.
//
// It pads the last page with zeros, and a write through the same node raises the size over them.
// So while the node has another writable handle, a copy fails with INVALID. cat and cp then fall
// back to read(2), but only if their first call has failed. A writer that comes later therefore
// takes turns with the copy's last page (docs/design/caching.md). Blocks.
absl::StatusOr<Buffer> FillGrowingPages(MountState& state, FileHandle& handle, File& file,
                                        uint64_t offset, size_t size, int open_flags);
// Call it before anything that waits. During an outage, it makes a copy fall back to read(2), which
// can wait for the cluster without blocking the log's writers.
absl::Status CheckMayBeginCopy(MountState& state, const FileHandle& handle);
// Call it before each write. It gives a copy that has just got a padded page the time to use it.
void AwaitPaddedPage(MountState& state, InodeWriteState& file);

}  // namespace appendfs::fuse
