#include "master/archive/archiver.h"

#include <algorithm>
#include <utility>

#include "common/s3/s3_bucket.h"
#include "common/str_cat.h"
#include "common/util/backoff.h"
#include "common/util/plural.h"
#include "common/util/units.h"
#include "master/archive/archive_scan.h"
#include "master/archive/bucket_check.h"
#include "master/archive/damage.h"
#include "master/archive/sweep_job.h"
#include "master/base/problems.h"

namespace appendfs {
namespace {

constexpr Duration kArchivePoll = std::chrono::milliseconds(100);
constexpr Duration kKeyPoll = std::chrono::seconds(2);
constexpr Duration kFirstRoundRetry = std::chrono::seconds(2);
// The pause after a catalogue is at least this many times as long as its encoding took. Time spent
// waiting for the bucket does not count, or one slow request would cost several periods.
constexpr int kRoundRestFactor = 9;
// A round uploads its backlog for nine tenths of a period, but at least this long.
constexpr Duration kMinUploadTime = std::chrono::seconds(30);
// How long a new leader waits for the chunkservers' reports before it archives what it can.
constexpr Duration kMaxReportWait = std::chrono::seconds(30);

// An operator's client would take a transient error of the bucket for one of its own connection.
absl::Status AsFinalError(const absl::Status& status) {
  if (!HasReason(status, v1::UNREACHABLE)) return status;
  return MakeError(v1::INPUT_OUTPUT, FromAbsl(status.message()));
}

}  // namespace

Archiver::Archiver(Context context)
    : context_(std::move(context)),
      cluster_(context_),
      monitor_(context_, cluster_),
      has_data_(MayHaveArchivedData(*cluster_.Snapshot()).value_or(true)),
      created_(context_.clock.Monotonic()),
      verifier_(context_, cluster_, monitor_),
      rounds_(MakeThreadExecutor("archive")),
      requests_(MakeThreadExecutor("archive-admin")) {}

void Archiver::Start() {
  // The losses that an earlier leader has found count before any round.
  rounds_->Post([this] {
    if (IsBucketInDoubt(*cluster_.Snapshot()).value_or(false)) monitor_.CountUsage();
  });
  if (context_.file.empty()) return;
  rounds_->Post([this, &work = *rounds_] { Tick(work); });
  requests_->Post([this, &work = *requests_] { RefreshKeys(work); });
}

void Archiver::RefreshKeys(Executor& executor) {
  if (!cluster_.IsCancelled()) cluster_.RefreshKeys();
  executor.PostAfter(kKeyPoll, [this, &executor] { RefreshKeys(executor); });
}

bool Archiver::IsRoundDue() {
  if (!context_.check_is_current().ok()) return false;
  const Duration now = context_.clock.Monotonic();
  if (has_data_ && now < created_ + kMaxReportWait && !cluster_.tiers().MayDelete()) return false;
  // Damage is repaired at once, and may not be the only one.
  if (cluster_.TakeNewDamage()) is_round_requested_ = is_sweep_requested_ = true;
  if (is_round_requested_.exchange(false)) {
    incomplete_rounds_ = 0;
    return true;
  }
  Duration interval = period_;
  if (incomplete_rounds_ > 0)
    interval = ExponentialBackoff(kFirstRoundRetry, incomplete_rounds_, interval);
  return now >= std::max(round_began_ + interval, rests_until_);
}

void Archiver::Tick(Executor& executor) {
  if (!cluster_.IsCancelled() && IsRoundDue())
    RunRound(/*take_over=*/false).IgnoreError();  // the monitor has it
  executor.PostAfter(kArchivePoll, [this, &executor] { Tick(executor); });
}

absl::StatusOr<ArchiveRound::Result> Archiver::TryRound(bool take_over) {
  APPENDFS_RETURN_IF_ERROR(context_.check_is_current());
  APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<S3Bucket> bucket, cluster_.OpenBucket());
  monitor_.SetLocation(bucket->location());
  const ArchiveRound round{
      .context = cluster_.JobContext(*bucket),
      .keep = keep_,
      .take_over = take_over,
      .last_complete = last_complete_,
      .deadline = round_began_ + std::max(period_.load() * 9 / 10, kMinUploadTime),
      .on_progress = [this](uint64_t left,
                            uint64_t uploaded) { monitor_.OnUploadProgress(left, uploaded); },
      .on_listed =
          [this](const std::vector<Catalogue>& listed) {
            return monitor_.OnListed(listed, keep_);
          }};
  return round.Run();
}

absl::Status Archiver::RunRound(bool take_over) {
  const uint64_t number = ++begun_round_;
  round_began_ = context_.clock.Monotonic();
  const absl::StatusOr<ArchiveRound::Result> result = TryRound(take_over);
  const bool is_complete = result.ok() && result->is_complete;
  incomplete_rounds_ = is_complete ? 0 : incomplete_rounds_ + 1;
  if (result.ok()) {
    rests_until_ = context_.clock.Monotonic() + result->catalogue.encoding_time * kRoundRestFactor;
    last_complete_ = result->last_complete;
  }
  // To a deposed leader, the marks of its successor look like those of another cluster.
  if (cluster_.IsCancelled() || HasReason(result.status(), v1::INTERRUPTED)) {
    is_round_requested_ = true;  // the leader lease may have lapsed only for a moment
    return LeadershipEndedError();
  }
  monitor_.OnRound(result);
  if (!maintenance_)
    maintenance_ =
        std::make_unique<MaintenanceDriver>(cluster_, monitor_, context_.clock, sample_bytes_);
  if (is_sweep_requested_.exchange(false)) maintenance_->SweepSoon();
  maintenance_->OnRound(result.ok() ? &result->catalogue : nullptr);
  if (is_complete) complete_round_ = number;
  ended_round_ = number;
  return result.status();
}

absl::Status Archiver::FillStatus(v1::GetStatusResponse& status) const {
  APPENDFS_ASSIGN_OR_RETURN(const v1::GetArchiveResponse archive, Get());
  if (!archive.has_status()) return absl::OkStatus();
  *status.mutable_archive() = archive.status();
  const std::string& lifecycle = archive.status().lifecycle_problem();
  const v1::ArchiveUsage& usage = archive.status().usage();
  if (!lifecycle.empty())
    problems::Add(status,
                  usage.cold_bytes() + usage.recalling_bytes() > 0 ? problems::kColdDataAtRisk
                                                                   : problems::kArchiveLifecycle,
                  lifecycle);
  if (archive.status().problem().empty() || archive.status().problem() == lifecycle)
    return absl::OkStatus();
  problems::Add(
      status, archive.status().lost_chunks() > 0 ? problems::kArchiveLostData : problems::kArchive,
      archive.status().problem());
  return absl::OkStatus();
}

absl::StatusOr<v1::SyncArchiveResponse> Archiver::Sync(const v1::SyncArchiveRequest& request) {
  if (context_.file.empty()) return NoArchiveFileError();
  APPENDFS_RETURN_IF_ERROR(context_.check_is_current());
  v1::SyncArchiveResponse response;
  v1::SyncTicket& ticket = *response.mutable_ticket() = request.ticket();
  if (ticket.round() == 0 || ticket.incarnation() != context_.incarnation) {
    ticket.set_incarnation(context_.incarnation);
    ticket.set_round(begun_round_ + 1);
    is_round_requested_ = true;
  }
  response.set_attempted(ended_round_ >= ticket.round());
  const bool is_complete = complete_round_ >= ticket.round();
  APPENDFS_ASSIGN_OR_RETURN(const v1::GetArchiveResponse archive, Get());
  *response.mutable_status() = archive.status();
  const v1::ArchiveStatus& status = archive.status();
  response.set_done(is_complete && status.lost_chunks() == 0 && status.restorable_ns() != 0 &&
                    (status.rules() == 0 || status.data_ns() != 0));
  return response;
}

absl::StatusOr<v1::VerifyArchiveResponse> Archiver::Verify(
    const v1::VerifyArchiveRequest& request) {
  if (context_.file.empty()) return NoArchiveFileError();
  APPENDFS_RETURN_IF_ERROR(context_.check_is_current());
  return verifier_.Poll(request);
}

absl::StatusOr<v1::AcceptArchiveLossResponse> Archiver::TryAcceptLoss(bool confirmed) {
  APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<S3Bucket> bucket, cluster_.OpenBucket());
  auto accepted = appendfs::AcceptLoss(cluster_.JobContext(*bucket), confirmed);
  if (!accepted.ok()) return AsFinalError(accepted.status());
  if (!confirmed) return accepted;
  for (const std::string& key : accepted->catalogues()) monitor_.ForgetCatalogue(key);
  monitor_.CountUsage();
  is_round_requested_ = true;
  return accepted;
}

void Archiver::AcceptLoss(bool confirmed, Done<v1::AcceptArchiveLossResponse> done) {
  requests_->Post([this, confirmed, done = std::move(done)]() mutable {
    std::move(done)(TryAcceptLoss(confirmed));
  });
}

bool Archiver::IsFailing() const {
  const absl::StatusOr<v1::GetArchiveResponse> archive = Get();
  if (!archive.ok() || archive->status().behind()) return true;
  const std::string& state = archive->status().state();
  return state != "ok" && state != "starting";
}

std::optional<v1::OrphanedObjects> Archiver::CountOrphans(const v1::RestoreRecord& restore) {
  if (context_.file.empty() && !has_data_) return std::nullopt;
  const absl::StatusOr<std::unique_ptr<S3Bucket>> bucket = cluster_.OpenBucket();
  absl::StatusOr<v1::OrphanedObjects> orphans =
      bucket.ok() ? CountOrphanedObjects(cluster_.JobContext(**bucket), restore) : bucket.status();
  if (orphans.ok()) return *std::move(orphans);
  v1::OrphanedObjects unknown;
  unknown.set_error(std::string(orphans.status().message()));
  return unknown;
}

void Archiver::Check(Done<v1::CheckArchiveResponse> done) {
  is_sweep_requested_ = true;
  requests_->Post([this, done = std::move(done)]() mutable {
    if (GetArchiveRecord(*cluster_.Snapshot()).value_or(v1::ArchiveRecord()).read_only())
      return std::move(done)(MakeError(v1::READ_ONLY,
                                       "the check writes to the bucket, but the metadata was "
                                       "restored with --read-only: use 'appendfs archive verify'"));
    const auto bucket = cluster_.OpenBucket();
    if (!bucket.ok()) return std::move(done)(bucket.status());
    std::move(done)(CheckBucket(**bucket, context_.cluster, context_.clock,
                                [this] { return cluster_.IsCancelled(); }));
  });
}

void Archiver::TakeOver(Done<v1::GetArchiveResponse> done) {
  if (context_.file.empty()) return std::move(done)(NoArchiveFileError());
  rounds_->Post([this, done = std::move(done)]() mutable {
    const absl::Status status = RunRound(/*take_over=*/true);
    std::move(done)(status.ok() ? Get() : AsFinalError(status));
  });
}

absl::StatusOr<std::vector<std::string>> Archiver::CheckBucketFor(
    const v1::SetArchiveRuleOp& rule) {
  APPENDFS_ASSIGN_OR_RETURN(const auto policies, AllArchivePolicies(*cluster_.Snapshot()));
  if (policies.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<S3Bucket> bucket, cluster_.OpenBucket());
    const v1::CheckArchiveResponse check = CheckBucket(*bucket, context_.cluster, context_.clock,
                                                       [this] { return cluster_.IsCancelled(); });
    for (const v1::CheckArchiveResponse::Test& test : check.tests())
      if (!test.error().empty())
        return MakeError(v1::INPUT_OUTPUT, StrCat("the bucket has failed the test '", test.name(),
                                                  "': ", test.error()));
    return std::vector(check.warnings().begin(), check.warnings().end());
  }
  // Later rules do not wait for the bucket, unless it has a problem that may just have been fixed.
  LifecycleReport report = monitor_.lifecycle().report();
  if (rule.rule().cold_after_seconds() == 0 || report.problem.empty()) return report.warnings;
  APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<S3Bucket> bucket, cluster_.OpenBucket());
  report = monitor_.lifecycle().Inspect(*bucket).value_or(report);
  if (report.problem.empty()) return report.warnings;
  return MakeError(v1::INPUT_OUTPUT, StrCat("no data can become cold, because ", report.problem));
}

absl::StatusOr<v1::SetArchiveRuleResponse> Archiver::TrySetRule(const v1::SetArchiveRuleOp& rule) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<std::string> warnings, CheckBucketFor(rule));
  v1::MetaOp op;
  *op.mutable_set_archive_rule() = rule;
  APPENDFS_RETURN_IF_ERROR(cluster_.Commit(std::move(op)).status());
  has_data_ = true;
  is_round_requested_ = true;
  v1::SetArchiveRuleResponse response;
  if (rule.rule().cold_after_seconds() != 0)
    response.mutable_warnings()->Assign(warnings.begin(), warnings.end());
  return response;
}

void Archiver::SetRule(v1::SetArchiveRuleOp op, Done<v1::SetArchiveRuleResponse> done) {
  requests_->Post([this, op = std::move(op), done = std::move(done)]() mutable {
    std::move(done)(TrySetRule(op));
  });
}

absl::Status Archiver::TryForget() {
  if (!context_.file.empty())
    return MakeError(v1::INVALID,
                     "the leader still has an archive: restart all masters without --archive");
  if (has_data_) {
    APPENDFS_ASSIGN_OR_RETURN(const auto policies, AllArchivePolicies(*cluster_.Snapshot()));
    APPENDFS_ASSIGN_OR_RETURN(const v1::ArchiveUsage usage,
                              CountArchiveUsage(cluster_, context_.clock.WallNanos()));
    if (!policies.empty() || usage.objects() > 0)
      return MakeError(v1::INVALID,
                       StrCat("the cluster has ", Counted(policies.size(), "archive rule"),
                              ", and files refer to ", BytesToString(usage.object_bytes()),
                              " in the bucket: start the masters with --archive, lift all rules, "
                              "restore or purge the archived files in the trash, "
                              "and wait until 'appendfs archive status' shows only local data"));
  }
  return cluster_.OwnerLog().commit({});
}

void Archiver::Forget(Done<v1::GetArchiveResponse> done) {
  requests_->Post([this, done = std::move(done)]() mutable {
    const absl::Status status = TryForget();
    std::move(done)(status.ok() ? Get() : status);
  });
}

}  // namespace appendfs
