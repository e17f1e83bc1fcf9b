#include "fuse/ops/own_remainders.h"

#include <memory>
#include <optional>

#include "fuse/kernel/caller.h"

namespace appendfs::fuse {
namespace {

// Leaves out the lines of streams unless they are synced, or `with_streams` is set. That keeps a
// stat and a write cheap.
OpenLogs::Handles FindRemainders(MountState& state, InodeId node, bool with_streams) {
  if (!state.options.lines || IsSealedNode(node)) return {};
  OpenLogs::Handles handles = state.HandlesOf(node, [with_streams](const FileHandle& handle) {
    return with_streams || handle.MayHaveWatchedRemainder();
  });
  std::erase_if(handles, [](const auto& handle) { return !handle->HasRemainder(); });
  return handles;
}

HeldLine DescribeLine(const FileHandle& handle, pid_t caller) {
  const std::optional<pid_t> observer = handle.RemainderObserver();
  const pid_t writer = ProcessOf(observer.value_or(handle.last_writer()));
  return {.writer = writer == 0        ? HeldLine::Writer::kUnknown
                    : writer == caller ? HeldLine::Writer::kCaller
                                       : HeldLine::Writer::kOther,
          .is_callers_handle = caller != 0 && handle.opener() == caller,
          .is_stream = !observer,
          .is_synced = handle.synced_line() != 0};
}

void QueueThose(const OpenLogs::Handles& handles, LineOccasion occasion) {
  for (const std::shared_ptr<FileHandle>& handle : handles)
    if (MustQueue(occasion, DescribeLine(*handle, CurrentCaller().process())))
      handle->QueueRemainder();
}

}  // namespace

void ShowRemainder(FileHandle& handle) {
  if (handle.access() != WriteAccess::kNone && handle.RemainderObserver()) handle.QueueRemainder();
}

void QueueRemainders(MountState& state, InodeId node, LineOccasion occasion) {
  const bool with_streams =
      occasion == LineOccasion::kFileSync || occasion == LineOccasion::kReaderSync;
  QueueThose(FindRemainders(state, node, with_streams), occasion);
}

void QueueRemaindersBeforeStat(MountState& state, InodeId node, FileHandle* seeker) {
  if (seeker != nullptr) ShowRemainder(*seeker);
  const OpenLogs::Handles handles = FindRemainders(state, node, /*with_streams=*/false);
  if (handles.empty()) return;
  const bool is_writable = seeker != nullptr
                               ? seeker->access() != WriteAccess::kNone
                               : CurrentCaller().descriptor() == Caller::Descriptor::kWritable;
  QueueThose(handles, is_writable ? LineOccasion::kOwnLook : LineOccasion::kLook);
}

void QueueRemaindersBeforeWrite(MountState& state, InodeId log, const FileHandle& handle,
                                uint64_t owner) {
  const auto is_other = [&handle](const FileHandle& other) {
    return &other != &handle && other.MayHaveWatchedRemainder();
  };
  for (const std::shared_ptr<FileHandle>& other : state.HandlesOfLog(log, is_other)) {
    other->QueueSyncedLine(other->synced_line());
    if (other->RemainderObserver()) other->QueueRemainder(owner);
  }
}

void QueueSyncedLinesOfCaller(MountState& state) {
  if (state.synced_lines == nullptr) return;
  for (const InodeId log : state.synced_lines->Logs()) {
    const auto is_synced = [](const FileHandle& handle) { return handle.synced_line() != 0; };
    const OpenLogs::Handles handles = state.HandlesOfLog(log, is_synced);
    QueueThose(handles, LineOccasion::kLook);
    for (const std::shared_ptr<FileHandle>& handle : handles)
      if (!is_synced(*handle))
        WaitForQueue(handle->file(), DurabilityLevel::kInSpool).IgnoreError();
  }
}

absl::Status CheckNoLineIsHeld(MountState& state, InodeId node) {
  if (FindRemainders(state, node, /*with_streams=*/true).empty()) return absl::OkStatus();
  return MakeError(v1::NOT_PERMITTED, "only appending is allowed");
}

}  // namespace appendfs::fuse
