#pragma once

#include <cstdint>

#include "fuse/state/mount_state.h"

namespace appendfs::fuse {

// Serves a request to fill the page cache from a file that can still grow. The kernel sends those
// for splice(2), sendfile(2), copy_file_range(2) and private mappings, even with direct I/O.
//
// It pads the last page with zeros, and a write through the same node raises the size over them.
// So while the node has another writable handle, a copy fails with INVALID. cat and cp then fall
// back to read(2), but only if their first call has failed. Blocks.
absl::StatusOr<Buffer> FillGrowingPages(MountState& state, FileHandle& handle, File& file,
                                        uint64_t offset, size_t size, int open_flags);

}  // namespace appendfs::fuse
