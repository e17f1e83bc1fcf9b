#include "master/monitoring/call_metrics.h"

#include <google/protobuf/descriptor.h>
#include <prometheus/histogram.h>

#include <chrono>

namespace appendfs {
namespace {

// The latency buckets in seconds. A lookup takes tens of microseconds, a mutation one disk sync,
// and allocating a chunk longer.
const prometheus::Histogram::BucketBoundaries kSeconds = {0.00005, 0.0002, 0.001, 0.005, 0.02,
                                                          0.1,     0.5,    2,     10};

}  // namespace

CallMetrics::CallMetrics(const Clock& clock)
    : clock_(clock),
      rows_read_(
          prometheus::BuildCounter()
              .Name("appendfs_master_rows_read_total")
              .Help("Metadata rows that were read for the lookups, listings and opens of clients.")
              .Register(registry_)
              .Add({})) {
  auto& family = prometheus::BuildHistogram()
                     .Name("appendfs_master_call_seconds")
                     .Help("Latency of client calls in the master, from arrival to response.")
                     .Register(registry_);
  const auto* calls = v1::MasterCall::descriptor()->FindOneofByName("call");
  for (int i = 0; i < calls->field_count(); ++i)
    seconds_[calls->field(i)->number()] =
        &family.Add({{"call", std::string(calls->field(i)->name())}}, kSeconds);
}

void CallMetrics::OnAnswered(v1::MasterCall::CallCase call, Duration began) {
  if (const auto found = seconds_.find(call); found != seconds_.end())
    found->second->Observe(ToSeconds(Now() - began));
}

}  // namespace appendfs
