#pragma once

#include <cstddef>
#include <deque>
#include <string>
#include <thread>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"

namespace appendfs {

// A small thread pool for work that waits for a disk or a server. Work starts in the order in which
// it was posted. Thread-safe.
class WorkerPool {
 public:
  WorkerPool(std::string thread_name, int threads);
  ~WorkerPool();  // runs the queued work and joins the threads

  void Post(absl::AnyInvocable<void() &&> work);
  // Like Post, for a pool that starts without threads because it may never be used.
  void PostWithThreads(size_t threads, absl::AnyInvocable<void() &&> work) {
    AddThreadsForStalled(threads);
    Post(std::move(work));
  }
  // Grows the pool to its normal size plus `stalled`, the number of threads that are blocked,
  // possibly forever. The pool never shrinks.
  void AddThreadsForStalled(size_t stalled);
  // Runs the queued work and joins the threads. Work that is posted later runs on the caller's
  // thread.
  void Stop();

 private:
  void Run();
  bool HasWorkOrStop() const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    return stopping_ || !work_.empty();
  }

  const std::string name_;
  const size_t size_;

  absl::Mutex mutex_;
  std::deque<absl::AnyInvocable<void() &&>> work_ ABSL_GUARDED_BY(mutex_);
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  std::vector<std::thread> threads_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
