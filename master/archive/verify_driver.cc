#include "master/archive/verify_driver.h"

#include <algorithm>
#include <utility>

#include "common/s3/s3_bucket.h"
#include "common/str_cat.h"
#include "common/util/plural.h"

namespace appendfs {
namespace {

// Reading costs money, so a check ends soon after its command does.
constexpr Duration kCheckAbandonedAfter = std::chrono::seconds(30);
constexpr size_t kMaxChecks = 8;
constexpr size_t kDamagedFilesPerPage = 500;  // with the longest paths, below gRPC's 4 MiB
// The sweep that follows a discovery finds the others.
constexpr size_t kMaxSuspects = 8;
constexpr Duration kSuspectPause = std::chrono::seconds(5);

}  // namespace

VerifyDriver::VerifyDriver(const ArchiveContext& context, LeaderCluster& cluster,
                           ArchiveMonitor& monitor)
    : context_(context),
      cluster_(cluster),
      monitor_(monitor),
      checking_(MakeThreadExecutor("archive-verify")),
      suspecting_(MakeThreadExecutor("archive-reads")) {}

absl::StatusOr<v1::VerifyArchiveResponse> VerifyDriver::Poll(
    const v1::VerifyArchiveRequest& request) {
  const double percent = request.read_percent();
  if (!(percent >= 0 && percent <= 100))  // also NaN
    return MakeError(v1::INVALID, "the share to read must be a percentage from 0 to 100");
  const Duration now = context_.clock.Monotonic();
  absl::MutexLock lock(&mutex_);
  uint64_t number =
      request.ticket().incarnation() == context_.incarnation ? request.ticket().round() : 0;
  std::erase_if(checks_, [&](const auto& check) {
    return check.first != number && now - check.second.polled > kCheckAbandonedAfter;
  });
  if (!checks_.contains(number)) {
    const auto is_running = [](const auto& check) { return !check.second.state.done(); };
    if (static_cast<size_t>(std::ranges::count_if(checks_, is_running)) >= kMaxChecks)
      return MakeError(v1::INVALID,
                       StrCat(kMaxChecks, " checks are already waiting: try again later"));
    number = ++last_check_;
    v1::SyncTicket& ticket = *checks_[number].state.mutable_ticket();
    ticket.set_incarnation(context_.incarnation);
    ticket.set_round(number);
    checking_->Post([this, number, percent] { RunCheck(number, percent); });
  }
  Check& check = checks_[number];
  check.polled = now;
  v1::VerifyArchiveResponse response = check.state;
  for (uint64_t i = request.first_file();
       i < check.files.size() && i - request.first_file() < kDamagedFilesPerPage; ++i)
    *response.add_files() = check.files[i];
  return response;
}

bool VerifyDriver::Publish(uint64_t number, const VerifyJob::Progress& progress) {
  absl::MutexLock lock(&mutex_);
  const auto check = checks_.find(number);
  if (check == checks_.end()) return false;
  if (context_.clock.Monotonic() - check->second.polled > kCheckAbandonedAfter) {
    checks_.erase(check);
    return false;
  }
  v1::VerifyArchiveResponse& state = check->second.state;
  state.set_objects(progress.objects);
  state.set_object_bytes(progress.object_bytes);
  state.set_catalogues(progress.catalogues);
  state.set_bytes_to_read(progress.bytes_to_read);
  state.set_read_bytes(progress.read_bytes);
  state.set_unread_chunks(progress.unread_chunks);
  state.mutable_damaged_catalogues()->Assign(progress.damaged_catalogues.begin(),
                                             progress.damaged_catalogues.end());
  return true;
}

absl::Status VerifyDriver::TryCheck(VerifyJob& job, double read_percent) {
  APPENDFS_RETURN_IF_ERROR(job.Compare(*cluster_.Snapshot()).status());
  monitor_.OnCompared();
  APPENDFS_RETURN_IF_ERROR(job.ReadCatalogues(
      VerifyJob::Catalogues::kAll, [](const v1::BackupFrame&) { return absl::OkStatus(); }));
  APPENDFS_RETURN_IF_ERROR(job.ReadSample(*cluster_.Snapshot(), read_percent / 100, UINT64_MAX));
  const VerifyJob::Progress& progress = job.progress();
  if (progress.unread_chunks == 0) return EndDoubtIfResolved(cluster_);
  return MakeError(v1::INPUT_OUTPUT,
                   StrCat(Counted(progress.unread_chunks, "chunk was", "chunks were"),
                          " not read: ", FromAbsl(progress.read_error.message())));
}

void VerifyDriver::RunCheck(uint64_t number, double read_percent) {
  if (!Publish(number, {})) return;
  const absl::StatusOr<std::unique_ptr<S3Bucket>> bucket = cluster_.OpenBucket();
  absl::Status status = bucket.status();
  absl::StatusOr<std::vector<v1::DamagedFile>> files = std::vector<v1::DamagedFile>();
  if (bucket.ok()) {
    VerifyJob job(cluster_.JobContext(**bucket),
                  [&](const VerifyJob::Progress& progress) { return Publish(number, progress); });
    status = TryCheck(job, read_percent);
    if (status.ok()) status = monitor_.lifecycle().Inspect(**bucket).status();
    Publish(number, job.progress());
    files = job.report().Files(*cluster_.Snapshot());
    status.Update(files.status());
  }
  monitor_.CountUsage();
  absl::MutexLock lock(&mutex_);
  // The next request starts it again, here or on the next leader.
  if (HasReason(status, v1::NOT_LEADER) || HasReason(status, v1::INTERRUPTED))
    checks_.erase(number);
  const auto check = checks_.find(number);
  if (check == checks_.end()) return;
  if (files.ok()) check->second.files = *std::move(files);
  check->second.state.set_file_count(check->second.files.size());
  check->second.state.set_problem(std::string(status.message()));
  check->second.state.set_done(true);
}

void VerifyDriver::OnFailedRead(ChunkHandle handle) {
  absl::MutexLock lock(&mutex_);
  if (suspects_.empty())
    suspecting_->Post([this, &executor = *suspecting_] { ReadSuspects(executor); });
  if (suspects_.size() < kMaxSuspects) suspects_.insert(handle);
}

absl::Status VerifyDriver::TryReadSuspects(const std::vector<ChunkHandle>& handles) {
  APPENDFS_ASSIGN_OR_RETURN(const std::unique_ptr<S3Bucket> bucket, cluster_.OpenBucket());
  VerifyJob job(cluster_.JobContext(*bucket));
  APPENDFS_RETURN_IF_ERROR(job.ReadChunks(handles));
  return job.progress().read_error;
}

void VerifyDriver::ReadSuspects(Executor& executor) {
  std::vector<ChunkHandle> handles;
  {
    absl::MutexLock lock(&mutex_);
    handles.assign(suspects_.begin(), suspects_.end());
  }
  const absl::Status status = TryReadSuspects(handles);
  if (!cluster_.IsCancelled()) monitor_.OnSuspectsRead(status);
  // A client repeats its read, and so the report, until it times out.
  executor.PostAfter(kSuspectPause, [this, &executor, handles, is_done = status.ok()] {
    {
      absl::MutexLock lock(&mutex_);
      if (is_done)
        for (const ChunkHandle handle : handles) suspects_.erase(handle);
      if (suspects_.empty()) return;
    }
    ReadSuspects(executor);
  });
}

}  // namespace appendfs
