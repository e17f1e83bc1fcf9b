#include "master/archive/archiver.h"

#include <algorithm>
#include <future>
#include <utility>

#include "common/s3/s3_bucket.h"
#include "common/str_cat.h"
#include "master/archive/bucket_check.h"

namespace appendfs {
namespace {

constexpr Duration kArchivePoll = std::chrono::milliseconds(250);
constexpr Duration kFirstRoundRetry = std::chrono::seconds(2);
constexpr int kPeriodsUntilBehind = 3;
// The pause after a round is at least this many times its length.
constexpr int kRoundRestFactor = 9;

absl::Status NoArchiveFile() {
  return MakeError(v1::INVALID,
                   "the leader has no archive: start every master with --archive FILE");
}

// Passes the outcome of a proposal to a waiting thread, also if the log drops the callback.
class CommitOutcome {
 public:
  ~CommitOutcome() { promise.set_value(status); }

  std::promise<absl::Status> promise;
  absl::Status status = MakeError(v1::NOT_LEADER, "the master is no longer the leader");
};

}  // namespace

Archiver::Archiver(Context context)
    : context_(std::move(context)),
      succeeded_at_(context_.clock.Monotonic()),
      executor_(MakeThreadExecutor("archive")) {
  state_.mutable_status()->set_state("starting");
}

void Archiver::Start() {
  if (!context_.file.empty()) executor_->Post([this, &work = *executor_] { Tick(work); });
}

void Archiver::Tick(Executor& executor) {
  const Duration period = period_;
  const Duration due =
      failed_rounds_ == 0
          ? std::max(round_began_ + period,
                     round_ended_ + (round_ended_ - round_began_) * kRoundRestFactor)
          : round_ended_ + std::min(period, kFirstRoundRetry * (1 << std::min(failed_rounds_, 16)));
  const bool is_due = round_began_ == Duration() || context_.clock.Monotonic() >= due;
  if (is_due && !IsCancelled()) RunRound(/*take_over=*/false).IgnoreError();  // it is in `state_`
  executor.PostAfter(kArchivePoll, [this, &executor] { Tick(executor); });
}

absl::Status Archiver::Commit(const v1::ArchiveRecord& record) {
  v1::MetaOp op;
  op.set_now_ns(context_.clock.WallNanos());
  *op.mutable_set_archive()->mutable_record() = record;
  auto outcome = std::make_unique<CommitOutcome>();
  std::future<absl::Status> committed = outcome->promise.get_future();
  context_.log.Propose(std::move(op), [outcome = std::move(outcome)](
                                          const absl::StatusOr<v1::MetaResult>& result) mutable {
    outcome->status =
        result.ok() && result->has_error() ? FromProto(result->error()) : result.status();
    outcome.reset();
  });
  while (committed.wait_for(kArchivePoll) != std::future_status::ready)
    if (stopping_) return MakeError(v1::NOT_LEADER, "the master is no longer the leader");
  return committed.get();
}

absl::StatusOr<CatalogueRound::Result> Archiver::TryRound(bool take_over) {
  const auto is_cancelled = [this] { return IsCancelled(); };
  APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<S3Bucket> bucket,
                            S3Bucket::Open(context_.file, context_.clock, is_cancelled));
  {
    absl::MutexLock lock(&mutex_);
    state_.mutable_status()->set_location(bucket->location());
  }
  return CatalogueRound{
      .bucket = *bucket,
      .cluster = context_.cluster,
      .log = {.snapshot = [this] { return context_.log.Snapshot(); },
              .commit = [this](const v1::ArchiveRecord& record) { return Commit(record); }},
      .clock = context_.clock,
      .keep = keep_,
      .take_over = take_over,
      .is_cancelled = is_cancelled}
      .Run();
}

absl::Status Archiver::RunRound(bool take_over) {
  round_began_ = context_.clock.Monotonic();
  const absl::StatusOr<CatalogueRound::Result> result = TryRound(take_over);
  round_ended_ = context_.clock.Monotonic();
  failed_rounds_ = result.ok() ? 0 : failed_rounds_ + 1;
  // To a deposed leader, the marks of its successor look like those of another cluster.
  if (IsCancelled() || HasReason(result.status(), v1::INTERRUPTED))
    return MakeError(v1::NOT_LEADER, "the master is no longer the leader");
  const std::string state = result.ok()                                     ? "ok"
                            : HasReason(result.status(), v1::WRONG_CLUSTER) ? "contested"
                            : HasReason(result.status(), v1::READ_ONLY)     ? "read-only"
                                                                            : "failing";
  absl::MutexLock lock(&mutex_);
  v1::ArchiveStatus& status = *state_.mutable_status();
  status.set_problem(result.ok() ? ""
                                 : StrCat("the metadata is not being archived: ",
                                          FromAbsl(result.status().message())));
  if (state != status.state() && (state == "failing" || state == "contested"))
    context_.events.Emit({state == "failing" ? "archive-failing" : "archive-contested",
                          ClusterEvent::Level::kWarning, status.problem()});
  if (state != status.state() && result.ok() && status.state() != "starting")
    context_.events.Emit({"archive-resumed", ClusterEvent::Level::kInfo,
                          StrCat("the metadata is archived in ", status.location(), " again")});
  status.set_state(state);
  if (!result.ok()) {
    status.set_failures(status.failures() + 1);
    return result.status();
  }
  succeeded_at_ = round_ended_;
  status.set_restorable_ns(result->restorable_ns);
  status.set_catalogues(result->catalogues.size());
  status.set_catalogue_bytes(0);
  state_.clear_catalogues();
  for (const Catalogue& catalogue : result->catalogues) {
    v1::CatalogueInfo& info = *state_.add_catalogues();
    info.set_key(catalogue.key);
    info.set_made_ns(catalogue.made_ns);
    info.set_bytes(catalogue.bytes);
    status.set_catalogue_bytes(status.catalogue_bytes() + catalogue.bytes);
  }
  return absl::OkStatus();
}

absl::StatusOr<v1::GetArchiveResponse> Archiver::Get() const {
  v1::GetArchiveResponse response;
  if (context_.file.empty()) {
    // A failover to a master without the option must not end the backups unnoticed.
    APPENDFS_ASSIGN_OR_RETURN(const auto record, GetArchiveRecord(*context_.log.Snapshot()));
    if (record.marks().empty()) return response;
    response.mutable_status()->set_state("failing");
    response.mutable_status()->set_problem(
        "the metadata is not being archived: the leader runs without --archive; give every master "
        "that option, or run 'appendfs archive forget'");
  }
  absl::MutexLock lock(&mutex_);
  if (!context_.file.empty()) response = state_;
  const Duration period = period_;
  v1::ArchiveStatus& status = *response.mutable_status();
  status.set_period_ms(static_cast<uint64_t>(period / std::chrono::milliseconds(1)));
  status.set_behind(status.state() != "read-only" &&
                    context_.clock.Monotonic() - succeeded_at_ > period * kPeriodsUntilBehind);
  return response;
}

absl::Status Archiver::FillStatus(v1::GetStatusResponse& status) const {
  APPENDFS_ASSIGN_OR_RETURN(const v1::GetArchiveResponse archive, Get());
  if (!archive.has_status()) return absl::OkStatus();
  *status.mutable_archive() = archive.status();
  if (archive.status().problem().empty()) return absl::OkStatus();
  status.add_reasons(archive.status().problem());
  if (status.health() == "ok") status.set_health("degraded");
  return absl::OkStatus();
}

void Archiver::Check(Done<v1::CheckArchiveResponse> done) {
  executor_->Post([this, done = std::move(done)]() mutable {
    if (context_.file.empty()) return std::move(done)(NoArchiveFile());
    const auto bucket =
        S3Bucket::Open(context_.file, context_.clock, [this] { return IsCancelled(); });
    if (!bucket.ok()) return std::move(done)(bucket.status());
    std::move(done)(CheckBucket(**bucket, context_.cluster));
  });
}

void Archiver::TakeOver(Done<v1::GetArchiveResponse> done) {
  executor_->Post([this, done = std::move(done)]() mutable {
    const absl::Status status =
        context_.file.empty() ? NoArchiveFile() : RunRound(/*take_over=*/true);
    // The caller would take UNREACHABLE for an error of its connection to this master.
    if (HasReason(status, v1::UNREACHABLE))
      return std::move(done)(MakeError(v1::INPUT_OUTPUT, FromAbsl(status.message())));
    if (!status.ok()) return std::move(done)(status);
    std::move(done)(Get());
  });
}

void Archiver::Forget(Done<v1::GetArchiveResponse> done) {
  executor_->Post([this, done = std::move(done)]() mutable {
    if (!context_.file.empty())
      return std::move(done)(MakeError(
          v1::INVALID, "the leader still has an archive: restart all masters without --archive"));
    if (const absl::Status status = Commit({}); !status.ok()) return std::move(done)(status);
    std::move(done)(Get());
  });
}

}  // namespace appendfs
