#pragma once

#include <asio/io_context.hpp>
#include <chrono>
#include <deque>

#include "absl/base/thread_annotations.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"

namespace appendfs {

// The order in which the threads of one context do the steps of handshakes. If more come than they
// can do before the other sides give up, in the order of their coming all would be too late, come
// again, and nobody would ever get in. So what is half done is finished first, of the others the
// newest is next, and nothing is spent on one whose time is over. Thread-safe.
class HandshakeQueue final : public asio::io_context::service {
 public:
  static inline asio::io_context::id id;  // NOLINT: Asio wants it so

  struct Step {
    bool is_half_done = false;
    std::chrono::steady_clock::time_point until;
    absl::AnyInvocable<void(bool in_time) &&> run;
  };

  explicit HandshakeQueue(asio::io_context& workers) : service(workers) {}
  void Add(Step step);

 private:
  Step TakeNext();

  absl::Mutex mutex_;
  std::deque<Step> half_done_ ABSL_GUARDED_BY(mutex_);
  std::deque<Step> others_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
