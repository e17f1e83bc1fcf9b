#include "fuse/daemon/mount_metrics.h"

#include <prometheus/collectable.h>
#include <algorithm>

#include <array>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "common/http/families.h"
#include "common/version.h"

namespace appendfs::fuse {
namespace {

using prometheus::MetricFamily;

// Histogram bounds as powers of two of a microsecond: 16 µs, 64 µs, ... 17 s.
constexpr std::array<size_t, 11> kDoublings = {4, 6, 8, 10, 12, 14, 16, 18, 20, 22, 24};

class MountMetrics final : public prometheus::Collectable {
 public:
  explicit MountMetrics(MountState& state) : state_(state) {}

  std::vector<MetricFamily> Collect() const override {
    std::vector<MetricFamily> all;
    AddCalls(all);
    AddQueues(all);
    AddCache(all);
    if (!state_.options.spool.empty()) AddSpool(all);
    all.push_back(GaugeFamily("appendfs_mount_open_files", "Files opened and not closed.",
                              static_cast<double>(state_.files.size())));
    MetricFamily info =
        GaugeFamily("appendfs_mount_info", "The source and mount point of this mount.");
    info.metric.push_back(GaugeValue(
        1, {{"source", state_.options.source}, {"mountpoint", state_.options.mountpoint}}));
    all.push_back(std::move(info));
    return all;
  }

 private:
  void AddCalls(std::vector<MetricFamily>& all) const {
    MetricFamily seconds{"appendfs_mount_request_seconds",
                         "Latency of FUSE requests, from arrival to reply.",
                         prometheus::MetricType::Histogram,
                         {}};
    MetricFamily waiting =
        GaugeFamily("appendfs_mount_requests_waiting", "FUSE requests in flight.");
    const CallStats& stats = state_.calls->stats();
    for (const CallStats::Summary& summary : stats.GetAll()) {
      const prometheus::ClientMetric::Label call{"call", std::string(CallName(summary.kind))};
      prometheus::ClientMetric histogram;
      histogram.label = {call};
      histogram.histogram.sample_count = summary.count;
      histogram.histogram.sample_sum = ToSeconds(summary.total);
      for (size_t doublings : kDoublings)
        histogram.histogram.bucket.push_back(
            {stats.CountBelow(summary.kind, doublings),
             ToSeconds(std::chrono::microseconds(uint64_t{1} << doublings))});
      seconds.metric.push_back(std::move(histogram));
      waiting.metric.push_back(GaugeValue(static_cast<double>(summary.in_flight), {call}));
    }
    all.push_back(std::move(seconds));
    all.push_back(std::move(waiting));
  }

  void AddQueues(std::vector<MetricFamily>& all) const {
    uint64_t bytes = 0, failing = 0;
    Duration longest{};
    for (const AppendQueueReport& queue : state_.client.AppendQueues()) {
      bytes += queue.bytes;
      failing += queue.failures > 0;
      longest = std::max<Duration>(longest, queue.waiting);
    }
    all.push_back(GaugeFamily("appendfs_mount_queued_bytes", "Bytes written but not yet durable.",
                              static_cast<double>(bytes)));
    all.push_back(GaugeFamily("appendfs_mount_queued_seconds", "Age of the oldest queued append.",
                              ToSeconds(longest)));
    all.push_back(GaugeFamily("appendfs_mount_failing_files",
                              "Files with appends that are being retried.",
                              static_cast<double>(failing)));
    all.push_back(CounterFamily("appendfs_mount_removed_files_written_total",
                                "Files that were appended to after they had been removed.",
                                static_cast<double>(state_.client.RemovedFilesWritten())));
  }

  void AddCache(std::vector<MetricFamily>& all) const {
    const ReadCacheReport cache = state_.client.ReadCache();
    all.push_back(GaugeFamily("appendfs_mount_cached_bytes", "Bytes in the read cache.",
                              static_cast<double>(cache.bytes)));
    all.push_back(CounterFamily("appendfs_mount_cache_hits_total",
                                "Lookups of a 1 MiB block that hit the read cache.",
                                static_cast<double>(cache.hits)));
    all.push_back(CounterFamily("appendfs_mount_cache_misses_total",
                                "Lookups of a 1 MiB block that missed the read cache.",
                                static_cast<double>(cache.misses)));
  }

  void AddSpool(std::vector<MetricFamily>& all) const {
    const SpoolReport spool = state_.client.Spool();
    all.push_back(
        GaugeFamily("appendfs_mount_spool_active",
                    "1 if appends that the cluster does not accept are spooled on the local disk.",
                    spool.active() ? 1 : 0));
    all.push_back(GaugeFamily("appendfs_mount_spooled_bytes",
                              "Bytes in the spool, waiting to be sent to the cluster.",
                              static_cast<double>(spool.bytes)));
    all.push_back(GaugeFamily("appendfs_mount_spool_limit_bytes",
                              "Bytes that can wait in the spool, given its disk, its other files "
                              "and the size of its records.",
                              static_cast<double>(spool.room_bytes)));
    all.push_back(GaugeFamily("appendfs_mount_spooled_seconds",
                              "Age of the oldest record in the spool.", ToSeconds(spool.oldest)));
    all.push_back(CounterFamily("appendfs_mount_spool_shipped_bytes_total",
                                "Bytes delivered from the spool to their files.",
                                static_cast<double>(spool.shipped_bytes)));
    all.push_back(
        CounterFamily("appendfs_mount_spool_refused_records_total",
                      "Spooled records that were permanently refused and moved to refused/.",
                      static_cast<double>(spool.refused_records)));
    all.push_back(GaugeFamily("appendfs_mount_spool_refused_files",
                              "Files in the spool's refused/ directory.",
                              static_cast<double>(spool.refused_files)));
  }

  MountState& state_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<HttpServer>> ServeMetrics(MountState& state) {
  HttpServer::Options context;
  context.version = ProgramVersion();
  context.ready = [&state] {
    return state.unmounting ? MakeError(v1::SHUTTING_DOWN, "it is being unmounted")
                            : absl::OkStatus();
  };
  context.metrics.push_back(std::make_shared<MountMetrics>(state));
  context.allowed_hosts = {state.options.metrics};
  return HttpServer::Start(state.options.metrics, "", std::move(context));
}

}  // namespace appendfs::fuse
