#pragma once

#include <cstdint>

#include "client/appendfs.h"

namespace appendfs::fuse {

// Reads a range of a file that can never grow, for the kernel's page cache. Returns all of the
// range that lies below `final_size`, or an error. The result is never short, because the kernel
// would take that for the end of the file and cache zeros for the rest.
//
// Does not wait for queued or spooled records, because the file accepts none of them.
absl::StatusOr<Buffer> ReadForPageCache(File& file, uint64_t final_size, uint64_t offset,
                                        uint64_t length);

// Reads a range of a file that may still grow, for the kernel's page cache. The result is short
// only at the true end of the file, which with `awaits_queue` follows this mount's records.
absl::StatusOr<Buffer> ReadToEndForPageCache(File& file, uint64_t offset, uint64_t length,
                                             bool awaits_queue);

}  // namespace appendfs::fuse
