#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/functional/any_invocable.h"
#include "common/clock.h"
#include "common/ids.h"

namespace appendfs {

// Tracks which clients cache which inodes (their attributes and, for directories, their entries). A
// mutation is acknowledged only after each of these clients has acknowledged an invalidation, or
// its lease has expired. A watcher is one link of a client. Each call renews its lease on
// everything that it watches, so an unresponsive client delays a mutation by at most one lease.
// Chunk lengths are tracked by LengthLeaseTable.
//
// One lease per link is enough because a link delivers messages in order: a response that renews
// the lease arrives after all earlier invalidations. So a client that receives an invalidation late
// can use the stale data only until the lease that it had when the invalidation was sent expires.
//
// This is a state machine without threads, clock or I/O. The caller must run the returned `Done`
// callbacks with no lock held.
class InodeLeaseTable {
 public:
  using Watcher = uint64_t;
  using Done = absl::AnyInvocable<void() &&>;
  // The maximum number of inodes per watcher. At the limit, the older half is evicted.
  static constexpr size_t kMaxWatched = 1 << 16;

  // No change completes before `hold_until`, when the leases granted by a previous process expire.
  InodeLeaseTable(Duration lease, Duration hold_until) : lease_(lease), hold_until_(hold_until) {}

  Watcher Join();
  // Renews the watcher's lease after a call. Returns false if its link has closed.
  bool Renew(Watcher watcher, Duration now);

  // A message for a watcher. It must be sent before any later message on the same link.
  struct Invalidation {
    Watcher watcher = 0;
    uint64_t number = 0;
    std::vector<InodeId> ids;
  };
  // Records that the watcher will cache the inode; read the inode after this call. If the watcher
  // has too many watches, returns an invalidation that evicts the older ones.
  std::optional<Invalidation> Watch(Watcher watcher, InodeId id);
  // Records that the watcher's link has closed. It can no longer receive invalidations, but may
  // keep using its cache until its lease expires.
  void Leave(Watcher watcher);

  // Change is called after a mutation has been applied; the mutation must not be acknowledged
  // before `done` runs. Every watcher of one of `ids` gets an invalidation and is waited for, apart
  // from `except`, the watcher that made the change (0 if none). That watcher is not waited for
  // even if it has an earlier invalidation outstanding, because it will receive that before the
  // response.
  struct ChangeResult {
    std::vector<Invalidation> invalidations;
    std::vector<Done> done;  // callbacks that can run now; may include this change's own
  };
  ChangeResult Change(const std::vector<InodeId>& ids, Watcher except, Duration now, Done done);
  // Records that the watcher has acknowledged all invalidations up to `number`.
  std::vector<Done> OnAck(Watcher watcher, uint64_t number, Duration now);

  // Returns the callbacks that expired leases have unblocked. Call it at NextDue or later.
  std::vector<Done> Expire(Duration now);
  Duration NextDue() const;  // when to call Expire next; Duration::max() if nothing is pending

  // Returns true if a client watches the inode or has an unacknowledged invalidation for it.
  bool IsWatched(InodeId id) const;
  size_t watched_ids() const { return watchers_.size(); }
  size_t links() const { return links_.size(); }

 private:
  // An invalidation that a watcher has not acknowledged yet.
  struct PendingInvalidation {
    uint64_t number = 0;
    Duration until{};  // when the watcher's lease on the stale data expires
  };
  struct Link {
    Duration lease_end{};
    bool gone = false;
    uint64_t last_number = 0;
    // Two generations: inodes watched since the last eviction, and before it.
    absl::flat_hash_set<InodeId> watched, watched_before;
    absl::flat_hash_map<InodeId, PendingInvalidation> unacked;
    Duration unacked_until{};  // the latest expiry among the invalidations in `unacked`
  };
  struct Waiting {
    std::map<Watcher, PendingInvalidation>
        awaited;  // the last invalidation that each watcher must acknowledge
    Done done;
  };

  void Unwatch(Watcher watcher, InodeId id);
  // Stops waiting for `watcher` to acknowledge invalidations up to `number`.
  void StopWaitingFor(Watcher watcher, uint64_t number);
  std::vector<Done> TakeDone(Duration now);

  const Duration lease_;
  const Duration hold_until_;
  Watcher last_watcher_ = 0;
  std::map<Watcher, Link> links_;
  // The links that are gone or have unacknowledged invalidations. A change visits only these, so
  // its cost does not grow with the number of clients.
  std::set<Watcher> unsettled_;
  absl::flat_hash_map<InodeId, absl::flat_hash_set<Watcher>> watchers_;
  std::vector<Waiting> waiting_;  // changes that cannot be acknowledged yet, oldest first
};

}  // namespace appendfs
