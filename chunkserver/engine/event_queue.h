#pragma once

#include <tuple>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_set.h"
#include "absl/synchronization/mutex.h"
#include "chunkserver/engine/links.h"
#include "common/clock.h"

namespace appendfs {

// Events that are waiting to be sent to the master. Each stays queued until a heartbeat that
// carries it has succeeded. Posting an event that is already queued has no effect. Thread-safe.
class EventQueue final : public EventSink {
 public:
  void Post(const ChunkEvent& event) override;

  // Waits until there are events, the timeout expires, or the queue is woken or closed. Returns up
  // to `limit` events, oldest first, without removing them.
  std::vector<ChunkEvent> Wait(Duration timeout, size_t limit);
  // Removes the first `count` events, which the master has received.
  void Acknowledge(size_t count);
  // Sleeps for `time`, or until the queue is woken or closed.
  void Pause(Duration time);
  // Makes the current Wait or Pause call return immediately, or the next one if none is in
  // progress.
  void Wake();
  // Makes all current and future Wait and Pause calls return immediately.
  void Close();
  bool closed() const;

 private:
  using Key = std::tuple<ChunkEvent::Kind, ChunkHandle, Epoch, ServerId, const ChunkEnd*>;
  static Key KeyOf(const ChunkEvent& event) {
    return {event.kind, event.handle, event.epoch, event.about, event.end.get()};
  }

  bool ShouldWake() const ABSL_SHARED_LOCKS_REQUIRED(mutex_) { return closed_ || woken_; }
  bool HasWorkOrStop() const ABSL_SHARED_LOCKS_REQUIRED(mutex_) {
    return ShouldWake() || !events_.empty();
  }

  mutable absl::Mutex mutex_;
  std::vector<ChunkEvent> events_ ABSL_GUARDED_BY(mutex_);
  // The keys of `events_`. Thousands of chunks can become idle at once.
  absl::flat_hash_set<Key> queued_ ABSL_GUARDED_BY(mutex_);
  bool woken_ ABSL_GUARDED_BY(mutex_) = false;
  bool closed_ ABSL_GUARDED_BY(mutex_) = false;
};

}  // namespace appendfs
