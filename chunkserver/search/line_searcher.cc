#include "chunkserver/search/line_searcher.h"

#include <sys/resource.h>

#include <algorithm>
#include <ctime>
#include <thread>
#include <utility>

#include "chunkserver/search/replica_search.h"

namespace appendfs {
namespace {

constexpr int kSearchNiceness = 10;  // searches get a tenth of the CPU share of other threads
constexpr Duration kSearchSlice = std::chrono::milliseconds(100);
constexpr size_t kMaxQueuedSearches = 256;
// A search that was queued for longer than this timeout fails, and the client tries another server.
constexpr Duration kQueueTimeout = std::chrono::seconds(10);
constexpr size_t kMaxCachedPatterns = 8;
constexpr unsigned kMaxThreads = 16;  // disks and memory cannot keep more threads busy

Duration ProcessorTime() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

}  // namespace

LineSearcher::LineSearcher(ChunkReader& reader, ChunkStore& store)
    : reader_(reader),
      store_(store),
      workers_("search", static_cast<int>(std::clamp(std::thread::hardware_concurrency() / 2, 1u,
                                                     kMaxThreads))) {}

LineSearcher::~LineSearcher() {
  absl::MutexLock lock(&mutex_);
  stopping_ = true;
}

void LineSearcher::Search(const v1::SearchRequest& request, Answer answer) {
  {
    absl::MutexLock lock(&mutex_);
    if (!stopping_ && queued_ < kMaxQueuedSearches) {
      ++queued_;
      workers_.Post([this, request, answer = std::move(answer),
                     now = clock_.Monotonic()]() mutable { Run(request, std::move(answer), now); });
      return;
    }
  }
  std::move(answer)(MakeError(v1::NOT_READY, "too many searches are queued on this chunkserver"));
}

void LineSearcher::Run(const v1::SearchRequest& request, Answer answer, Duration queued_at) {
  bool stopping = false;
  {
    absl::MutexLock lock(&mutex_);
    --queued_;
    stopping = stopping_;
  }
  if (stopping)
    return std::move(answer)(MakeError(v1::SHUTTING_DOWN, "the chunkserver is stopping"));
  if (clock_.Monotonic() - queued_at > kQueueTimeout)
    return std::move(answer)(MakeError(v1::TIMED_OUT, "this server is busy"));
  setpriority(PRIO_PROCESS, 0, kSearchNiceness);  // on Linux, affects only this thread
  const Duration before = ProcessorTime();
  std::move(answer)(SearchNow(request));
  static const bool has_one_processor = std::thread::hardware_concurrency() < 2;
  if (!has_one_processor) return;
  absl::MutexLock lock(&mutex_);
  mutex_.AwaitWithTimeout(absl::Condition(&stopping_), absl::FromChrono(ProcessorTime() - before));
}

absl::StatusOr<std::shared_ptr<const LineFinder>> LineSearcher::FinderFor(
    const v1::SearchRequest& request) {
  {
    absl::MutexLock lock(&mutex_);
    for (const CachedPattern& one : pattern_cache_)
      if (one.pattern == request.pattern() && one.ignore_case == request.ignore_case() &&
          one.finder->invert() == request.invert())
        return one.finder;
  }
  APPENDFS_ASSIGN_OR_RETURN(std::shared_ptr<const LinePattern> pattern,
                            LinePattern::Compile(request.pattern(), request.ignore_case()));
  auto finder = std::make_shared<const LineFinder>(std::move(pattern), request.invert());
  absl::MutexLock lock(&mutex_);
  pattern_cache_.push_front({request.pattern(), request.ignore_case(), finder});
  if (pattern_cache_.size() > kMaxCachedPatterns) pattern_cache_.pop_back();
  return finder;
}

absl::StatusOr<FoundLines> LineSearcher::SearchNow(const v1::SearchRequest& request) {
  APPENDFS_ASSIGN_OR_RETURN(const std::shared_ptr<const LineFinder> finder, FinderFor(request));
  const ChunkHandle handle(request.handle());
  if (request.since_ns() > 0) {
    APPENDFS_ASSIGN_OR_RETURN(const ReplicaState state, store_.State(handle));
    // `mtime_ns` is 0 for some merged chunks, because their modification time is unknown.
    if (!state.damaged && state.mtime_ns > 0 && state.mtime_ns < request.since_ns() &&
        state.committed_length >= request.offset() + request.length()) {
      FoundLines skipped;
      skipped.header.set_too_old(true);
      skipped.header.set_searched(request.length());
      skipped.header.set_committed_length(state.committed_length);
      return skipped;
    }
  }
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
  return search.Run(store_.OpenFrames(handle));
}

}  // namespace appendfs
