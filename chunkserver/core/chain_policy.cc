#include "chunkserver/core/chain_policy.h"

#include <algorithm>

namespace appendfs {

ChainRoute ChainPolicy::RouteOf(ServerId primary, ServerId one, ServerId other) {
  const auto position = [primary](ServerId id) { return std::pair(id < primary, id); };
  return position(one) < position(other) ? ChainRoute{one, other} : ChainRoute{other, one};
}

const ChainPolicy::History* ChainPolicy::Find(ChainRoute route) const {
  const auto found = routes_.find({route.middle, route.last});
  return found == routes_.end() ? nullptr : &found->second;
}

bool ChainPolicy::IsUsable(ChainRoute route, Duration now) const {
  const History* history = Find(route);
  return history == nullptr || now >= history->avoid_until;
}

Duration ChainPolicy::Timeout(ChainRoute route, Duration now) const {
  const History* history = Find(route);
  return history != nullptr && now < history->timeout_until ? history->timeout
                                                            : options_.min_timeout;
}

void ChainPolicy::OnFailure(ChainRoute route, Duration now) {
  History& history = routes_[{route.middle, route.last}];
  if (now < history.avoid_until) return;  // every chunk on the route reports the same failure
  if (now - history.avoid_until >= options_.backoff_reset_after) history.backoff = Duration::zero();
  history.backoff = std::clamp(2 * history.backoff, options_.min_backoff, options_.max_backoff);
  history.avoid_until = now + history.backoff;
}

void ChainPolicy::OnSpuriousTimeout(ChainRoute route, Duration timeout, Duration now) {
  const Duration longer = std::max(Timeout(route, now), 2 * timeout);
  History& history = routes_[{route.middle, route.last}];
  history.timeout = std::min(longer, options_.max_timeout);
  history.timeout_until = now + options_.timeout_reset_after;
}

}  // namespace appendfs
