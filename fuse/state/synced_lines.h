#pragma once

#include <chrono>
#include <memory>
#include <vector>

#include "absl/functional/function_ref.h"
#include "client/offline/offline_access.h"
#include "common/clock.h"
#include "common/executor.h"
#include "fuse/files/file_handle.h"

namespace appendfs::fuse {

// Lets fsync(2) make an unfinished line durable without appending it, because rsyslog syncs blocks
// that end inside a line (docs/design/spool.md#synced-lines). Owned by MountState; thread-safe.
class SyncedLines {
 public:
  // Programs that sync data without newlines expect other hosts to see it.
  static constexpr Duration kMaxHoldTime = std::chrono::seconds(1);

  SyncedLines(OfflineAccess& client, const Clock& clock) : client_(client), clock_(clock) {}

  // Returns true if the handle's remainder is now durable in the spool. Otherwise the caller must
  // queue it. No other record of the log may overtake that remainder, so `is_only_writer` must say
  // whether the log has no other writer, and later ones must queue a synced line first. Blocks.
  bool Save(const std::shared_ptr<FileHandle>& handle, absl::FunctionRef<bool()> is_only_writer);
  // Returns the logs that may have a synced line.
  std::vector<InodeId> Logs() const;
  // Takes over the lines of an earlier daemon, whose handles have been restored.
  void Restore(const std::vector<std::shared_ptr<FileHandle>>& handles);

 private:
  InodeId LogOf(const FileHandle& handle) const;
  // Appends the line unless it gets complete in time, and then erases it from the spool.
  void EndLater(std::weak_ptr<FileHandle> handle, uint64_t line, InodeId log, Sequence sequence);

  OfflineAccess& client_;
  const Clock& clock_;
  const std::unique_ptr<Executor> thread_ = MakeThreadExecutor("synced-lines");
};

}  // namespace appendfs::fuse
