#include "chunkserver/search/search_pool.h"

#include <sys/resource.h>

namespace appendfs {
namespace {

constexpr int kSearchNiceness = 10;  // searches get a tenth of the CPU share of other threads
// A search that was queued for longer than this timeout fails, and the client tries another server.
constexpr Duration kQueueTimeout = std::chrono::seconds(10);
// Limits how often a running request takes the mutex and looks through the queue.
constexpr Duration kYieldCheckInterval = std::chrono::milliseconds(1);

}  // namespace

void SearchPool::Post(SearchId search, Work work) {
  Work refused;
  {
    absl::MutexLock lock(&mutex_);
    work_[++last_id_] = std::move(work);
    if (const auto evicted = queue_.Push({last_id_, search, clock_.Monotonic()}))
      refused = std::move(work_.extract(evicted->id).mapped());
  }
  if (!refused) return workers_.PostWithThreads(threads_, [this] { RunNext(); });
  std::move(refused)(MakeError(v1::NOT_READY, "too many searches are queued on this chunkserver"),
                     [] { return true; });
}

void SearchPool::Stop() {
  {
    absl::MutexLock lock(&mutex_);
    stopping_ = true;
  }
  workers_.Stop();
}

void SearchPool::RunNext() {
  const Duration began = clock_.Monotonic();
  SearchQueue::Request request;
  Work work;
  absl::Status admitted;
  {
    absl::MutexLock lock(&mutex_);
    request = queue_.Pop(began);
    work = std::move(work_.extract(request.id).mapped());
    if (stopping_) admitted = MakeError(v1::SHUTTING_DOWN, "the chunkserver is stopping");
  }
  if (began - request.queued_at > kQueueTimeout)
    admitted.Update(MakeError(v1::TIMED_OUT, "this server is busy"));
  // On Linux, this affects only the calling thread. After Stop, that is not one of the pool's.
  if (admitted.ok()) setpriority(PRIO_PROCESS, 0, kSearchNiceness);
  Duration checked = began;
  std::move(work)(admitted, [&] {
    const Duration now = clock_.Monotonic();
    if (now - checked < kYieldCheckInterval) return false;
    checked = now;
    absl::MutexLock lock(&mutex_);
    return stopping_ || queue_.ShouldYield(request.search, began, now);
  });
  absl::MutexLock lock(&mutex_);
  const Duration now = clock_.Monotonic();
  queue_.Charge(request.search, now - began, now);
}

}  // namespace appendfs
