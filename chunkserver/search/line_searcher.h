#pragma once

#include <atomic>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "chunkserver/engine/chunk_reader.h"
#include "chunkserver/engine/chunk_searcher.h"
#include "chunkserver/search/search_pool.h"
#include "chunkserver/search/word_indexer.h"
#include "chunkserver/store/chunk_store.h"
#include "common/clock.h"
#include "common/executor.h"
#include "common/search/line_finder.h"

namespace appendfs {

// Runs the search requests of a chunkserver on a pool of low-priority threads, one per two CPUs, so
// that half of the machine stays free. Each request gets a short time slice and may return a
// partial result, so searches take turns (search_queue.h). Thread-safe.
class LineSearcher final : public ChunkSearcher {
 public:
  // Only a server with these sifts chunks, and frees the patterns of past searches.
  struct Background {
    WordIndex& index;
    WordIndexer& indexer;
    Executor& timers;  // must stop before the searcher is destroyed
  };

  LineSearcher(ChunkReader& reader, ChunkStore& store,
               std::optional<Background> background = std::nullopt);
  ~LineSearcher() override { Stop(); }
  // Fails the queued and all later searches, and joins the threads.
  void Stop();
  void Search(SearchId search, const v1::SearchRequest& request, Answer answer) override;
  void Scan(SearchId search, v1::ScanRequest request, ScanAnswer answer) override;
  void Sift(SearchId search, v1::ScanRequest request, v1::SiftedChunks chunks,
            ScanAnswer answer) override;

  // The totals of ChunkSifter::Result.
  uint64_t excluded_chunks() const { return excluded_chunks_; }
  uint64_t unindexed_chunks() const { return unindexed_chunks_; }
  // Runs `match` on the pool in a turn of `search`, and waits for it. For searches whose own
  // threads wait for a bucket.
  absl::Status RunInTurn(SearchId search, absl::FunctionRef<void(ShouldYield)> match);
  // Returns the compiled pattern of the request.
  absl::StatusOr<std::shared_ptr<const LineFinder>> FinderFor(const v1::SearchRequest& request);

 private:
  void Post(SearchId search, SearchPool::Work work);
  absl::StatusOr<FoundLines> SearchNow(const v1::SearchRequest& request, ShouldYield should_yield);
  ScannedChunks ScanNow(const v1::ScanRequest& request, ShouldYield should_yield);
  absl::StatusOr<ScannedChunks> SiftNow(const v1::ScanRequest& request,
                                        const v1::SiftedChunks& chunks, ShouldYield should_yield);
  void ForgetPattern(const LineFinder* finder);

  ChunkReader& reader_;
  ChunkStore& store_;
  const std::optional<Background> background_;
  std::atomic<uint64_t> excluded_chunks_ = 0, unindexed_chunks_ = 0;
  const SystemClock clock_;

  // A recently compiled pattern. Patterns are cached because compiling often takes longer than the
  // search itself.
  struct CachedPattern {
    std::string pattern;
    std::vector<std::string> also;
    bool ignore_case = false;
    std::shared_ptr<const LineFinder> finder;
  };

  absl::Mutex mutex_;
  std::deque<CachedPattern> pattern_cache_ ABSL_GUARDED_BY(mutex_);
  bool stopping_ ABSL_GUARDED_BY(mutex_) = false;
  SearchPool pool_;  // declared last, since its threads use the other members
};

}  // namespace appendfs
