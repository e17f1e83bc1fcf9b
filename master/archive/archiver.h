#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/functional/any_invocable.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "common/executor.h"
#include "master/archive/catalogue_round.h"
#include "master/base/events.h"
#include "master/base/leader_lease.h"
#include "master/tables/meta_log.h"
#include "proto/archive.pb.h"

namespace appendfs {

// Runs a `CatalogueRound` each period on its own thread, and serves operators' requests about the
// archive. Nothing else in the master waits for the bucket. The archive file is read again for
// every round, so keys can be rotated without a restart.
//
// Owned by `LeaderState`. The log must be stopped before this is destroyed. Thread-safe.
class Archiver {
 public:
  static constexpr Duration kDefaultPeriod = std::chrono::minutes(10);
  static constexpr Duration kDefaultKeep = std::chrono::hours(7 * 24);

  struct Context {
    std::string file;  // the archive file; empty if this master has none
    std::string cluster;
    MetaLog& log;
    const LeaderLease& lease;
    const Clock& clock;
    ClusterEvents& events;
  };
  explicit Archiver(Context context);
  ~Archiver() { Stop(); }

  // Starts the rounds. Call it once, after the settings have been applied.
  void Start();
  // Cancels the requests to the bucket, so that pending calls finish soon.
  void Stop() { stopping_ = true; }
  void SetPeriod(Duration period) { period_ = period; }
  void SetKeep(Duration keep) { keep_ = keep; }

  absl::StatusOr<v1::GetArchiveResponse> Get() const;
  absl::Status FillStatus(v1::GetStatusResponse& status) const;

  // These run between rounds, and call `done` on the archiver's thread (proto/archive.proto).
  template <class Response>
  using Done = absl::AnyInvocable<void(absl::StatusOr<Response>) &&>;
  void Check(Done<v1::CheckArchiveResponse> done);
  void TakeOver(Done<v1::GetArchiveResponse> done);
  void Forget(Done<v1::GetArchiveResponse> done);

 private:
  void Tick(Executor& executor);
  // Runs a round, and records and reports its outcome.
  absl::Status RunRound(bool take_over);
  absl::StatusOr<CatalogueRound::Result> TryRound(bool take_over);
  absl::Status Commit(const v1::ArchiveRecord& record);
  bool IsCancelled() const { return stopping_ || !context_.lease.Leads(); }

  const Context context_;
  std::atomic<Duration> period_{kDefaultPeriod}, keep_{kDefaultKeep};
  std::atomic<bool> stopping_ = false;
  // Only used on the executor: the monotonic start and end of the last round, and the number of
  // rounds that have failed in a row.
  Duration round_began_{}, round_ended_{};
  int failed_rounds_ = 0;

  mutable absl::Mutex mutex_;
  v1::GetArchiveResponse state_ ABSL_GUARDED_BY(mutex_);
  Duration succeeded_at_ ABSL_GUARDED_BY(mutex_);  // or when this master became the leader

  // Declared last because its tasks use the other members.
  const std::unique_ptr<Executor> executor_;
};

}  // namespace appendfs
