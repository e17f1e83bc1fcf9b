#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "common/ids.h"
#include "master/base/session_table.h"

namespace appendfs {

// Maps recent OpenSession requests to their sessions, so that the leader can deduplicate retries.
// The map is not replicated: the next leader treats a retry as a new request. Owned by MasterCalls.
// Thread-safe.
class RecentSessionRequests {
 public:
  // Enough for all clients of a large cluster to start at once.
  static constexpr size_t kMaxRequests = 20'000;

  explicit RecentSessionRequests(const SessionTable& sessions) : sessions_(sessions) {}

  // Records that a request has opened the session `opened`. Returns the session of an earlier
  // attempt by the same identity if it is still live, and otherwise `opened`.
  ClientId Record(uint64_t identity, uint64_t request_id, ClientId opened);

 private:
  using Key = std::pair<uint64_t, uint64_t>;  // identity and request id

  const SessionTable& sessions_;
  absl::Mutex mutex_;
  absl::flat_hash_map<Key, ClientId> clients_ ABSL_GUARDED_BY(mutex_);
  std::deque<Key> oldest_first_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
