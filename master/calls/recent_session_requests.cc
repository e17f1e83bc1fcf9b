#include "master/calls/recent_session_requests.h"

namespace appendfs {

ClientId RecentSessionRequests::Record(uint64_t identity, uint64_t request_id, ClientId opened) {
  const Key key(identity, request_id);
  absl::MutexLock lock(&mutex_);
  if (const auto [known, is_new] = clients_.try_emplace(key, opened); !is_new) {
    if (!sessions_.IsLive(known->second)) known->second = opened;
    return known->second;
  }
  oldest_first_.push_back(key);
  if (oldest_first_.size() > kMaxRequests) {
    clients_.erase(oldest_first_.front());
    oldest_first_.pop_front();
  }
  return opened;
}

}  // namespace appendfs
