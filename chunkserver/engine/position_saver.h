#pragma once

#include <memory>
#include <string>

#include "chunkserver/engine/membership.h"
#include "chunkserver/store/chunk_store.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/os/file_system.h"
#include "common/util/adaptive_ticker.h"

namespace appendfs {

// Saves the latest metadata position (see Membership) in every data directory, so that this server
// can detect a rolled-back master even after a restart.
//
// Runs on its own executor, so that heartbeats and commands never wait for these writes. Owned by
// the process; the constructor's arguments must outlive it.
class PositionSaver {
 public:
  // A new position is written within this time, after which it survives a crash of the process.
  static constexpr Duration kWriteInterval = std::chrono::milliseconds(50);
  // A new position is synced within this time. More frequent syncs would compete with those of the
  // journal.
  static constexpr Duration kSyncInterval = std::chrono::seconds(1);

  // Loads the latest position found in any data directory into `membership` before it returns.
  PositionSaver(FileSystem& fs, const ChunkStore& store, Membership& membership, const Clock& clock,
                std::unique_ptr<Executor> executor);
  ~PositionSaver() { StopTicks(); }

  // Stops the executor, then writes and syncs the latest position.
  void Stop();

 private:
  void StopTicks();
  // Returns true if the position is not synced yet.
  bool Save(bool sync);

  FileSystem& fs_;
  const ChunkStore& store_;
  Membership& membership_;
  const Clock& clock_;

  // The next four members are used only by the executor's thread.
  std::string written_, synced_;  // the last positions written and synced, serialized
  Duration next_sync_{};
  bool has_warned_ = false;

  std::shared_ptr<AdaptiveTicker> ticker_;
  // Declared last, because the executor's tasks use all members above.
  std::unique_ptr<Executor> executor_;
};

}  // namespace appendfs
