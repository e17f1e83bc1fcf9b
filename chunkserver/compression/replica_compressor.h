#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "absl/functional/any_invocable.h"
#include "chunkserver/store/chunk_store.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/ids.h"

namespace appendfs {

class FrameCompressor;
class WordTableBuilder;

// Compresses one replica frame by frame, if samples show that it is worth it. CPU-heavy work runs
// on a low-priority thread. That thread never holds a store lock, because other threads would block
// for as long as it waits for a CPU (priority inversion). Owned by the Compressor. Not thread-safe,
// except for Stop() and own_uses().
class ReplicaCompressor {
 public:
  // Called with the duration of each step. Sleeps to throttle the compression.
  using PauseCallback = absl::AnyInvocable<void(Duration took)>;
  ReplicaCompressor(ChunkStore& store, const Clock& clock, PauseCallback pause_callback);
  ~ReplicaCompressor();

  enum class Outcome { kCompressed, kNotWorthIt };
  // Compresses the replica at the given zstd level. Returns the store's errors, or SHUTTING_DOWN
  // after Stop().
  absl::StatusOr<Outcome> Compress(ChunkHandle handle, int level);
  // Makes the running compression and all later ones fail with SHUTTING_DOWN. Thread-safe.
  void Stop() { stopping_ = true; }
  // Returns the number of store reads made by this object, which ChunkStore::Usage::uses includes.
  uint64_t own_uses() const { return own_uses_; }

 private:
  // Returns true if samples of the replica shrink by at least 20 %.
  absl::StatusOr<bool> IsWorthCompressing(ChunkHandle handle, uint64_t length,
                                          FrameCompressor& compressor);
  absl::StatusOr<Buffer> Fetch(ChunkHandle handle, uint64_t offset, uint64_t length);
  absl::Status WriteFrames(ChunkHandle handle, uint64_t length, FrameCompressor& compressor,
                           WordTableBuilder& words, ChunkStore::Compression& compression);
  absl::Status CheckNotStopped() const;
  absl::Status RunInBackground(absl::AnyInvocable<absl::Status()> work);

  ChunkStore& store_;
  const Clock& clock_;
  PauseCallback pause_;
  std::atomic<uint64_t> own_uses_{0};
  std::atomic<bool> stopping_{false};
  // Declared last, because the executor's tasks use the other members.
  const std::unique_ptr<Executor> background_;
};

}  // namespace appendfs
