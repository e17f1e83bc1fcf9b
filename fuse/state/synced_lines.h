#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "absl/functional/function_ref.h"
#include "client/file_locks.h"
#include "client/offline/offline_access.h"
#include "common/clock.h"
#include "common/executor.h"
#include "fuse/files/file_handle.h"
#include "fuse/files/handle_set.h"
#include "fuse/files/open_logs.h"

namespace appendfs::fuse {

// Makes unfinished lines durable in the spool without appending them
// (docs/design/spool.md#unfinished-lines): at fsync(2), because rsyslog syncs blocks that end
// inside a line, and in the background, like the kernel's writeback. Owned by MountState;
// thread-safe.
class SyncedLines {
 public:
  // Programs that sync data without newlines expect other hosts to see it.
  static constexpr Duration kMaxHoldTime = std::chrono::seconds(1);
  // A line is saved once two writebacks in a row have found it. A busy writer thus causes no I/O.
  static constexpr Duration kWritebackInterval = std::chrono::milliseconds(500);

  SyncedLines(OfflineAccess& client, FileLocks& master_locks, const HandleSet<FileHandle>& files,
              OpenLogs& logs, const Clock& clock)
      : client_(client), master_locks_(master_locks), files_(files), logs_(logs), clock_(clock) {}

  // Starts the writeback, which erases the lines that no handle holds. So Restore comes first.
  void Start();
  // Returns true if the handle's remainder is now durable in the spool. Otherwise the caller must
  // queue it. No other record of the log may overtake that remainder, so `is_only_writer` must say
  // whether the log has no other writer, and later ones must queue a synced line first. Blocks.
  bool Save(const std::shared_ptr<FileHandle>& handle, absl::FunctionRef<bool()> is_only_writer);
  // Returns the logs that may have a synced line.
  std::vector<InodeId> Logs() const;
  // Takes over the lines of an earlier daemon, whose handles have been restored.
  void Restore(const std::vector<std::shared_ptr<FileHandle>>& handles);

 private:
  // What a writeback has found in one log.
  struct LogState {
    uint64_t writes = 0;
    std::set<uint64_t> lines;  // the CurrentLine of each handle that has a remainder
    size_t bytes_to_save = 0;
    friend bool operator==(const LogState&, const LogState&) = default;
  };

  InodeId LogOf(const FileHandle& handle) const;
  // Appends the line unless it gets complete in time.
  void QueueLater(std::weak_ptr<FileHandle> handle, uint64_t line);
  void WriteBack();
  // Returns the remainders of `holders` as one line, or nullopt if one of them has ended meanwhile.
  std::optional<UnfinishedLines::Line> NumberLine(InodeId log, const OpenLogs::Handles& holders,
                                                  const LogState& state);

  OfflineAccess& client_;
  FileLocks& master_locks_;
  const HandleSet<FileHandle>& files_;
  OpenLogs& logs_;
  const Clock& clock_;
  // Used only on `thread_`: the states at the last writeback, and those that the spool is up to
  // date with.
  std::map<InodeId, LogState> found_, saved_;
  const std::unique_ptr<Executor> thread_ = MakeThreadExecutor("synced-lines");
};

}  // namespace appendfs::fuse
