#include "master/chunks/recovery/recovery_queue.h"

#include <algorithm>

namespace appendfs {

void RecoveryQueue::Add(ChunkHandle handle, std::string_view why, bool is_idle, Duration now) {
  const auto [found, is_new] = entries_.try_emplace(handle);
  Queued& queued = found->second;
  if (is_new) {
    queued.ticket = ++last_ticket_;
    ready_.push_back({handle, queued.ticket});
  } else if (is_idle || !queued.entry.is_idle) {
    return;
  }
  queued.entry = {handle, std::string(why), is_idle, now};
  unusable_ += !is_idle;
}

const RecoveryQueue::Entry* RecoveryQueue::Find(ChunkHandle handle) const {
  const auto found = entries_.find(handle);
  return found == entries_.end() ? nullptr : &found->second.entry;
}

const RecoveryQueue::Entry* RecoveryQueue::EntryAt(const Place& place) const {
  const auto found = entries_.find(place.handle);
  return found == entries_.end() || found->second.ticket != place.ticket ? nullptr
                                                                         : &found->second.entry;
}

void RecoveryQueue::Remove(ChunkHandle handle) {
  const auto found = entries_.find(handle);
  if (found == entries_.end()) return;
  unusable_ -= !found->second.entry.is_idle;
  entries_.erase(found);
  if (!entries_.empty()) return;
  entries_.rehash(0);  // frees the memory of a mass recovery
  ready_.clear();
  blocked_.clear();
}

std::optional<RecoveryQueue::Entry> RecoveryQueue::TakeNext(
    absl::FunctionRef<bool(ChunkHandle)> can_start) {
  while (!ready_.empty()) {
    const Place place = ready_.front();
    ready_.pop_front();
    const Entry* entry = EntryAt(place);
    if (entry == nullptr) continue;
    if (!can_start(place.handle)) {
      blocked_.push_back(place);
      continue;
    }
    Entry taken = *entry;
    Remove(place.handle);
    return taken;
  }
  return std::nullopt;
}

void RecoveryQueue::Unblock() {
  ready_.insert(ready_.begin(), blocked_.begin(), blocked_.end());
  blocked_.clear();
}

size_t RecoveryQueue::CountBlockedSince(Duration time) const {
  return static_cast<size_t>(std::ranges::count_if(blocked_, [&](const Place& place) {
    const Entry* entry = EntryAt(place);
    return entry != nullptr && !entry->is_idle && entry->since <= time;
  }));
}

}  // namespace appendfs
