#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>

#include "absl/synchronization/mutex.h"
#include "common/executor.h"
#include "master/archive/archive_monitor.h"
#include "master/archive/leader_cluster.h"

namespace appendfs {

// Runs a TieringJob and an inspection of the lifecycle rules after each round, and a SweepJob about
// once a day. Each has its own thread, because the jobs may take hours, and nothing may delay the
// uploads. Owned by the Archiver.
class MaintenanceDriver {
 public:
  // `sample_bytes` is how much the sweeps may read back per day. It must outlive this object.
  MaintenanceDriver(LeaderCluster& cluster, ArchiveMonitor& monitor, const Clock& clock,
                    const std::atomic<uint64_t>& sample_bytes);

  // Called after each round, on the rounds' thread. `catalogue` is null if the round has failed.
  void OnRound(const CatalogueRound::Result* catalogue);

  // Makes the next good round start a sweep. Called on the rounds' thread.
  void SweepSoon() { is_sweep_requested_ = true; }

 private:
  struct TieringInput {
    // The contents and the key of a catalogue. Without them, the current tables are used.
    std::shared_ptr<const KeyValueReader> tables;
    std::string catalogue;
  };
  void RefreshLifecycle();
  void PollTiering(Executor& executor);
  absl::StatusOr<TieringJob::Result> RunTiering(const TieringInput& input);
  // Returns true unless the bucket is in doubt.
  absl::StatusOr<bool> RunSweep(const KeyValueReader& tables);

  LeaderCluster& cluster_;
  ArchiveMonitor& monitor_;
  const Clock& clock_;
  const std::atomic<uint64_t>& sample_bytes_;

  std::atomic<int64_t> rounds_ = 0;            // that have written or confirmed a catalogue
  std::atomic<int64_t> next_sweep_round_ = 0;  // INT64_MAX while a sweep runs
  int good_rounds_ = 0;                        // in a row; used only by OnRound
  bool is_sweep_requested_ = false;            // used only on the rounds' thread
  Duration swept_at_{};                        // likewise
  std::atomic<bool> is_inspection_queued_ = false;
  // The sample budget is used up until this time. Used only by the sweeping thread.
  Duration sampled_until_ = Duration::min();
  // Used only by the tiering thread.
  int64_t next_lock_round_ = 0;
  Duration locked_at_{};
  Duration retry_at_ = Duration::max(), retry_pause_{};

  absl::Mutex mutex_;
  std::optional<TieringInput> next_tiering_ ABSL_GUARDED_BY(mutex_);

  // Declared last because their tasks use the other members.
  const std::unique_ptr<Executor> tiering_, sweeping_, inspecting_;
};

}  // namespace appendfs
