#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>

#include "chunkserver/engine/chunk_searcher.h"
#include "common/clock.h"
#include "common/util/lru_map.h"

namespace appendfs {

// Decides whose search request runs next: that of the search which has recently used the least
// time. So a cheap search overtakes expensive ones however many requests they have queued, and
// those share the rest equally. FairQueue does not fit, because it needs each cost in advance, and
// gives a cheap search only an equal share. It has no threads or clock. Not thread-safe.
class SearchQueue {
 public:
  static constexpr size_t kMaxRequests = 256;
  // Requests that have waited this long get every other turn, because clients time out after 10 s.
  static constexpr Duration kOverdueAfter = std::chrono::seconds(2);

  struct Request {
    uint64_t id = 0;
    SearchId search;
    Duration queued_at{};
  };

  // Adds a request. If the queue is full, removes and returns the newest request of the search that
  // has the most.
  std::optional<Request> Push(const Request& request);
  // The queue must not be empty.
  Request Pop(Duration now);
  void Charge(SearchId search, Duration used, Duration now);
  // Returns true if a request that has been running since `began` should make way for a queued one.
  bool ShouldYield(SearchId running, Duration began, Duration now) const;

 private:
  struct Usage {
    double seconds = 0;
    Duration as_of{};
  };
  double UsedSeconds(SearchId search, Duration now) const;
  bool HasOverdue(Duration now) const;

  std::list<Request> requests_;  // oldest first
  LruMap<SearchId, Usage> usage_{4 * kMaxRequests};
  bool served_overdue_ = false;  // in the latest turn
};

}  // namespace appendfs
