#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>

#include "absl/functional/function_ref.h"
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

}  // namespace appendfs
