#pragma once

#include <vector>

#include "absl/functional/any_invocable.h"

namespace appendfs {

// Keeps a batch of work together when it passes from one thread to the next. A consumer that is
// woken for the first item of a batch starts a sync or sends a message for that item alone. So the
// producer opens a scope around its loop, and the queues that it fills defer their flushes until
// the scope ends. No timer is involved, so a single item is not delayed.
//
// A scope is a local variable, and affects only its thread. A nested scope joins the outer one.
// Code in a scope must not wait for the work that it has queued, and must hold no mutex when the
// scope ends.
class BatchScope {
 public:
  BatchScope();
  ~BatchScope();
  BatchScope(const BatchScope&) = delete;
  BatchScope& operator=(const BatchScope&) = delete;

  // Runs `flush` when this thread's scope ends, or immediately if it has none. Does nothing if a
  // flush of the same `queue` is already deferred. What `flush` uses must outlive the scope.
  static void Defer(const void* queue, absl::AnyInvocable<void() &&> flush);

 private:
  struct Deferred {
    const void* queue;
    absl::AnyInvocable<void() &&> flush;
  };
  std::vector<Deferred> deferred_;
};

}  // namespace appendfs
