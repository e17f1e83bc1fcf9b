#include "chunkserver/monitoring/server_metrics.h"

#include <prometheus/counter.h>
#include <prometheus/histogram.h>

#include <chrono>

#include "common/http/families.h"
#include "common/utf8.h"

namespace appendfs {
namespace {

using prometheus::Histogram;

// A sync takes 0.1 ms on a fast disk, and up to a second on a bad one.
const Histogram::BucketBoundaries kSeconds = {0.0001, 0.0002, 0.0005, 0.001, 0.002, 0.005, 0.01,
                                              0.02,   0.05,   0.1,    0.2,   0.5,   1,     5};
const Histogram::BucketBoundaries kChanges = {1, 2, 5, 10, 20, 50, 100, 200, 500, 1000};

Histogram& AddHistogram(prometheus::Registry& registry, const char* name, const char* help,
                        const Histogram::BucketBoundaries& bounds) {
  return prometheus::BuildHistogram().Name(name).Help(help).Register(registry).Add({}, bounds);
}

double Seconds(uint64_t nanoseconds) { return static_cast<double>(nanoseconds) / 1e9; }

void AddScrub(const std::vector<DiskState>& disks, std::vector<prometheus::MetricFamily>& all) {
  prometheus::MetricFamily read{"appendfs_scrub_read_bytes_total",
                                "Bytes that the scrub has read from the disk.",
                                prometheus::MetricType::Counter,
                                {}};
  prometheus::MetricFamily damaged{"appendfs_scrub_damaged_replicas_total",
                                   "Replicas that a scrub has found damaged.",
                                   prometheus::MetricType::Counter,
                                   {}};
  auto checked = GaugeFamily("appendfs_scrub_checked_timestamp_seconds",
                             "All data that was on the disk at this time has been verified since. "
                             "Until the first scrub pass completes, the start time of that pass.");
  for (const DiskState& disk : disks) {
    if (!disk.failure.empty()) continue;
    const std::vector<prometheus::ClientMetric::Label> labels{
        {"directory", ToValidUtf8(disk.directory)}};
    const ScrubProgress& scrub = disk.scrub;
    read.metric.push_back(CounterValue(static_cast<double>(scrub.read_since_start), labels));
    damaged.metric.push_back(CounterValue(static_cast<double>(scrub.damaged_since_start), labels));
    if (const uint64_t since = scrub.checked_ns != 0 ? scrub.checked_ns : scrub.pass_ns)
      checked.metric.push_back(GaugeValue(Seconds(since), labels));
  }
  for (auto* family : {&read, &damaged, &checked})
    if (!family->metric.empty()) all.push_back(std::move(*family));
}

void AddActivity(const ServerMetrics::Activity& activity,
                 std::vector<prometheus::MetricFamily>& all) {
  all.push_back(CounterFamily("appendfs_replication_forwarded_bytes_total",
                              "Bytes of large batches that were forwarded to the next replica.",
                              static_cast<double>(activity.forwarded_bytes)));
  all.push_back(CounterFamily("appendfs_replication_resent_bytes_total",
                              "Bytes sent directly, as primary, because forwarding had stalled.",
                              static_cast<double>(activity.resent_bytes)));
  all.push_back(GaugeFamily("appendfs_compression_backlog_bytes",
                            "Uncompressed size of the replicas that are waiting for compression.",
                            static_cast<double>(activity.compression_backlog_bytes)));
  all.push_back(CounterFamily("appendfs_search_excluded_chunks_total",
                              "Chunks that searches have left out, because they have no match.",
                              static_cast<double>(activity.excluded_chunks)));
  all.push_back(CounterFamily("appendfs_search_unindexed_chunks_total",
                              "Chunks for which a search has found the word index behind.",
                              static_cast<double>(activity.unindexed_chunks)));
}

}  // namespace

ServerMetrics::ServerMetrics(Duration scrub_period)
    : scrub_period_seconds_(ToSeconds(scrub_period)),
      append_seconds_(AddHistogram(registry_, "appendfs_append_seconds",
                                   "Time from the arrival of a client's batch to the response, as "
                                   "primary. One batch per client is sampled at a time.",
                                   kSeconds)),
      commit_seconds_(AddHistogram(
          registry_, "appendfs_store_commit_seconds",
          "Time to write and sync one group commit, including the journal and in-place writes.",
          kSeconds)),
      commit_changes_(AddHistogram(registry_, "appendfs_store_commit_changes",
                                   "Changes that shared one sync.", kChanges)),
      append_bytes_(prometheus::BuildCounter()
                        .Name("appendfs_store_append_bytes_total")
                        .Help("Bytes of appends made durable here, as primary and as replica.")
                        .Register(registry_)
                        .Add({})) {}

void ServerMetrics::SetStore(const ChunkStore* store) {
  absl::MutexLock lock(&mutex_);
  store_ = store;
}

void ServerMetrics::OnGroup(const Group& group) {
  commit_seconds_.Observe(ToSeconds(group.took));
  commit_changes_.Observe(static_cast<double>(group.changes));
  counters_.OnSync(group.took);
  append_bytes_.Increment(static_cast<double>(group.bytes));
}

void ServerMetrics::OnAppendLatency(Duration took) { append_seconds_.Observe(ToSeconds(took)); }

std::vector<prometheus::MetricFamily> ServerMetrics::Collect() const {
  std::vector<prometheus::MetricFamily> all = registry_.Collect();
  all.push_back(CounterFamily("appendfs_appends_total",
                              "Batches acknowledged to clients as committed, as primary.",
                              static_cast<double>(counters_.appends.load())));
  all.push_back(CounterFamily("appendfs_append_bytes_total",
                              "Bytes acknowledged to clients as committed, as primary.",
                              static_cast<double>(counters_.append_bytes.load())));
  if (read_activity_) AddActivity(read_activity_(), all);
  absl::MutexLock lock(&mutex_);
  if (store_ == nullptr) return all;
  const ChunkStore::Usage usage = store_->usage();
  all.push_back(
      GaugeFamily("appendfs_scrub_period_seconds",
                  "Period in which the scrub verifies all data once; 0 if it runs only on request.",
                  scrub_period_seconds_));
  all.push_back(GaugeFamily("appendfs_store_replicas", "Chunk replicas held.",
                            static_cast<double>(usage.chunks)));
  all.push_back(GaugeFamily("appendfs_store_unapplied_bytes",
                            "Bytes that are durable in the journal but not yet in chunk files, for "
                            "the disk with the largest backlog.",
                            static_cast<double>(usage.unapplied_bytes)));
  auto capacity = GaugeFamily("appendfs_disk_capacity_bytes", "Size of the disk's file system.");
  auto available = GaugeFamily("appendfs_disk_available_bytes",
                               "Free space on the disk, excluding the reserve.");
  auto failed =
      GaugeFamily("appendfs_disk_failed", "1 if the disk has failed and is not used, otherwise 0.");
  auto compressed =
      GaugeFamily("appendfs_disk_compressed_bytes", "Disk space used by compressed replicas.");
  auto plain =
      GaugeFamily("appendfs_disk_plain_bytes", "Uncompressed size of the compressed replicas.");
  for (const DiskState& disk : store_->disks()) {
    const prometheus::ClientMetric::Label label{"directory", ToValidUtf8(disk.directory)};
    capacity.metric.push_back(GaugeValue(static_cast<double>(disk.total_bytes), {label}));
    available.metric.push_back(GaugeValue(static_cast<double>(disk.available_bytes), {label}));
    failed.metric.push_back(GaugeValue(disk.failure.empty() ? 0 : 1, {label}));
    compressed.metric.push_back(GaugeValue(static_cast<double>(disk.compressed_bytes), {label}));
    plain.metric.push_back(GaugeValue(static_cast<double>(disk.plain_bytes), {label}));
  }
  for (auto* family : {&capacity, &available, &failed, &compressed, &plain})
    all.push_back(std::move(*family));
  AddScrub(store_->disks(), all);
  return all;
}

}  // namespace appendfs
