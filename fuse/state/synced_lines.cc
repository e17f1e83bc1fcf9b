#include "fuse/state/synced_lines.h"

#include <glog/logging.h>

#include <algorithm>
#include <string>
#include <utility>

#include "client/spool/provisional_inode.h"
#include "common/rate_limited_log.h"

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
  const absl::Status saved = client_.unfinished_lines().Save(
      log, {sequence, std::move(bytes), clock_.WallNanos(), /*is_synced=*/true});
  QueueLater(handle, line);
  return saved.ok();
}

std::vector<InodeId> SyncedLines::Logs() const { return client_.unfinished_lines().SyncedLogs(); }

void SyncedLines::Restore(const std::vector<std::shared_ptr<FileHandle>>& handles) {
  const UnfinishedLines::ByLog lines = client_.unfinished_lines().All();
  for (const std::shared_ptr<FileHandle>& handle : handles) {
    const auto saved = lines.find(LogOf(*handle));
    if (saved == lines.end() || !handle->HasRemainder()) continue;
    found_[saved->first].lines.insert(handle->CurrentLine());
    if (saved->second.is_synced && handle->Remainder().starts_with(saved->second.bytes))
      QueueLater(handle, handle->MarkRemainderSynced());
  }
}

void SyncedLines::QueueLater(std::weak_ptr<FileHandle> handle, uint64_t line) {
  thread_->PostAfter(kMaxHoldTime, [handle, line] {
    if (const std::shared_ptr<FileHandle> open = handle.lock()) open->QueueSyncedLine(line);
  });
}

void SyncedLines::Start() {
  thread_->PostAfter(kWritebackInterval, [this] {
    WriteBack();
    Start();
  });
}

void SyncedLines::WriteBack() {
  // This precedes the look at the handles, so that a line which an fsync saves meanwhile stays.
  std::map<InodeId, Sequence> in_spool = client_.unfinished_lines().Sequences();
  std::map<InodeId, LogState> found, saved;
  std::map<InodeId, OpenLogs::Handles> holders;
  for (const auto& [log, sequence] : in_spool) holders[log];
  const auto is_held = [this](const FileLock& lock) { return master_locks_.HasAny(lock); };
  for (const std::shared_ptr<FileHandle>& handle : files_.All()) {
    if (!handle->HasRemainder()) {
      // Waits for a record that has just taken the remainder, and is not queued yet.
      if (in_spool.contains(LogOf(*handle))) handle->CurrentLine();
      continue;
    }
    const InodeId log = LogOf(*handle);
    if (IsProvisional(log)) continue;
    const uint64_t line = handle->CurrentLine();
    found[log].lines.insert(line);
    // The next mount would append the line without knowing of its lock.
    if (handle->synced_line() != 0 ||
        (found_[log].lines.contains(line) && std::ranges::none_of(handle->TrackedLocks(), is_held)))
      holders[log].push_back(handle);
  }
  std::vector<UnfinishedLines::Change> changes;
  for (const auto& [log, handles] : holders) {
    LogState& state = found[log];
    state.writes = logs_.CountWrites(log);
    for (const auto& handle : handles) state.bytes_to_save += handle->Remainder().size();
    // Another writer's record hides a saved line from the next mount, so it needs a new number.
    if (handles.empty() || !in_spool.contains(log) || saved_[log] != state) {
      std::optional<UnfinishedLines::Line> line = NumberLine(log, handles, state);
      if (!line) continue;
      if (!handles.empty()) client_.SavePath(log);
      changes.push_back({log, in_spool[log], *std::move(line)});
    }
    saved[log] = state;
  }
  found_ = std::move(found);
  saved_ = std::move(saved);
  if (const absl::Status done = client_.unfinished_lines().Apply(std::move(changes)); !done.ok()) {
    APPENDFS_LOG_EVERY(WARNING, 600)
        << "unfinished lines are only in memory until the spool's disk takes them: "
        << done.message();
  }
}

std::optional<UnfinishedLines::Line> SyncedLines::NumberLine(InodeId log,
                                                             const OpenLogs::Handles& holders,
                                                             const LogState& state) {
  if (!client_.AwaitDurable(log).ok()) return std::nullopt;
  UnfinishedLines::Line line{.sequence = client_.ReserveSequence(),
                             .written_ns = clock_.WallNanos()};
  for (const std::shared_ptr<FileHandle>& handle : holders) {
    line.bytes += handle->Remainder();
    line.is_synced |= handle->synced_line() != 0;
    if (!state.lines.contains(handle->CurrentLine())) return std::nullopt;
  }
  return line;
}

}  // namespace appendfs::fuse
