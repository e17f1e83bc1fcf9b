#pragma once

#include <optional>
#include <utility>

#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_map.h"
#include "common/clock.h"
#include "common/ids.h"

namespace appendfs {

// The times at which this server checks whether the chunks of which it is the primary are idle. An
// open chunk thus costs no work until it could be due for parking. Not thread-safe.
class IdleCheckQueue {
 public:
  // Schedules the chunk's next check, in place of any other.
  void Schedule(ChunkHandle handle, Duration time);
  void Cancel(ChunkHandle handle);
  // Makes all checks due.
  void ExpireAll();
  // Removes and returns a chunk whose check was due before `now`.
  std::optional<ChunkHandle> TakeDue(Duration now);

 private:
  absl::flat_hash_map<ChunkHandle, Duration> times_;
  absl::btree_set<std::pair<Duration, ChunkHandle>> order_;
};

}  // namespace appendfs
