#pragma once

#include <set>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_map.h"
#include "absl/synchronization/mutex.h"
#include "proto/types.pb.h"

namespace appendfs {

// Chooses the chunkserver for a search request: the one with the fewest of this client's searches
// in flight, because a server runs one search at a time. Servers that have failed come last.
// Thread-safe.
class SearchLoad {
 public:
  // Picks a replica of `chunk` that is not in `tried`, and counts a search in flight there. Returns
  // its address, or an empty string if none is left.
  std::string Begin(const v1::Chunk& chunk, const std::set<std::string>& tried);
  void End(const std::string& address, bool failed);
  // For requests that do not count as in flight.
  void NoteFailure(const std::string& address);
  bool HasFailed(const std::string& address);

 private:
  struct Server {
    int in_flight = 0;
    int failures = 0;  // consecutive failed searches on this server
  };
  absl::Mutex mutex_;
  absl::flat_hash_map<std::string, Server> servers_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
