#include "fuse/state/synced_lines.h"

#include <glog/logging.h>

#include <string>
#include <utility>

#include "client/spool/provisional_inode.h"

namespace appendfs::fuse {

InodeId SyncedLines::LogOf(const FileHandle& handle) const {
  return IsProvisional(handle.target()) ? client_.LogOf(handle.target()) : handle.file().log();
}

bool SyncedLines::Save(const std::shared_ptr<FileHandle>& handle,
                       absl::FunctionRef<bool()> is_only_writer) {
  // The batches of a pending path get their sequence numbers only when it is resolved.
  const InodeId log = LogOf(*handle);
  if (!handle->is_append_only() || IsProvisional(log)) return false;
  const uint64_t line = handle->MarkRemainderSynced();
  if (line == 0 || !is_only_writer() || !handle->file().CheckAppendable().ok() ||
      !WaitForQueue(handle->file(), DurabilityLevel::kInSpool).ok())
    return false;
  const Sequence sequence = client_.ReserveSequence();
  std::string bytes = handle->Remainder();
  if (bytes.empty() || handle->synced_line() != line) return false;  // queued with a lower number
  const absl::Status saved =
      client_.unfinished_lines().Save(log, {sequence, std::move(bytes), clock_.WallNanos()});
  EndLater(handle, line, log, sequence);
  return saved.ok();
}

std::vector<InodeId> SyncedLines::Logs() const {
  std::vector<InodeId> logs;
  for (const auto& [log, line] : client_.unfinished_lines().All()) logs.push_back(log);
  return logs;
}

void SyncedLines::Restore(const std::vector<std::shared_ptr<FileHandle>>& handles) {
  for (const auto& [log, saved] : client_.unfinished_lines().All()) {
    std::shared_ptr<FileHandle> holder;
    for (const std::shared_ptr<FileHandle>& handle : handles)
      if (LogOf(*handle) == log && handle->Remainder().starts_with(saved.bytes)) holder = handle;
    EndLater(holder, holder ? holder->MarkRemainderSynced() : 0, log, saved.sequence);
  }
}

void SyncedLines::EndLater(std::weak_ptr<FileHandle> handle, uint64_t line, InodeId log,
                           Sequence sequence) {
  thread_->PostAfter(kMaxHoldTime, [=, this] {
    if (const std::shared_ptr<FileHandle> open = handle.lock()) open->QueueSyncedLine(line);
    UnfinishedLines& lines = client_.unfinished_lines();
    if (!lines.Has(log, sequence)) return;
    absl::Status erased = client_.AwaitDurable(log);
    if (erased.ok()) erased = lines.Erase(log, sequence);
    LOG_IF(WARNING, !erased.ok()) << "cannot erase a synced line from the spool: inode=" << log
                                  << ": " << erased.message();
  });
}

}  // namespace appendfs::fuse
