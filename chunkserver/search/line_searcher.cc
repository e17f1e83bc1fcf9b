#include "chunkserver/search/line_searcher.h"

#include <malloc.h>

#include <algorithm>
#include <ctime>
#include <thread>
#include <utility>

#include "absl/synchronization/notification.h"
#include "chunkserver/search/chunk_scan.h"
#include "chunkserver/search/chunk_sifter.h"
#include "chunkserver/search/replica_search.h"

namespace appendfs {
namespace {

constexpr Duration kSearchSlice = std::chrono::milliseconds(100);
constexpr size_t kMaxScanBytes = 2 << 20;  // of a response, before its last item
constexpr int kMaxAlsoPatterns = 16;
constexpr size_t kMaxCachedPatterns = 8;
// A pattern's automata can take tens of megabytes. A longer search compiles it again.
constexpr Duration kPatternLifetime = std::chrono::seconds(10);
constexpr unsigned kMaxThreads = 16;  // disks and memory cannot keep more threads busy

Duration ProcessorTime() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

}  // namespace

LineSearcher::LineSearcher(ChunkReader& reader, ChunkStore& store,
                           std::optional<Background> background)
    : reader_(reader),
      store_(store),
      background_(background),
      pool_("search", std::clamp(std::thread::hardware_concurrency() / 2, 1u, kMaxThreads),
            clock_) {}

void LineSearcher::Stop() {
  {
    absl::MutexLock lock(&mutex_);
    stopping_ = true;
  }
  pool_.Stop();
}

void LineSearcher::Search(SearchId search, const v1::SearchRequest& request, Answer answer) {
  Post(search, [this, request, answer = std::move(answer)](const absl::Status& admitted,
                                                           ShouldYield should_yield) mutable {
    std::move(answer)(admitted.ok() ? SearchNow(request, should_yield) : admitted);
  });
}

void LineSearcher::Scan(SearchId search, v1::ScanRequest request, ScanAnswer answer) {
  Post(search, [this, request = std::move(request), answer = std::move(answer)](
                   const absl::Status& admitted, ShouldYield should_yield) mutable {
    if (!admitted.ok()) return std::move(answer)(admitted);
    std::move(answer)(ScanNow(request, should_yield));
  });
}

void LineSearcher::Sift(SearchId search, v1::ScanRequest request, v1::SiftedChunks chunks,
                        ScanAnswer answer) {
  if (!background_) return ChunkSearcher::Sift(search, {}, {}, std::move(answer));
  Post(search,
       [this, request = std::move(request), chunks = std::move(chunks), answer = std::move(answer)](
           const absl::Status& admitted, ShouldYield should_yield) mutable {
         std::move(answer)(admitted.ok() ? SiftNow(request, chunks, should_yield) : admitted);
       });
}

absl::StatusOr<ScannedChunks> LineSearcher::SiftNow(const v1::ScanRequest& request,
                                                    const v1::SiftedChunks& chunks,
                                                    ShouldYield should_yield) {
  const Duration until = clock_.Monotonic() + kSearchSlice;
  APPENDFS_ASSIGN_OR_RETURN(const auto finder, FinderFor(request.search()));
  ChunkSifter::Result result =
      ChunkSifter(store_, background_->index, *finder, request, chunks).Run([&] {
        return clock_.Monotonic() >= until || should_yield();
      });
  background_->indexer.OnMisses(result.misses);
  excluded_chunks_ += result.excluded;
  unindexed_chunks_ += result.unindexed;
  ScannedChunks sifted;
  sifted.header.set_verdicts(std::move(result.verdicts));
  return sifted;
}

ScannedChunks LineSearcher::ScanNow(const v1::ScanRequest& request, ShouldYield should_yield) {
  const Duration until = clock_.Monotonic() + kSearchSlice;
  const auto search = [&](const v1::SearchRequest& one) { return SearchNow(one, should_yield); };
  v1::ScanResponse response;
  std::string payload;
  size_t header_bytes = 0;
  for (const v1::ScanRequest::Item& item : request.items()) {
    v1::ScanResponse::Item& answer = *response.add_items();
    if (const auto bytes = ChunkScan(reader_, store_, request, item).Run(search, answer);
        bytes.ok()) {
      payload.append(bytes->view());
    } else {
      answer.Clear();
      answer.set_has_failed(true);
    }
    header_bytes += answer.ByteSizeLong();
    if (header_bytes + payload.size() >= kMaxScanBytes || clock_.Monotonic() >= until ||
        should_yield())
      break;
  }
  return {std::move(response), Buffer::From(std::move(payload))};
}

absl::Status LineSearcher::RunInTurn(SearchId search, absl::FunctionRef<void(ShouldYield)> match) {
  absl::Status result;
  absl::Notification done;
  Post(search, [&](const absl::Status& admitted, ShouldYield should_yield) {
    if (admitted.ok()) match(should_yield);
    result = admitted;
    done.Notify();
  });
  done.WaitForNotification();  // the pool's queue has the timeout
  return result;
}

// With a single CPU, the thread pauses after its work, so that half of the machine still stays
// free.
void LineSearcher::Post(SearchId search, SearchPool::Work work) {
  static const bool has_one_processor = std::thread::hardware_concurrency() < 2;
  if (!has_one_processor) return pool_.Post(search, std::move(work));
  pool_.Post(search, [this, work = std::move(work)](const absl::Status& admitted,
                                                    ShouldYield should_yield) mutable {
    const Duration before = ProcessorTime();
    std::move(work)(admitted, should_yield);
    if (!admitted.ok()) return;
    absl::MutexLock lock(&mutex_);
    mutex_.AwaitWithTimeout(absl::Condition(&stopping_),
                            absl::FromChrono(ProcessorTime() - before));
  });
}

absl::StatusOr<std::shared_ptr<const LineFinder>> LineSearcher::FinderFor(
    const v1::SearchRequest& request) {
  {
    absl::MutexLock lock(&mutex_);
    for (const CachedPattern& one : pattern_cache_)
      if (one.pattern == request.pattern() && one.ignore_case == request.ignore_case() &&
          one.finder->invert() == request.invert() && std::ranges::equal(one.also, request.also()))
        return one.finder;
  }
  APPENDFS_ASSIGN_OR_RETURN(std::shared_ptr<const LinePattern> pattern,
                            LinePattern::Compile(request.pattern(), request.ignore_case()));
  // The client checks the lines again, so further patterns can be left to it. Together they get as
  // much memory as the first.
  const int count = request.invert() ? 0 : std::min(request.also_size(), kMaxAlsoPatterns);
  LineFinder::Patterns also;
  for (int i = 0; i < count; ++i)
    if (auto one = LinePattern::Compile(request.also(i), request.ignore_case(),
                                        LinePattern::kMaxMemory / count);
        one.ok())
      also.push_back(*std::move(one));
  auto finder =
      std::make_shared<const LineFinder>(std::move(pattern), request.invert(), std::move(also));
  absl::MutexLock lock(&mutex_);
  pattern_cache_.push_front({request.pattern(),
                             {request.also().begin(), request.also().end()},
                             request.ignore_case(),
                             finder});
  if (pattern_cache_.size() > kMaxCachedPatterns) pattern_cache_.pop_back();
  if (background_ && !stopping_)
    background_->timers.PostAfter(kPatternLifetime,
                                  [this, cached = finder.get()] { ForgetPattern(cached); });
  return finder;
}

void LineSearcher::ForgetPattern(const LineFinder* finder) {
  std::shared_ptr<const LineFinder> last;
  {
    absl::MutexLock lock(&mutex_);
    const auto found = std::ranges::find(pattern_cache_, finder,
                                         [](const CachedPattern& one) { return one.finder.get(); });
    if (found == pattern_cache_.end()) return;
    last = std::move(found->finder);
    pattern_cache_.erase(found);
  }
  // Freeing takes milliseconds, which the timers of appends must not wait for.
  pool_.Post(SearchId(), [last = std::move(last)](const absl::Status&, ShouldYield) mutable {
    last.reset();
    ::malloc_trim(0);
  });
}

absl::StatusOr<FoundLines> LineSearcher::SearchNow(const v1::SearchRequest& request,
                                                   ShouldYield should_yield) {
  APPENDFS_ASSIGN_OR_RETURN(const std::shared_ptr<const LineFinder> finder, FinderFor(request));
  const ChunkHandle handle(request.handle());
  const auto read = [&](uint64_t offset, uint32_t length) {
    v1::ReadRequest bytes;
    bytes.set_handle(request.handle());
    bytes.set_offset(offset);
    bytes.set_length(length);
    bytes.set_known_length(request.known_length());
    bytes.set_epoch(request.epoch());
    bytes.set_grant(request.grant());
    absl::StatusOr<ReadResult> result = MakeError(v1::NOT_READY, "not read");
    // The callback runs synchronously, because the request does not set `fresh`.
    reader_.Read(bytes, [&](absl::StatusOr<ReadResult> answer) { result = std::move(answer); });
    return result;
  };
  ReplicaSearch search(request, *finder, read, clock_, clock_.Monotonic() + kSearchSlice,
                       ReplicaSearch::Bounds());
  const auto match_now = [&](ReplicaSearch::Match match) {
    match(should_yield);
    return absl::OkStatus();
  };
  APPENDFS_ASSIGN_OR_RETURN(FoundLines found, search.Run(store_.OpenFrames(handle), match_now));
  CountBySecond(reader_, request, found);
  return found;
}

}  // namespace appendfs
