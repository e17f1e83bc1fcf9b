#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/clock.h"
#include "common/ids.h"
#include "common/lease/length_change.h"
#include "common/util/lru_map.h"
#include "proto/types.pb.h"

namespace appendfs {

// The length of a tail, as confirmed by its primary.
struct TailLength {
  uint64_t length = 0;    // committed bytes of the chunk
  uint64_t mtime_ns = 0;  // time of the chunk's last append; 0 if none
  bool sealed = false;
};

struct Tail {
  ChunkHandle handle;
  Epoch epoch;
  uint64_t base_offset = 0;  // file offset of the chunk's first byte
  std::string grant = {};    // capability token (v1::Chunk); empty unless the client is a guest

  static Tail Of(const v1::Chunk& chunk) {
    return {ChunkHandle(chunk.handle()), Epoch(chunk.epoch()), chunk.base_offset(), chunk.grant()};
  }
};

// Caches the lengths of growing chunks under leases from one primary. The primary reports a change
// before it acknowledges the append that caused it. For this client's own appends, the
// acknowledgement itself carries the new length.
//
// A state machine without threads, time or I/O.
class TailLengthCache {
 public:
  static constexpr size_t kMaxEntries = 1 << 16;  // limit on cached lengths; the oldest are evicted
  static constexpr Duration kBusy = std::chrono::seconds(1);

  struct Found {
    std::optional<TailLength> length;  // set if a valid length is cached
    bool aging = false;                // more than half of the length's lease has passed
    bool in_flight = false;            // a request with a lease is in flight
  };
  Found Find(const Tail& tail, Duration now) const;
  // Returns true if other clients append to the chunk so often that a lease would only slow them
  // down.
  bool IsBusy(ChunkHandle handle, Duration now) const;

  // OnRequest and OnAnswer bracket a request with a lease. `until` is the lease's expiry; if it is
  // not after `sent`, no lease was granted.
  uint64_t OnRequest(const std::vector<Tail>& tails);
  void OnAnswer(uint64_t request, const Tail& tail, const std::optional<TailLength>& length,
                Duration sent, Duration until);

  // Applies an append by this client, or by another client while the lease continues.
  void OnAppended(const LengthChange& change);
  // Invalidates the length after an append by another client that ended the lease.
  void OnChanged(ChunkHandle handle, Duration now);
  // Invalidates the cached length if a read saw a larger one, since that invalidation is still to
  // come.
  void OnSeen(ChunkHandle handle, uint64_t length);
  void OnLost() { known_.Clear(); }
  size_t size() const { return known_.size(); }

 private:
  static constexpr size_t kMinPruned = 128;  // a smaller cache keeps its expired lengths

  struct Known {
    Epoch epoch;  // the epoch that `length` belongs to
    uint64_t base_offset = 0;
    TailLength length;  // the latest known length of the chunk
    Duration sent{}, until = Duration::min();
    uint64_t pending_request = 0;  // number of the latest request; 0 once it is answered
    uint64_t stale_through = 0;    // responses to requests up to this number are stale
    Duration busy_until = Duration::min();
  };
  void Drop(Known& known);
  void PruneExpired(Duration now);

  LruMap<ChunkHandle, Known> known_{kMaxEntries};
  uint64_t requests_ = 0;
  size_t prune_at_ = kMinPruned;
};

}  // namespace appendfs
