#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "common/clock.h"
#include "common/ids.h"

namespace appendfs {

// The recoveries that no client waits for and that have not started yet, oldest first. A queued
// recovery costs no work per tick, so that a restart with 100,000 open chunks does not delay the
// few that clients need. A pure state machine; not thread-safe.
class RecoveryQueue {
 public:
  struct Entry {
    ChunkHandle handle;
    std::string why;
    // The chunk still works, and is only to be parked. Otherwise it is unusable until it has been
    // recovered.
    bool is_idle = false;
    Duration since{};
  };

  // Queues a recovery. If the chunk is already queued, it keeps its place, and is idle only if both
  // entries are.
  void Add(ChunkHandle handle, std::string_view why, bool is_idle, Duration now);
  const Entry* Find(ChunkHandle handle) const;
  void Remove(ChunkHandle handle);

  // Removes and returns the oldest entry for which `can_start` is true. The entries before it are
  // blocked: they are not examined again until Unblock is called.
  std::optional<Entry> TakeNext(absl::FunctionRef<bool(ChunkHandle)> can_start);
  // Called when a server comes up.
  void Unblock();

  bool empty() const { return entries_.empty(); }
  // Returns the number of entries that are not idle.
  size_t unusable() const { return unusable_; }
  // Counts the blocked entries that were queued at or before `time`.
  size_t CountBlockedSince(Duration time) const;

 private:
  struct Queued {
    Entry entry;
    uint64_t ticket = 0;
  };
  // A place in the order. It is outdated if the chunk's entry is gone or has another ticket.
  struct Place {
    ChunkHandle handle;
    uint64_t ticket = 0;
  };
  const Entry* EntryAt(const Place& place) const;

  absl::flat_hash_map<ChunkHandle, Queued> entries_;
  std::deque<Place> ready_, blocked_;
  uint64_t last_ticket_ = 0;
  size_t unusable_ = 0;
};

}  // namespace appendfs
