#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <thread>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/functional/function_ref.h"
#include "absl/synchronization/mutex.h"
#include "chunkserver/compression/compression_throttle.h"
#include "chunkserver/compression/replica_compressor.h"
#include "chunkserver/store/chunk_store.h"
#include "common/clock.h"
#include "common/ids.h"

namespace appendfs {

// The replicas that the master has selected for compression, and that are not finished yet.
// Recently written ones are served first, so that compression follows the ingest rate even while
// terabytes of old data are waiting. Owned by the Compressor. Not thread-safe.
class CompressionBacklog {
 public:
  struct Task {
    ChunkHandle handle;
    int level = 0;
    uint64_t bytes = 0;
    bool recent = false;
  };

  // Adds the task, or updates the one that is waiting. Returns true if the replica is new here.
  bool Put(const Task& task);
  // Removes the waiting tasks with a handle above `after` and up to `last` that match `obsolete`.
  void RemoveIf(ChunkHandle after, ChunkHandle last, absl::FunctionRef<bool(ChunkHandle)> obsolete);
  bool Remove(ChunkHandle handle);  // returns true if the task was waiting

  // Returns the next task, which counts as running until Finish.
  std::optional<Task> Start();
  void Finish(ChunkHandle handle);

  bool IsRunning(ChunkHandle handle) const { return running_.contains(handle); }
  size_t waiting() const { return recent_.size() + old_.size(); }
  size_t running() const { return running_.size(); }
  // Both sums include the running tasks.
  uint64_t bytes() const { return recent_bytes_ + old_bytes_; }
  uint64_t recent_bytes() const { return recent_bytes_; }

 private:
  using Tasks = std::map<ChunkHandle, Task>;
  uint64_t& SumFor(const Task& task) { return task.recent ? recent_bytes_ : old_bytes_; }
  bool Erase(Tasks& tasks, ChunkHandle handle);

  Tasks recent_, old_, running_;
  uint64_t recent_bytes_ = 0, old_bytes_ = 0;
};

// Compresses replicas at rest in the background, on as many threads as CompressionThrottle
// allows. The chunkserver lists candidates in its heartbeats, and the master's response selects
// the ones to compress. Thread-safe.
class Compressor {
 public:
  // `store` and `clock` must outlive the compressor.
  Compressor(ChunkStore& store, const Clock& clock,
             unsigned processors = std::thread::hardware_concurrency());
  ~Compressor();  // aborts the running compressions and removes their temporary files

  // Returns a small batch of replicas that could be compressed now, for the next heartbeat. It
  // includes unsealed replicas that have had no appends for an hour, because the master can seal
  // those first. Replicas in the backlog are offered again in each scan, so that a changed rule
  // applies to them. Each call scans a fixed number of replicas, so a scan of millions takes hours;
  // newly sealed replicas do not wait for it.
  std::vector<ChunkHandle> Candidates();
  // Applies the master's response: one zstd level per candidate, where 0 means "not now". Empty
  // `levels` means that compression is disabled in this cluster, so candidates are then offered
  // less often.
  void Advise(std::span<const ChunkHandle> handles, std::span<const uint32_t> levels);

  // Returns the uncompressed size of the selected replicas that are not compressed yet.
  uint64_t backlog_bytes() const;

 private:
  using Task = CompressionBacklog::Task;
  struct Worker {
    std::unique_ptr<ReplicaCompressor> compressor;
    Duration busy{};  // time spent on the current replica; used only by the worker's thread
    std::thread thread;
  };

  std::vector<ChunkHandle> ScanPage(ChunkHandle after);
  void AddNewlySealed(std::vector<ChunkHandle>& found);
  void Run(Worker& worker);
  void Compress(Worker& worker, const Task& task);
  void Pause(Duration took);
  void UpdateThrottle(const ChunkStore::Usage& usage) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  bool IsCandidate(const ReplicaState& state) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);

  ChunkStore& store_;
  const Clock& clock_;

  mutable absl::Mutex mutex_;
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  CompressionBacklog backlog_ ABSL_GUARDED_BY(mutex_);
  CompressionThrottle throttle_ ABSL_GUARDED_BY(mutex_);
  std::vector<std::unique_ptr<Worker>> workers_ ABSL_GUARDED_BY(mutex_);  // started on demand
  ChunkHandle after_ ABSL_GUARDED_BY(mutex_);  // cursor of the candidate scan
  Duration next_scan_ ABSL_GUARDED_BY(mutex_){};
  Duration scan_often_until_ ABSL_GUARDED_BY(mutex_){};
  // Replicas that are not worth compressing. `useless_seen_` collects those seen in the current
  // scan and replaces `useless_` when the scan ends, which drops deleted replicas.
  absl::flat_hash_set<ChunkHandle> useless_ ABSL_GUARDED_BY(mutex_);
  absl::flat_hash_set<ChunkHandle> useless_seen_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
