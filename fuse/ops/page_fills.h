#pragma once

#include <cstdint>
#include <memory>

#include "fuse/ops/reply.h"

// A fill is the kernel's request to read into the page cache. It serves each read of a final file.
// For a file that can still grow, it serves mappings, and on many kernels also copies (splice(2),
// sendfile(2), copy_file_range(2)). docs/design/caching.md has the reasons for the rules.
namespace appendfs::fuse {

// Replies to a fill with the result of `read`, but never waits through an outage: the kernel has
// locked the pages, and opens and writes of the file wait for them without taking signals. After a
// fill has timed out, this thread stays to wait for the same bytes, and the file's other fills fail
// at once meanwhile.
void ServeFill(fuse_req_t request, const std::shared_ptr<FileHandle>& handle, uint64_t offset,
               size_t size, absl::FunctionRef<absl::StatusOr<Buffer>()> read);

// Returns true if a final file is cached, or its bytes arrive promptly. Otherwise a new handle must
// bypass the page cache, so that its reads can wait.
bool CanFillPromptly(MountState& state, const FileHandle& handle, uint64_t final_size);

// Refuses a fill for a copy of a file that can still grow. The kernel pads the last page with
// zeros, and copies those if the size rises at that moment. The refusal cannot wait for the last
// page, because cat and cp fall back to read(2) only if their first call fails.
absl::Status CheckIsForMapping(FileHandle& handle, int open_flags);
// Refuses a fill for a mapping while another handle keeps trying to copy a file that is growing,
// because its next attempt would find the pages without a request.
absl::Status CheckNoCopyCanFindPages(MountState& state, InodeId node);

}  // namespace appendfs::fuse
