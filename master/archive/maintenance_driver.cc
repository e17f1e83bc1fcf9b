#include "master/archive/maintenance_driver.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "common/s3/s3_bucket.h"
#include "common/util/backoff.h"
#include "master/archive/sweep_job.h"

namespace appendfs {
namespace {

constexpr Duration kTieringPoll = std::chrono::milliseconds(200);
// A longer run would act on outdated rules, and keep an old snapshot of the tables.
constexpr Duration kMaxTieringTime = std::chrono::minutes(10);
constexpr Duration kFirstTieringRetry = std::chrono::seconds(2);
// A day at the default period. A sweep reads all catalogues, and each run that locks objects keeps
// one catalogue for as long as them.
constexpr int kRoundsPerSweep = 144, kRoundsPerLock = 144;
constexpr Duration kMaintenanceDay = std::chrono::hours(24);  // the limit for longer periods
constexpr auto kMaxSampleDebt = static_cast<double>(365 * kMaintenanceDay.count());
constexpr int kRoundsPerSweepRetry = 6;
// The upload of a catalogue can take effect after it has timed out, or after a failover. A sweep
// waits for this many good rounds, so that it sees such a catalogue.
constexpr int kGoodRoundsBeforeSweep = 3;

}  // namespace

MaintenanceDriver::MaintenanceDriver(LeaderCluster& cluster, ArchiveMonitor& monitor,
                                     const Clock& clock, const std::atomic<uint64_t>& sample_bytes)
    : cluster_(cluster),
      monitor_(monitor),
      clock_(clock),
      sample_bytes_(sample_bytes),
      tiering_(MakeThreadExecutor("archive-tiers")),
      sweeping_(MakeThreadExecutor("archive-sweep")),
      inspecting_(MakeThreadExecutor("archive-rules")) {
  tiering_->Post([this, &executor = *tiering_] { PollTiering(executor); });
}

void MaintenanceDriver::OnRound(const CatalogueRound::Result* catalogue) {
  {
    absl::MutexLock lock(&mutex_);
    next_tiering_ = catalogue ? TieringInput{catalogue->tables, catalogue->catalogues.back().key}
                              : TieringInput();
  }
  // A lifecycle rule can be added at any time, also when all data is already cold.
  if (!is_inspection_queued_.exchange(true)) inspecting_->Post([this] { RefreshLifecycle(); });
  // A running sweep may have listed the bucket before the request, so the request waits for it.
  if (next_sweep_round_ != INT64_MAX && (std::exchange(is_sweep_requested_, false) ||
                                         clock_.Monotonic() - swept_at_ >= kMaintenanceDay))
    next_sweep_round_ = 0;
  good_rounds_ = catalogue ? std::min(good_rounds_ + 1, kGoodRoundsBeforeSweep) : 0;
  if (!catalogue || ++rounds_ < next_sweep_round_ || good_rounds_ < kGoodRoundsBeforeSweep ||
      !cluster_.tiers().MayDelete())
    return;
  next_sweep_round_ = INT64_MAX;
  swept_at_ = clock_.Monotonic();
  sweeping_->Post([this, tables = catalogue->tables] {
    const absl::StatusOr<bool> is_whole = RunSweep(*tables);
    if (!cluster_.IsCancelled()) monitor_.OnSweep(is_whole.status());
    next_sweep_round_ =
        rounds_ + (is_whole.value_or(false) ? kRoundsPerSweep : kRoundsPerSweepRetry);
  });
}

void MaintenanceDriver::RefreshLifecycle() {
  is_inspection_queued_ = false;
  // The rounds report an archive file that cannot be used, and the status has the other errors.
  const absl::StatusOr<std::unique_ptr<S3Bucket>> bucket = cluster_.OpenBucket();
  if (bucket.ok()) monitor_.lifecycle().Inspect(**bucket).IgnoreError();
}

absl::StatusOr<bool> MaintenanceDriver::RunSweep(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<S3Bucket> bucket, cluster_.OpenBucket());
  // The budget accrues for a day at most. A sweep may overdraw it by one chunk.
  const Duration now = clock_.Monotonic();
  const double bytes_per_tick =
      static_cast<double>(sample_bytes_) / static_cast<double>(kMaintenanceDay.count());
  sampled_until_ = std::max(sampled_until_, now - kMaintenanceDay);
  const Duration saved = std::max(now - sampled_until_, Duration::zero());
  const auto budget = static_cast<uint64_t>(bytes_per_tick * static_cast<double>(saved.count()));
  const Duration before = std::exchange(sampled_until_, std::max(now, sampled_until_));
  APPENDFS_ASSIGN_OR_RETURN(const SweepJob::Result result,
                            SweepJob(cluster_.JobContext(*bucket)).Run(tables, budget));
  if (budget > 0) {
    const double spent = static_cast<double>(result.check.read_bytes) / bytes_per_tick;
    sampled_until_ = before + Duration(static_cast<int64_t>(std::min(spent, kMaxSampleDebt)));
  }
  monitor_.OnCompared();
  LOG(INFO) << "archive swept: read " << result.check.read_bytes << " bytes back, and deleted "
            << result.deleted << " unused objects";
  APPENDFS_RETURN_IF_ERROR(result.check.read_error);
  return !result.is_in_doubt;
}

absl::StatusOr<TieringJob::Result> MaintenanceDriver::RunTiering(const TieringInput& input) {
  APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<S3Bucket> bucket, cluster_.OpenBucket());
  const auto keeps_objects = [&](std::vector<std::string> keys) {
    return monitor_.lifecycle().AllowsCold(*bucket, std::move(keys), monitor_.HasColdData());
  };
  TieringJob job(cluster_.JobContext(*bucket),
                 {.catalogue = input.catalogue,
                  .may_lock = rounds_ >= next_lock_round_ ||
                              clock_.Monotonic() - locked_at_ >= kMaintenanceDay,
                  .deadline = clock_.Monotonic() + kMaxTieringTime,
                  .on_recalled = [this](uint64_t bytes) { monitor_.OnRecalled(bytes); },
                  .keeps_objects = keeps_objects});
  APPENDFS_ASSIGN_OR_RETURN(TieringJob::Result result,
                            input.tables ? job.Run(*input.tables) : job.Run(*cluster_.Snapshot()));
  if (result.has_locked && !result.has_postponed) {
    next_lock_round_ = rounds_ + kRoundsPerLock;
    locked_at_ = clock_.Monotonic();
  }
  if (result.has_changed) monitor_.CountUsage();
  return result;
}

void MaintenanceDriver::PollTiering(Executor& executor) {
  executor.PostAfter(kTieringPoll, [this, &executor] { PollTiering(executor); });
  if (cluster_.IsCancelled() || !cluster_.tiers().MayDelete()) return;
  std::optional<TieringInput> input;
  {
    absl::MutexLock lock(&mutex_);
    input = std::exchange(next_tiering_, std::nullopt);
  }
  if (!input && clock_.Monotonic() < retry_at_) return;
  if (!MayHaveArchivedData(*cluster_.Snapshot()).value_or(true)) return;
  const absl::StatusOr<TieringJob::Result> result = RunTiering(input.value_or(TieringInput()));
  // A retry has no catalogue, so its success says nothing about making chunks cold.
  if (!cluster_.IsCancelled() && (input || !result.ok() || result->has_changed))
    monitor_.OnTiering(result);
  // Recalls do not wait for the next round.
  const bool is_done = result.ok() && result->problem.ok() && !result->has_postponed;
  retry_pause_ = is_done ? Duration::zero()
                         : DoubledBackoff(retry_pause_, kFirstTieringRetry, kMaxTieringTime);
  retry_at_ = is_done ? Duration::max() : clock_.Monotonic() + retry_pause_;
}

}  // namespace appendfs
