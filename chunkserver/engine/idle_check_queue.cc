#include "chunkserver/engine/idle_check_queue.h"

namespace appendfs {

void IdleCheckQueue::Schedule(ChunkHandle handle, Duration time) {
  Cancel(handle);
  times_.emplace(handle, time);
  order_.emplace(time, handle);
}

void IdleCheckQueue::Cancel(ChunkHandle handle) {
  if (const auto scheduled = times_.extract(handle)) order_.erase({scheduled.mapped(), handle});
}

void IdleCheckQueue::ExpireAll() {
  order_.clear();
  for (auto& [handle, time] : times_) {
    time = Duration::zero();
    order_.emplace(time, handle);
  }
}

std::optional<ChunkHandle> IdleCheckQueue::TakeDue(Duration now) {
  if (order_.empty() || order_.begin()->first >= now) return std::nullopt;
  const ChunkHandle handle = order_.begin()->second;
  Cancel(handle);
  return handle;
}

}  // namespace appendfs
