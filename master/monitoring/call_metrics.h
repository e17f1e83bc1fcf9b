#pragma once

#include <prometheus/collectable.h>
#include <prometheus/counter.h>
#include <prometheus/registry.h>

#include <map>
#include <vector>

#include "common/clock.h"
#include "master/base/call_observer.h"

namespace appendfs {

// Prometheus histograms of the master's latency for each type of client call. For a mutation, this
// includes making it durable and invalidating the caches of mounts. Thread-safe.
class CallMetrics final : public CallObserver, public prometheus::Collectable {
 public:
  explicit CallMetrics(const Clock& clock);

  Duration Now() const override { return clock_.Monotonic(); }
  void OnAnswered(v1::MasterCall::CallCase call, Duration began) override;
  void OnRowsRead(uint64_t rows) override { rows_read_.Increment(static_cast<double>(rows)); }
  std::vector<prometheus::MetricFamily> Collect() const override { return registry_.Collect(); }

 private:
  const Clock& clock_;
  prometheus::Registry registry_;
  prometheus::Counter& rows_read_;
  // The latency histograms, keyed by the call's field number; constant after construction.
  std::map<int, prometheus::Histogram*> seconds_;
};

}  // namespace appendfs
