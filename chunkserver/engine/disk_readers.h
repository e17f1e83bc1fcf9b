#pragma once

#include <chrono>
#include <cstdint>
#include <map>

#include "absl/base/thread_annotations.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "chunkserver/store/chunk_store.h"
#include "common/clock.h"
#include "common/util/worker_pool.h"

namespace appendfs {

// Thread pools for reads that may block on a disk. Each disk has its own pool, so that all disks
// work in parallel and a hung disk does not delay reads from the others. Thread-safe.
class DiskReaders {
 public:
  static constexpr int kThreads = 4;  // reader threads per disk
  // When all threads of a disk have been blocked for this long, further reads are rejected. Their
  // clients then fail over to another replica immediately, and no backlog builds up here.
  static constexpr Duration kHangTimeout = std::chrono::seconds(5);
  // A read task. It is called with OK on a thread that may block on the disk, or with NOT_READY on
  // the caller's thread.
  using Read = absl::AnyInvocable<void(const absl::Status&) &&>;

  // `store` and `clock` must outlive this object.
  DiskReaders(const ChunkStore& store, const Clock& clock) : store_(store), clock_(clock) {}
  ~DiskReaders() { Stop(); }

  void Post(ChunkHandle handle, Read read);
  // Runs the queued reads and stops the threads. Reads that are posted later run on the caller's
  // thread.
  void Stop();

 private:
  struct Disk {
    int reading = 0;             // number of busy threads; guarded by mutex_
    Duration last_read_start{};  // when the last read started; guarded by mutex_
    WorkerPool threads{"readers", kThreads};
  };
  void Run(Disk& disk, Read read);

  const ChunkStore& store_;
  const Clock& clock_;

  absl::Mutex mutex_;
  // The thread pool of each disk, keyed by ChunkStore::DiskOf. Entries are never removed.
  std::map<uint64_t, Disk> disks_ ABSL_GUARDED_BY(mutex_);
  bool stopped_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace appendfs
