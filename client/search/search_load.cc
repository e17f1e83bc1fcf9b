#include "client/search/search_load.h"

#include <tuple>

namespace appendfs {

std::string SearchLoad::Begin(const v1::Chunk& chunk, const std::set<std::string>& tried) {
  absl::MutexLock lock(&mutex_);
  std::string best;
  std::tuple<int, int> lowest;
  for (int i = 0; i < chunk.replicas_size(); ++i) {
    // Break ties by chunk index, to spread the load.
    const std::string& address =
        chunk
            .replicas(static_cast<int>((chunk.index() + static_cast<uint32_t>(i)) %
                                       static_cast<uint32_t>(chunk.replicas_size())))
            .address();
    if (address.empty() || tried.contains(address)) continue;
    const Server& server = servers_[address];
    const std::tuple rank(server.failures, server.in_flight);
    if (!best.empty() && rank >= lowest) continue;
    best = address;
    lowest = rank;
  }
  if (!best.empty()) ++servers_[best].in_flight;
  return best;
}

void SearchLoad::End(const std::string& address, bool failed) {
  absl::MutexLock lock(&mutex_);
  Server& server = servers_[address];
  --server.in_flight;
  server.failures = failed ? server.failures + 1 : 0;
}

void SearchLoad::NoteFailure(const std::string& address) {
  absl::MutexLock lock(&mutex_);
  ++servers_[address].failures;
}

bool SearchLoad::HasFailed(const std::string& address) {
  absl::MutexLock lock(&mutex_);
  return servers_[address].failures > 0;
}

}  // namespace appendfs
