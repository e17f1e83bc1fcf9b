#pragma once

#include "fuse/files/file_handle.h"
#include "fuse/ops/reply.h"

namespace appendfs::fuse {

// With the option `lines`, a program that reads, seeks or changes attributes through its writable
// descriptor must find all that it has written. These functions queue its unfinished line first.
// Such calls of other programs end no line, and nor do those on O_WRONLY | O_APPEND.

// For a request that names its handle.
void ShowRemainder(FileHandle& handle);
// For getattr, which names a handle for lseek(2) but not for fstat(2).
void ShowRemaindersToStat(fuse_req_t request, fuse_ino_t node, fuse_file_info* info);
// For setattr. A later append would overwrite the mtime that `cp -p` sets before it closes a file.
void QueueRemaindersBeforeChange(fuse_req_t request, fuse_ino_t node);
// For an open. A writer without O_APPEND needs the true size, whichever process it is. O_TRUNC
// fails if a line is held, because the file is not empty then.
absl::Status QueueRemaindersBeforeOpen(fuse_req_t request, fuse_ino_t node, int flags);
// For fsync, which covers the file and not just one descriptor. It ends the lines of all handles
// that its process has opened or written last, unless both are O_WRONLY | O_APPEND and so
// independent streams. Another program's sync must not tear them.
void QueueRemaindersBeforeSync(fuse_req_t request, fuse_ino_t node, const FileHandle& synced);
// For a truncation, which must count the caller's lines, and fails while another process holds one.
// `handle` may be null.
absl::Status QueueRemaindersBeforeTruncation(fuse_req_t request, InodeId node, FileHandle* handle);
// For a write, which must not overtake what its process has written through another descriptor.
void QueueRemaindersBeforeWrite(fuse_req_t request, fuse_ino_t node, const FileHandle& handle,
                                uint64_t owner);

}  // namespace appendfs::fuse
