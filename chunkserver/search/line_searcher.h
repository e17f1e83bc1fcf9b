#pragma once

#include <deque>
#include <memory>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "chunkserver/engine/chunk_reader.h"
#include "chunkserver/engine/chunk_searcher.h"
#include "chunkserver/store/chunk_store.h"
#include "common/clock.h"
#include "common/search/line_finder.h"
#include "common/util/worker_pool.h"

namespace appendfs {

// Runs the search requests of a chunkserver on a pool of low-priority threads, one per two CPUs, so
// that half of the machine stays free. Each request gets a short time slice and may return a
// partial result, so concurrent searches share the pool fairly. Thread-safe.
class LineSearcher final : public ChunkSearcher {
 public:
  LineSearcher(ChunkReader& reader, ChunkStore& store);
  ~LineSearcher() override;  // fails the queued searches, then joins the threads
  void Search(const v1::SearchRequest& request, Answer answer) override;
  // Returns the compiled pattern of the request.
  absl::StatusOr<std::shared_ptr<const LineFinder>> FinderFor(const v1::SearchRequest& request);

 private:
  void Run(const v1::SearchRequest& request, Answer answer, Duration queued_at);
  absl::StatusOr<FoundLines> SearchNow(const v1::SearchRequest& request);

  ChunkReader& reader_;
  ChunkStore& store_;
  const SystemClock clock_;

  // A recently compiled pattern. Patterns are cached because compiling often takes longer than the
  // search itself.
  struct CachedPattern {
    std::string pattern;
    bool ignore_case = false;
    std::shared_ptr<const LineFinder> finder;
  };

  absl::Mutex mutex_;
  std::deque<CachedPattern> pattern_cache_ ABSL_GUARDED_BY(mutex_);
  size_t queued_ ABSL_GUARDED_BY(mutex_) = 0;
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  WorkerPool workers_;  // declared last, since its threads use the other members
};

}  // namespace appendfs
