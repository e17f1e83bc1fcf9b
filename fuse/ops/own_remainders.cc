#include "fuse/ops/own_remainders.h"

#include <fcntl.h>

#include <memory>
#include <optional>
#include <vector>

#include "fuse/kernel/caller.h"

namespace appendfs::fuse {
namespace {

// Returns the node's handles with a remainder that the calling process may have written, or with
// `of_any_process`, that any has.
std::vector<std::shared_ptr<FileHandle>> FindOwnRemainders(fuse_req_t request, fuse_ino_t node,
                                                           bool of_any_process = false) {
  MountState& state = StateOf(request);
  const InodeId inode = state.inodes.ToId(node);
  if (!state.options.lines || !state.inodes.HasOffsetWriter(inode)) return {};
  std::vector<std::shared_ptr<FileHandle>> handles = state.files.All();
  std::erase_if(handles, [&](const std::shared_ptr<FileHandle>& handle) {
    if (state.IsOtherFile(inode, handle->inode())) return true;
    const std::optional<pid_t> thread = handle->RemainderObserver();
    if (!thread) return true;
    const pid_t writer = ProcessOf(*thread);
    return !of_any_process && writer != 0 && writer != ProcessOf(fuse_req_ctx(request)->pid);
  });
  return handles;
}

}  // namespace

void ShowRemainder(FileHandle& handle) {
  if (handle.access() != WriteAccess::kNone && handle.RemainderObserver()) handle.QueueRemainder();
}

void ShowRemaindersToStat(fuse_req_t request, fuse_ino_t node, fuse_file_info* info) {
  if (info != nullptr) return ShowRemainder(*FileOf(request, info));
  const std::vector<std::shared_ptr<FileHandle>> handles = FindOwnRemainders(request, node);
  if (handles.empty() || !UsesWritableDescriptor(fuse_req_ctx(request)->pid)) return;
  for (const std::shared_ptr<FileHandle>& handle : handles) handle->QueueRemainder();
}

void QueueRemaindersBeforeChange(fuse_req_t request, fuse_ino_t node) {
  for (const std::shared_ptr<FileHandle>& handle : FindOwnRemainders(request, node))
    handle->QueueRemainder();
}

void QueueRemaindersBeforeOpen(fuse_req_t request, fuse_ino_t node, int flags) {
  if ((flags & (O_ACCMODE | O_TRUNC)) == O_RDONLY) return;
  // `touch` opens with O_NONBLOCK and writes nothing.
  const bool needs_size = (flags & O_TRUNC) != 0 || (flags & (O_APPEND | O_NONBLOCK)) == 0;
  for (const std::shared_ptr<FileHandle>& handle : FindOwnRemainders(request, node, needs_size))
    handle->QueueRemainder();
}

}  // namespace appendfs::fuse
