#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "common/clock.h"
#include "common/ids.h"

namespace appendfs {

// The path of a pipelined batch: from the primary to `middle`, which forwards it to `last`.
struct ChainRoute {
  ServerId middle, last;
};

// Decides which batches a primary pipelines, and how long it waits for the middle server. It
// remembers the routes that have failed, because a fast stream starts a new chunk every second, and
// would otherwise pause in each. Owned by the engine and shared by its chunks. Not thread-safe.
class ChainPolicy {
 public:
  struct Options {
    // Smaller batches go to both replicas directly, so that the faster one completes the quorum.
    uint64_t min_batch_bytes = 128ull << 10;
    // How long a batch may wait for a vote before the primary bypasses the middle server. A healthy
    // TCP connection can stall for 200 ms: for a retransmission, or while BBR measures the round
    // trip.
    Duration min_timeout = std::chrono::milliseconds(300);
    Duration max_timeout = std::chrono::seconds(8);
    Duration timeout_reset_after = std::chrono::seconds(60);  // since it was last raised
    // How long a route is avoided after a failure. Doubles if the route fails again soon
    // afterwards.
    Duration min_backoff = std::chrono::seconds(1);
    Duration max_backoff = std::chrono::seconds(64);
    Duration backoff_reset_after = std::chrono::seconds(5);  // since the last backoff ended
  };

  explicit ChainPolicy(const Options& options) : options_(options) {}

  // Returns the route from `primary` through two other members. It follows the order of the server
  // ids as a ring, so that the servers share the work of forwarding evenly.
  static ChainRoute RouteOf(ServerId primary, ServerId one, ServerId other);

  bool IsLarge(uint64_t batch_bytes) const { return batch_bytes >= options_.min_batch_bytes; }
  bool IsUsable(ChainRoute route, Duration now) const;
  Duration Timeout(ChainRoute route, Duration now) const;
  Duration min_timeout() const { return options_.min_timeout; }

  // Records that a server or link of the route was slow or has failed.
  void OnFailure(ChainRoute route, Duration now);
  // Records that `timeout` expired although the route was as fast as the direct link. The cause was
  // then the primary's own link, the distance or the disks, and bypassing only adds traffic.
  void OnSpuriousTimeout(ChainRoute route, Duration timeout, Duration now);

 private:
  struct History {
    Duration backoff{}, avoid_until{};
    Duration timeout{}, timeout_until{};
  };
  const History* Find(ChainRoute route) const;

  const Options options_;
  std::map<std::pair<ServerId, ServerId>, History> routes_;  // only those that had a problem
};

}  // namespace appendfs
