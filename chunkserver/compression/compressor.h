#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <span>
#include <thread>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/synchronization/mutex.h"
#include "chunkserver/compression/compression_pace.h"
#include "chunkserver/compression/replica_packer.h"
#include "chunkserver/store/chunk_store.h"
#include "common/clock.h"
#include "common/ids.h"

namespace appendfs {

// Compresses replicas that are at rest, one after the other, when nobody else needs the machine.
// Which of them, the master says with its answers to heartbeats. Thread-safe.
class Compressor {
 public:
  // Both outlive it.
  Compressor(ChunkStore& store, const Clock& clock);
  ~Compressor();  // what is under way leaves no trace

  // For the next heartbeat: replicas that could be compressed now; few at once. Those of chunks
  // that nobody has appended to for an hour are among them, though they are not sealed: the master
  // may do that first.
  std::vector<ChunkHandle> Candidates();
  // The answer: a level for each of them, 0 for not now. None at all: nothing is compressed in this
  // cluster, and it is asked seldom.
  void Advise(std::span<const ChunkHandle> handles, std::span<const uint32_t> levels);

 private:
  struct Task {
    ChunkHandle handle;
    int level = 0;
  };

  void Run();
  void Compress(const Task& task);
  void Rest(Duration took);
  bool IsCandidate(const ReplicaState& state) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  ChunkStore& store_;
  const Clock& clock_;
  // Of the thread.
  ReplicaPacker packer_;
  CompressionPace pace_{std::thread::hardware_concurrency()};
  uint64_t used_before_ = 0;  // the store's uses when it last rested

  absl::Mutex mutex_;
  bool stops_ ABSL_GUARDED_BY(mutex_) = false;
  std::deque<Task> tasks_ ABSL_GUARDED_BY(mutex_);  // the first is under way
  ChunkHandle after_ ABSL_GUARDED_BY(mutex_);       // replicas up to here have been named
  Duration next_look_ ABSL_GUARDED_BY(mutex_){};
  // Not worth it. Those that were met since the first replica are kept for the next round.
  absl::flat_hash_set<ChunkHandle> useless_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_set<ChunkHandle> useless_seen_ ABSL_GUARDED_BY(mutex_);

  std::thread thread_;
};

}  // namespace appendfs
