#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <utility>

#include "absl/base/thread_annotations.h"
#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/synchronization/mutex.h"
#include "chunkserver/search/search_queue.h"
#include "common/util/worker_pool.h"

namespace appendfs {

// Returns true if the running request should end early, because another search is waiting.
using ShouldYield = absl::FunctionRef<bool()>;

// Runs search requests on low-priority threads, in the order of a SearchQueue. The threads start
// with the first request. Thread-safe.
class SearchPool {
 public:
  // Is called exactly once. If `admitted` is an error, the work must only report that.
  using Work = absl::AnyInvocable<void(const absl::Status& admitted, ShouldYield should_yield) &&>;

  SearchPool(std::string thread_name, size_t threads, const Clock& clock)
      : threads_(threads), clock_(clock), workers_(std::move(thread_name), 0) {}
  ~SearchPool() { Stop(); }

  void Post(SearchId search, Work work);
  // Waits for the running work. Queued and later work is not admitted.
  void Stop();

 private:
  void RunNext();

  const size_t threads_;
  const Clock& clock_;

  absl::Mutex mutex_;
  SearchQueue queue_ ABSL_GUARDED_BY(mutex_);
  std::map<uint64_t, Work> work_ ABSL_GUARDED_BY(mutex_);  // by request id
  uint64_t last_id_ ABSL_GUARDED_BY(mutex_) = 0;
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  WorkerPool workers_;  // has one call of RunNext for each queued request
};

}  // namespace appendfs
