#pragma once

#include <prometheus/collectable.h>
#include <prometheus/registry.h>

#include <atomic>
#include <chrono>
#include <functional>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "absl/synchronization/mutex.h"
#include "chunkserver/engine/append_observer.h"
#include "chunkserver/monitoring/server_counters.h"
#include "chunkserver/store/chunk_store.h"

namespace appendfs {

// A chunkserver's Prometheus metrics: appends, journal commits and disk usage. Created before the
// store, which it observes; it queries the store only while one is set with SetStore. Thread-safe.
class ServerMetrics final : public StoreObserver,
                            public AppendObserver,
                            public prometheus::Collectable {
 public:
  explicit ServerMetrics(Duration scrub_period);

  // Sets the store that Collect queries. Pass null before the store is destroyed.
  void SetStore(const ChunkStore* store);

  // Values that the engine and the compressor keep.
  struct Activity {
    uint64_t forwarded_bytes = 0, resent_bytes = 0;
    uint64_t compression_backlog_bytes = 0;
    uint64_t excluded_chunks = 0, unindexed_chunks = 0;
  };
  // Sets the function that Collect calls for them. Call this before the first Collect.
  void SetActivityCallback(std::function<Activity()> read) { read_activity_ = std::move(read); }

  void SetScrubPeriod(Duration period) { scrub_period_seconds_ = ToSeconds(period); }
  ServerCounters& counters() { return counters_; }

  void OnGroup(const Group& group) override;
  void OnAppend(uint64_t bytes) override { counters_.OnAppend(bytes); }
  void OnAppendLatency(Duration took) override;
  std::vector<prometheus::MetricFamily> Collect() const override;

 private:
  ServerCounters counters_;
  std::function<Activity()> read_activity_;
  std::atomic<double> scrub_period_seconds_;
  prometheus::Registry registry_;
  prometheus::Histogram& append_seconds_;
  prometheus::Histogram& commit_seconds_;
  prometheus::Histogram& commit_changes_;
  prometheus::Counter& append_bytes_;
  mutable absl::Mutex mutex_;
  const ChunkStore* store_ ABSL_GUARDED_BY(mutex_) = nullptr;
};

}  // namespace appendfs
