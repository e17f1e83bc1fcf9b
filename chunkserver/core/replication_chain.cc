#include "chunkserver/core/replication_chain.h"
#include "common/util/backoff.h"

#include <algorithm>
#include <utility>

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
  history.backoff = DoubledBackoff(history.backoff, options_.min_backoff, options_.max_backoff);
  history.avoid_until = now + history.backoff;
}

void ChainPolicy::OnSpuriousTimeout(ChainRoute route, Duration timeout, Duration now) {
  const Duration longer = std::max(Timeout(route, now), 2 * timeout);
  History& history = routes_[{route.middle, route.last}];
  history.timeout = std::min(longer, options_.max_timeout);
  history.timeout_until = now + options_.timeout_reset_after;
}

bool ReplicationChain::TryAdd(const Ready& ready, Duration now) {
  last_input_at_ = now;
  if (abandoned_ || comparison_ || !policy_.IsUsable(route_, now)) return false;
  // Forwarded batches would overtake a backlog on the direct link, and the last replica can buffer
  // only a limited amount out of order.
  if (empty() && votes_.middle > votes_.last + max_gap_bytes_ / 4) return false;
  batches_.push_back({ready, now});
  return true;
}

void ReplicationChain::OnVotes(Votes votes, Duration now) {
  last_input_at_ = now;
  votes_ = votes;
  while (!empty() && batches_.front().end() <= votes_.last) batches_.pop_front();
  if (comparison_ && std::max(votes_.middle, votes_.last) >= comparison_->end)
    FinishComparison(now);
}

// The middle server is not to blame if it was at least half as fast as the last one.
void ReplicationChain::FinishComparison(Duration now) {
  const Comparison compared = *comparison_;
  comparison_.reset();
  if (2 * votes_.middle >= compared.begin + compared.end)
    return policy_.OnSpuriousTimeout(route_, compared.timeout, now);
  abandoned_ = true;
  policy_.OnFailure(route_, now);
}

bool ReplicationChain::IsStalled(Duration now) const {
  if (empty()) return false;
  if (votes_.middle > votes_.last + max_gap_bytes_) return true;
  // This is the oldest batch that neither replica has voted for, so a client is waiting for it.
  const auto waiting = std::ranges::find_if(
      batches_, [this](const Batch& batch) { return batch.end() > votes_.middle; });
  return waiting != batches_.end() && now - waiting->sent_at > policy_.Timeout(route_, now);
}

bool ReplicationChain::IsCatchingUp() const {
  return !empty() && batches_.back().end() > votes_.last + max_gap_bytes_ / 8 &&
         last_input_at_ - batches_.back().sent_at < policy_.min_timeout();
}

std::vector<Ready> ReplicationChain::Bypass(Duration now) {
  last_input_at_ = now;
  if (empty()) return {};
  // The middle replica has the batches, so the fault is in the second hop or in the last replica.
  if (votes_.middle >= batches_.back().end() || votes_.middle > votes_.last + max_gap_bytes_)
    return Abandon();
  comparison_ = {std::max(votes_.middle, batches_.front().ready.offset), batches_.back().end(),
                 policy_.Timeout(route_, now)};
  return TakeBatches();
}

std::vector<Ready> ReplicationChain::Abandon() {
  if (!empty() || comparison_) policy_.OnFailure(route_, last_input_at_);
  abandoned_ = true;
  comparison_.reset();
  return TakeBatches();
}

std::vector<Ready> ReplicationChain::TakeBatches() {
  std::vector<Ready> taken;
  for (Batch& batch : batches_) taken.push_back(std::move(batch.ready));
  batches_.clear();
  return taken;
}

}  // namespace appendfs
