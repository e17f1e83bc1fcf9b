#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "fuse/files/file_handle.h"

namespace appendfs::fuse {

// One record for each log that is open on the mount, with the handles of all its files. A handle
// that was opened during an outage belongs to a second log once its path has been resolved. Owned
// by MountState; thread-safe.
class OpenLogs {
 public:
  using Handles = std::vector<std::shared_ptr<FileHandle>>;

  // Does nothing if the log already has the handle.
  void Add(InodeId log, const std::shared_ptr<FileHandle>& handle);
  void Remove(const FileHandle& handle);
  // `matches` runs under a lock, and must not block.
  Handles Select(InodeId log, absl::FunctionRef<bool(const FileHandle&)> matches) const;

  // --- a reader reaches the end ----------------------------------------------
  // A read at the end of a file waits for the mount's earlier writes. Beside a steady writer, every
  // such wait ends with new lines to wait for. So if the log was written during the wait, the reads
  // that follow at once stop where it has ended, and then get one end of file. That does not apply
  // once the reader's process has written to the log or asked for its size.

  static constexpr Duration kMaxReadPause = std::chrono::milliseconds(100);
  struct Read {
    const FileHandle* handle = nullptr;
    uint64_t owner = 0;  // the lock owner, which stands for the process
    uint64_t offset = 0;
    pid_t thread = 0;
    uint64_t writes = 0;          // set by BeginRead
    std::optional<uint64_t> end;  // the same: where this read must stop, without waiting
  };
  void BeginRead(InodeId log, Read& read, Duration now);
  // `awaited_end` is the size of the file after the read's wait, if it has waited.
  void EndRead(InodeId log, const Read& read, uint64_t bytes, std::optional<uint64_t> awaited_end,
               Duration now);
  void OnWrite(InodeId log, uint64_t owner);
  // Returns how often OnWrite has been called for an open log.
  uint64_t CountWrites(InodeId log);
  void OnStat(InodeId log, pid_t thread, pid_t process);

 private:
  // Exists from the start of a read, so that its process can cancel it meanwhile.
  struct FoundEnd {
    uint64_t owner = 0;
    pid_t thread = 0;
    uint64_t next_offset = 0;
    std::optional<uint64_t> end;
    Duration at{};
  };
  struct OpenLog {
    Handles handles;
    uint64_t writes = 0;
    absl::flat_hash_map<const FileHandle*, FoundEnd> found_ends;
  };

  OpenLog* Find(InodeId log) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  mutable absl::Mutex mutex_;
  absl::flat_hash_map<InodeId, OpenLog> logs_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_map<const FileHandle*, std::vector<InodeId>> logs_of_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs::fuse
