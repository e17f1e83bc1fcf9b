#pragma once

#include <chrono>
#include <cstdint>
#include <map>

#include "absl/base/thread_annotations.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "chunkserver/engine/worker_pool.h"
#include "chunkserver/store/chunk_store.h"
#include "common/clock.h"

namespace appendfs {

// The threads that reads wait for disks on. Each disk has its own, so that all disks work at once,
// and one that hangs holds up nobody who wants something of another. Thread-safe.
class DiskReaders {
 public:
  static constexpr int kThreads = 4;  // of a disk
  // When all of them have been waiting for so long, more reads are refused: their clients go to
  // another replica at once, and nothing piles up here.
  static constexpr Duration kHangs = std::chrono::seconds(5);
  // Is told OK on a thread that may wait for the disk; or NOT_READY, on the caller's.
  using Read = absl::AnyInvocable<void(const absl::Status&) &&>;

  // Both outlive it.
  DiskReaders(const ChunkStore& store, const Clock& clock) : store_(store), clock_(clock) {}
  ~DiskReaders() { Stop(); }

  void Post(ChunkHandle handle, Read read);
  // Runs what was posted; what is posted later runs on the caller.
  void Stop();

 private:
  struct Disk {
    int reading = 0;        // threads; guarded by mutex_
    Duration last_began{};  // the same
    WorkerPool threads{"readers", kThreads};
  };
  void Run(Disk& disk, Read read);

  const ChunkStore& store_;
  const Clock& clock_;

  absl::Mutex mutex_;
  std::map<uint64_t, Disk> disks_ ABSL_GUARDED_BY(mutex_);  // by ChunkStore::DiskOf; never shrinks
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace appendfs
