#include "chunkserver/search/word_indexer.h"

#include <pthread.h>
#include <sys/resource.h>

#include <chrono>
#include <utility>

#include "common/util/low_priority_executor.h"

namespace appendfs {
namespace {

constexpr Duration kGrowingInterval = std::chrono::minutes(1);
constexpr Duration kSegmentInterval = std::chrono::minutes(10);
constexpr Duration kMinIndexerStep = std::chrono::milliseconds(5);
constexpr int kPausePerWork = 4;

}  // namespace

WordIndexer::~WordIndexer() {
  {
    absl::MutexLock lock(&mutex_);
    stopping_ = true;
  }
  thread_.join();
}

void WordIndexer::OnMisses(Misses misses) {
  absl::MutexLock lock(&mutex_);
  misses_.growing |= misses.growing;
  misses_.at_rest |= misses.at_rest;
}

void WordIndexer::Run() {
  pthread_setname_np(pthread_self(), "word-index");
  setpriority(PRIO_PROCESS, 0, static_cast<int>(Niceness::kLow));  // affects only this thread
  index_.Load();
  Duration next_segments = clock_.Monotonic() + kSegmentInterval, resumed{};
  const auto pause = [&] {
    const Duration worked = clock_.Monotonic() - resumed;
    absl::MutexLock lock(&mutex_);
    if (worked < kMinIndexerStep) return !stopping_;
    mutex_.AwaitWithTimeout(absl::Condition(&stopping_), absl::FromChrono(kPausePerWork * worked));
    resumed = clock_.Monotonic();
    return !stopping_;
  };
  const auto is_due = [this]() ABSL_SHARED_LOCKS_REQUIRED(mutex_) {
    return stopping_ || misses_.growing || misses_.at_rest;
  };
  while (true) {
    Misses misses;
    {
      absl::MutexLock lock(&mutex_);
      mutex_.AwaitWithTimeout(absl::Condition(&is_due), absl::FromChrono(kGrowingInterval));
      if (stopping_) return;
      misses = std::exchange(misses_, {});
    }
    resumed = clock_.Monotonic();
    if (misses.at_rest || resumed >= next_segments) {
      index_.UpdateSegments(misses.at_rest, pause);
      next_segments = clock_.Monotonic() + kSegmentInterval;
    }
    index_.UpdateGrowing(pause);
  }
}

}  // namespace appendfs
