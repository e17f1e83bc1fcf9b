#include "chunkserver/engine/event_queue.h"

#include <algorithm>

#include "common/wait.h"

namespace appendfs {

void EventQueue::Post(const ChunkEvent& event) {
  absl::MutexLock lock(&mutex_);
  if (queued_.insert(KeyOf(event)).second) events_.push_back(event);
}

std::vector<ChunkEvent> EventQueue::Wait(Duration timeout, size_t limit) {
  absl::MutexLock lock(&mutex_);
  Await(mutex_, absl::Condition(this, &EventQueue::HasWorkOrStop), timeout);
  woken_ = false;
  return {events_.begin(), events_.begin() + std::min(limit, events_.size())};
}

void EventQueue::Pause(Duration time) {
  absl::MutexLock lock(&mutex_);
  Await(mutex_, absl::Condition(this, &EventQueue::ShouldWake), time);
  woken_ = false;
}

void EventQueue::Acknowledge(size_t count) {
  absl::MutexLock lock(&mutex_);
  count = std::min(count, events_.size());
  for (size_t i = 0; i < count; ++i) queued_.erase(KeyOf(events_[i]));
  events_.erase(events_.begin(), events_.begin() + count);
}

void EventQueue::Wake() {
  absl::MutexLock lock(&mutex_);
  woken_ = true;
}

void EventQueue::Close() {
  absl::MutexLock lock(&mutex_);
  closed_ = true;
}

bool EventQueue::closed() const {
  absl::MutexLock lock(&mutex_);
  return closed_;
}

}  // namespace appendfs
