#include "fuse/ops/own_remainders.h"

#include <fcntl.h>

#include <memory>
#include <optional>
#include <vector>

#include "client/spool/provisional_inode.h"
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

// Like FindRemainders, but visits all handles. LineHolders lists none that is append-only, and does
// not know the real log of one that has written during an outage.
std::vector<std::shared_ptr<FileHandle>> FindAllRemainders(MountState& state, InodeId log) {
  std::vector<std::shared_ptr<FileHandle>> handles;
  if (!state.options.lines) return handles;
  state.files.ForEach([&](FileHandle& handle) {
    if (handle.access() != WriteAccess::kNone &&
        (IsProvisional(handle.target()) || handle.file().log() == log))
      handles.push_back(handle.shared_from_this());
  });
  std::erase_if(handles, [&](const std::shared_ptr<FileHandle>& handle) {
    return !handle->HasRemainder() || state.LogOf(*handle) != log;
  });
  return handles;
}

// A writer is unknown outside the mount's PID namespace, after its thread has exited, and after a
// restart of the daemon.
void QueueRemaindersOfCaller(fuse_req_t request,
                             const std::vector<std::shared_ptr<FileHandle>>& handles,
                             bool includes_unknown_writers = false) {
  const pid_t process = handles.empty() ? 0 : ProcessOf(fuse_req_ctx(request)->pid);
  for (const std::shared_ptr<FileHandle>& handle : handles) {
    const pid_t writer = ProcessOf(handle->last_writer());
    const bool is_own = process != 0 && (writer == process || handle->opener() == process);
    if (is_own || (writer == 0 && includes_unknown_writers)) handle->QueueRemainder();
  }
}

// A truncation cannot remove a held line, whichever process has written it.
absl::Status CheckNoLineIsHeld(MountState& state, InodeId node) {
  if (IsSealedNode(node) || FindAllRemainders(state, state.LogOf(node)).empty())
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
  MountState& state = StateOf(request);
  if ((flags & O_TRUNC) != 0)
    APPENDFS_RETURN_IF_ERROR(CheckNoLineIsHeld(state, state.inodes.ToId(node)));
  // `touch` opens with O_NONBLOCK and writes nothing.
  if ((flags & O_ACCMODE) != O_RDONLY && (flags & (O_APPEND | O_NONBLOCK)) == 0)
    for (const std::shared_ptr<FileHandle>& handle : FindRemainders(request, node))
      handle->QueueRemainder();
  return absl::OkStatus();
}

void QueueRemaindersBeforeSync(fuse_req_t request, fuse_ino_t node, const FileHandle& synced) {
  if (synced.is_append_only() || IsSealedNode(synced.node()))
    return QueueRemaindersOfCaller(request, FindRemainders(request, node));
  MountState& state = StateOf(request);
  // The sync of a read-only descriptor can only be meant for the lines of other descriptors.
  QueueRemaindersOfCaller(request, FindAllRemainders(state, state.LogOf(synced)),
                          /*includes_unknown_writers=*/synced.access() == WriteAccess::kNone);
}

absl::Status QueueRemaindersBeforeTruncation(fuse_req_t request, InodeId node, FileHandle* handle) {
  MountState& state = StateOf(request);
  if (IsSealedNode(node)) return absl::OkStatus();
  if (handle != nullptr) handle->QueueRemainder();
  QueueRemaindersOfCaller(request, FindAllRemainders(state, state.LogOf(node)));
  return CheckNoLineIsHeld(state, node);
}

void QueueRemaindersBeforeWrite(fuse_req_t request, fuse_ino_t node, const FileHandle& handle,
                                uint64_t owner) {
  for (const std::shared_ptr<FileHandle>& other : FindRemainders(request, node))
    if (other.get() != &handle) other->QueueRemainder(owner);
}

}  // namespace appendfs::fuse
