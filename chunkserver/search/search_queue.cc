#include "chunkserver/search/search_queue.h"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <map>

namespace appendfs {
namespace {

// Usage fades, so that a search that has run for an hour does not wait for every newer one.
constexpr double kUsageHalfLifeSeconds = 10;
// A request that yields must read its piece again, so similar searches do not alternate any faster.
constexpr double kMinLeadSeconds = 0.05;
constexpr Duration kTurnWhileOverdue = std::chrono::milliseconds(20);

}  // namespace

std::optional<SearchQueue::Request> SearchQueue::Push(const Request& request) {
  requests_.push_back(request);
  if (requests_.size() <= kMaxRequests) return std::nullopt;
  std::map<SearchId, int> counts;
  for (const Request& queued : requests_) ++counts[queued.search];
  const auto newest =
      std::ranges::max_element(requests_.rbegin(), requests_.rend(), {},
                               [&](const Request& one) { return counts[one.search]; });
  const Request evicted = *newest;
  requests_.erase(std::prev(newest.base()));
  return evicted;
}

SearchQueue::Request SearchQueue::Pop(Duration now) {
  served_overdue_ = !served_overdue_ && HasOverdue(now);
  const auto used = [&](const Request& one) { return UsedSeconds(one.search, now); };
  const auto next =
      served_overdue_ ? requests_.begin() : std::ranges::min_element(requests_, {}, used);
  const Request request = *next;
  requests_.erase(next);
  return request;
}

void SearchQueue::Charge(SearchId search, Duration used, Duration now) {
  const double seconds = UsedSeconds(search, now) + ToSeconds(used);
  usage_[search] = {seconds, now};
}

bool SearchQueue::ShouldYield(SearchId running, Duration began, Duration now) const {
  if (HasOverdue(now) && now - began >= kTurnWhileOverdue) return true;
  const double used = UsedSeconds(running, now) + ToSeconds(now - began);
  return std::ranges::any_of(requests_, [&](const Request& one) {
    return one.search != running && UsedSeconds(one.search, now) + kMinLeadSeconds < used;
  });
}

double SearchQueue::UsedSeconds(SearchId search, Duration now) const {
  const Usage* usage = usage_.Find(search);
  if (usage == nullptr) return 0;
  return usage->seconds * std::exp2(-ToSeconds(now - usage->as_of) / kUsageHalfLifeSeconds);
}

bool SearchQueue::HasOverdue(Duration now) const {
  return !requests_.empty() && now - requests_.front().queued_at >= kOverdueAfter;
}

}  // namespace appendfs
