#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "common/clock.h"
#include "common/executor.h"
#include "master/archive/archive_monitor.h"
#include "master/archive/leader_cluster.h"
#include "master/archive/maintenance_driver.h"
#include "master/archive/verify_driver.h"
#include "proto/archive.pb.h"
#include "proto/backup.pb.h"

namespace appendfs {

// Runs an `ArchiveRound` each period on its own thread, and serves the requests about the archive.
// Nothing else in the master waits for the bucket. The archive file is read again for every round,
// so keys can be rotated without a restart.
//
// Owned by `LeaderState`. The log must be stopped before this is destroyed. Thread-safe.
class Archiver {
 public:
  static constexpr Duration kDefaultPeriod = std::chrono::minutes(10);
  static constexpr Duration kDefaultKeep = std::chrono::hours(7 * 24);
  static constexpr uint64_t kDefaultSampleBytes = 1 << 30;

  using Context = ArchiveContext;
  explicit Archiver(Context context);
  ~Archiver() { Stop(); }

  // Starts the rounds. Call it once, after the settings have been applied.
  void Start();
  // Cancels the requests to the bucket, so that pending calls finish soon.
  void Stop() { cluster_.Stop(); }
  void SetPeriod(Duration period) { period_ = period; }
  void SetKeep(Duration keep) { keep_ = keep; }
  void SetSampleBytes(uint64_t bytes) { sample_bytes_ = bytes; }

  absl::StatusOr<v1::GetArchiveResponse> Get() const { return monitor_.Get(period_); }
  absl::Status FillStatus(v1::GetStatusResponse& status) const;
  // Returns true if uploads fail or are behind.
  bool IsFailing() const;
  // Returns true if the cluster has ever had an archive rule.
  bool has_data() const { return has_data_; }
  ObjectSigner& signer() { return cluster_.signer(); }
  void OnFailedRead(ChunkHandle handle) { verifier_.OnFailedRead(handle); }
  // Lists the bucket, and so blocks. Returns nullopt if the cluster has no archive.
  std::optional<v1::OrphanedObjects> CountOrphans(const v1::RestoreRecord& restore);

  // The requests of operators (proto/archive.proto). `done` runs on one of the archiver's threads.
  template <class Response>
  using Done = absl::AnyInvocable<void(absl::StatusOr<Response>) &&>;
  void Check(Done<v1::CheckArchiveResponse> done);
  void TakeOver(Done<v1::GetArchiveResponse> done);
  void Forget(Done<v1::GetArchiveResponse> done);
  void SetRule(v1::SetArchiveRuleOp op, Done<v1::SetArchiveRuleResponse> done);
  absl::StatusOr<v1::SyncArchiveResponse> Sync(const v1::SyncArchiveRequest& request);
  absl::StatusOr<v1::VerifyArchiveResponse> Verify(const v1::VerifyArchiveRequest& request);
  void AcceptLoss(bool confirmed, Done<v1::AcceptArchiveLossResponse> done);

 private:
  void Tick(Executor& executor);
  void RefreshKeys(Executor& executor);
  bool IsRoundDue();
  // Runs a round, and records and reports its outcome.
  absl::Status RunRound(bool take_over);
  absl::StatusOr<ArchiveRound::Result> TryRound(bool take_over);
  // Returns an error if the bucket is unfit for the rule, and otherwise the warnings about it.
  absl::StatusOr<std::vector<std::string>> CheckBucketFor(const v1::SetArchiveRuleOp& rule);
  absl::StatusOr<v1::SetArchiveRuleResponse> TrySetRule(const v1::SetArchiveRuleOp& rule);
  absl::Status TryForget();
  absl::StatusOr<v1::AcceptArchiveLossResponse> TryAcceptLoss(bool confirmed);

  const Context context_;
  LeaderCluster cluster_;
  ArchiveMonitor monitor_;
  std::atomic<Duration> period_{kDefaultPeriod}, keep_{kDefaultKeep};
  std::atomic<bool> has_data_;
  std::atomic<uint64_t> sample_bytes_ = kDefaultSampleBytes;
  std::atomic<bool> is_round_requested_ = true, is_sweep_requested_ = false;
  // The numbers of the last rounds that have begun, ended, and ended with all uploads.
  std::atomic<uint64_t> begun_round_ = 0, ended_round_ = 0, complete_round_ = 0;

  // Only used by `rounds_`. The times are monotonic.
  const Duration created_;
  Duration round_began_{}, rests_until_{};
  int incomplete_rounds_ = 0;  // in a row
  ArchiveRound::LastComplete last_complete_;
  std::unique_ptr<MaintenanceDriver> maintenance_;  // null until the first round

  // Declared last because their tasks use the other members.
  VerifyDriver verifier_;
  const std::unique_ptr<Executor> rounds_, requests_;
};

}  // namespace appendfs
