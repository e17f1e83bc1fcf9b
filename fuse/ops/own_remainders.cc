#include "fuse/ops/own_remainders.h"

#include <fcntl.h>

#include <algorithm>
#include <memory>
#include <optional>
#include <vector>

#include "fuse/kernel/caller.h"

namespace appendfs::fuse {
namespace {

// Returns the handles of the node's log that have a remainder.
std::vector<std::shared_ptr<FileHandle>> FindRemainders(fuse_req_t request, fuse_ino_t kernel_id) {
  MountState& state = StateOf(request);
  const InodeId node = state.inodes.ToId(kernel_id);
  if (!state.options.lines || IsSealedNode(node) || state.line_holders.empty()) return {};
  const InodeId log = state.LogOf(node);
  std::vector<std::shared_ptr<FileHandle>> handles = state.line_holders.Find(log);
  // A file that was made during an outage had no log id at first.
  return handles.empty() && log != node ? state.line_holders.Find(node) : handles;
}

// Returns those whose remainder the calling process may have written.
std::vector<std::shared_ptr<FileHandle>> FindOwnRemainders(fuse_req_t request, fuse_ino_t node) {
  std::vector<std::shared_ptr<FileHandle>> handles = FindRemainders(request, node);
  std::erase_if(handles, [&](const std::shared_ptr<FileHandle>& handle) {
    const std::optional<pid_t> thread = handle->RemainderObserver();
    if (!thread) return true;
    const pid_t writer = ProcessOf(*thread);
    return writer != 0 && writer != ProcessOf(fuse_req_ctx(request)->pid);
  });
  return handles;
}

// Returns the other handles that may have a remainder, which LineHolders does not list.
std::vector<std::shared_ptr<FileHandle>> FindAppendOnlyHandles(MountState& state, InodeId log) {
  std::vector<std::shared_ptr<FileHandle>> handles;
  if (!state.options.lines) return handles;
  state.files.ForEach([&](FileHandle& handle) {
    if (handle.is_append_only() && handle.file().log() == log)
      handles.push_back(handle.shared_from_this());
  });
  return handles;
}

void QueueRemaindersOfCaller(fuse_req_t request,
                             const std::vector<std::shared_ptr<FileHandle>>& handles) {
  const pid_t process = handles.empty() ? 0 : ProcessOf(fuse_req_ctx(request)->pid);
  // All callers outside the mount's PID namespace count as one process: a line that ends early is
  // better than one that a successful sync has not stored.
  for (const std::shared_ptr<FileHandle>& handle : handles)
    if (process == 0 ? handle->last_writer() == 0
                     : handle->opener() == process || ProcessOf(handle->last_writer()) == process)
      handle->QueueRemainder();
}

// A file with a held line is not empty, whichever process has written it.
absl::Status CheckNoLineIsHeld(fuse_req_t request, fuse_ino_t kernel_id) {
  MountState& state = StateOf(request);
  const InodeId node = state.inodes.ToId(kernel_id);
  if (IsSealedNode(node)) return absl::OkStatus();
  const auto append_only = FindAppendOnlyHandles(state, state.LogOf(node));
  if (FindRemainders(request, kernel_id).empty() &&
      std::ranges::none_of(append_only, &FileHandle::HasRemainder))
    return absl::OkStatus();
  return MakeError(v1::NOT_PERMITTED, "only appending is allowed");
}

}  // namespace

void ShowRemainder(FileHandle& handle) {
  if (handle.access() != WriteAccess::kNone && handle.RemainderObserver()) handle.QueueRemainder();
}

void ShowRemaindersToStat(fuse_req_t request, fuse_ino_t node, fuse_file_info* info) {
  if (info != nullptr) ShowRemainder(*FileOf(request, info));
  const std::vector<std::shared_ptr<FileHandle>> handles = FindOwnRemainders(request, node);
  if (handles.empty()) return;
  if (info != nullptr ? FileOf(request, info)->access() == WriteAccess::kNone
                      : !UsesWritableDescriptor(fuse_req_ctx(request)->pid))
    return;
  for (const std::shared_ptr<FileHandle>& handle : handles) handle->QueueRemainder();
}

void QueueRemaindersBeforeChange(fuse_req_t request, fuse_ino_t node) {
  for (const std::shared_ptr<FileHandle>& handle : FindOwnRemainders(request, node))
    handle->QueueRemainder();
}

absl::Status QueueRemaindersBeforeOpen(fuse_req_t request, fuse_ino_t node, int flags) {
  if ((flags & O_TRUNC) != 0) APPENDFS_RETURN_IF_ERROR(CheckNoLineIsHeld(request, node));
  // `touch` opens with O_NONBLOCK and writes nothing.
  if ((flags & O_ACCMODE) != O_RDONLY && (flags & (O_APPEND | O_NONBLOCK)) == 0)
    for (const std::shared_ptr<FileHandle>& handle : FindRemainders(request, node))
      handle->QueueRemainder();
  return absl::OkStatus();
}

void QueueRemaindersBeforeSync(fuse_req_t request, fuse_ino_t node, const FileHandle& synced) {
  QueueRemaindersOfCaller(request, FindRemainders(request, node));
  if (!synced.is_append_only() && !IsSealedNode(synced.node()))
    QueueRemaindersOfCaller(request, FindAppendOnlyHandles(StateOf(request), synced.file().log()));
}

absl::Status QueueRemaindersBeforeTruncation(fuse_req_t request, InodeId node, uint64_t size) {
  MountState& state = StateOf(request);
  if (size == 0) return CheckNoLineIsHeld(request, state.inodes.ToNode(node));
  if (!IsSealedNode(node))
    QueueRemaindersOfCaller(request, FindAppendOnlyHandles(state, state.LogOf(node)));
  return absl::OkStatus();
}

void QueueRemaindersBeforeWrite(fuse_req_t request, fuse_ino_t node, const FileHandle& handle,
                                uint64_t owner) {
  for (const std::shared_ptr<FileHandle>& other : FindRemainders(request, node))
    if (other.get() != &handle) other->QueueRemainder(owner);
}

}  // namespace appendfs::fuse
