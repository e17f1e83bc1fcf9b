#include "common/lease/inode_lease_table.h"

#include <algorithm>
#include <utility>

namespace appendfs {

auto InodeLeaseTable::Join() -> Watcher {
  links_[++last_watcher_];
  return last_watcher_;
}

bool InodeLeaseTable::Renew(Watcher watcher, Duration now) {
  auto link = links_.find(watcher);
  if (link == links_.end() || link->second.gone) return false;
  link->second.lease_end = now + lease_;
  return true;
}

auto InodeLeaseTable::Watch(Watcher watcher, InodeId id) -> std::optional<Invalidation> {
  auto found = links_.find(watcher);
  if (found == links_.end() || found->second.gone) return std::nullopt;
  Link& link = found->second;
  if (!link.watched.insert(id).second) return std::nullopt;
  if (link.watched_before.erase(id) == 0) watchers_[id].insert(watcher);
  if (link.watched.size() <= kMaxWatched / 2) return std::nullopt;
  std::optional<Invalidation> old;
  if (!link.watched_before.empty()) {
    old = Invalidation{
        watcher, ++link.last_number, {link.watched_before.begin(), link.watched_before.end()}};
    for (InodeId each : old->ids) {
      Unwatch(watcher, each);
      link.unacked[each] = {old->number, link.lease_end};
    }
    link.unacked_until = std::max(link.unacked_until, link.lease_end);
    unsettled_.insert(watcher);
  }
  link.watched_before = std::exchange(link.watched, {id});
  link.watched_before.erase(id);
  return old;
}

void InodeLeaseTable::Leave(Watcher watcher) {
  auto link = links_.find(watcher);
  if (link == links_.end()) return;
  link->second.gone = true;
  unsettled_.insert(watcher);
}

auto InodeLeaseTable::Change(const std::vector<InodeId>& ids, Watcher except, Duration now,
                             Done done) -> ChangeResult {
  Waiting waiting;
  waiting.done = std::move(done);
  std::map<Watcher, Invalidation> invalidations;
  for (InodeId id : ids) {
    // A watcher that has not acknowledged an earlier invalidation may still use stale data, so wait
    // for it too.
    for (Watcher watcher : unsettled_) {
      const Link& link = links_.at(watcher);
      auto pending = link.unacked.find(id);
      if (watcher == except || pending == link.unacked.end() || pending->second.until <= now)
        continue;
      PendingInvalidation& awaited = waiting.awaited[watcher];
      awaited.number = std::max(awaited.number, pending->second.number);
      awaited.until = std::max(awaited.until, pending->second.until);
    }
    auto watching = watchers_.find(id);
    if (watching == watchers_.end()) continue;
    for (Watcher watcher : watching->second)
      if (watcher != except) invalidations[watcher].ids.push_back(id);
  }
  ChangeResult result;
  for (auto& [watcher, invalidation] : invalidations) {
    Link& link = links_[watcher];
    invalidation.watcher = watcher;
    invalidation.number = ++link.last_number;
    for (InodeId id : invalidation.ids) {
      Unwatch(watcher, id);
      if (link.lease_end > now) link.unacked[id] = {invalidation.number, link.lease_end};
    }
    if (link.lease_end > now) {
      link.unacked_until = std::max(link.unacked_until, link.lease_end);
      unsettled_.insert(watcher);
      waiting.awaited[watcher] = {invalidation.number, link.lease_end};
    }
    if (!link.gone) result.invalidations.push_back(std::move(invalidation));
  }
  waiting_.push_back(std::move(waiting));
  result.done = TakeDone(now);
  return result;
}

auto InodeLeaseTable::OnAck(Watcher watcher, uint64_t number, Duration now) -> std::vector<Done> {
  StopWaitingFor(watcher, number);
  return TakeDone(now);
}

auto InodeLeaseTable::Expire(Duration now) -> std::vector<Done> {
  for (Waiting& waiting : waiting_)
    std::erase_if(waiting.awaited,
                  [&](const auto& pending) { return pending.second.until <= now; });
  std::erase_if(unsettled_, [&](Watcher watcher) {
    Link& link = links_.at(watcher);
    if (link.unacked_until <= now) link.unacked.clear();
    if (!link.gone) return link.unacked.empty();
    if (link.lease_end > now) return false;
    for (const auto& watched : {link.watched, link.watched_before})
      for (InodeId id : watched) Unwatch(watcher, id);
    links_.erase(watcher);
    return true;
  });
  return TakeDone(now);
}

Duration InodeLeaseTable::NextDue() const {
  Duration next = Duration::max();
  for (Watcher watcher : unsettled_) {
    const Link& link = links_.at(watcher);
    if (link.gone) next = std::min(next, link.lease_end);
    if (!link.unacked.empty()) next = std::min(next, link.unacked_until);
  }
  for (const Waiting& waiting : waiting_) {
    if (waiting.awaited.empty()) next = std::min(next, hold_until_);
    for (const auto& [watcher, pending] : waiting.awaited) next = std::min(next, pending.until);
  }
  return next;
}

bool InodeLeaseTable::IsWatched(InodeId id) const {
  return watchers_.contains(id) || std::ranges::any_of(unsettled_, [&](Watcher watcher) {
           return links_.at(watcher).unacked.contains(id);
         });
}

void InodeLeaseTable::Unwatch(Watcher watcher, InodeId id) {
  Link& link = links_[watcher];
  if (link.watched.erase(id) == 0) link.watched_before.erase(id);
  auto found = watchers_.find(id);
  if (found == watchers_.end()) return;
  found->second.erase(watcher);
  if (found->second.empty()) watchers_.erase(found);
}

void InodeLeaseTable::StopWaitingFor(Watcher watcher, uint64_t number) {
  auto link = links_.find(watcher);
  if (link == links_.end()) return;
  absl::erase_if(link->second.unacked,
                 [&](const auto& pending) { return pending.second.number <= number; });
  if (link->second.unacked.empty() && !link->second.gone) unsettled_.erase(watcher);
  for (Waiting& waiting : waiting_) {
    auto pending = waiting.awaited.find(watcher);
    if (pending != waiting.awaited.end() && pending->second.number <= number)
      waiting.awaited.erase(pending);
  }
}

auto InodeLeaseTable::TakeDone(Duration now) -> std::vector<Done> {
  std::vector<Done> done;
  if (now < hold_until_) return done;
  std::erase_if(waiting_, [&](Waiting& waiting) {
    if (!waiting.awaited.empty()) return false;
    done.push_back(std::move(waiting.done));
    return true;
  });
  return done;
}

}  // namespace appendfs
