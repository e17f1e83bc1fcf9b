#include "master/archive/upload_job.h"

#include <algorithm>

#include "absl/cleanup/cleanup.h"
#include "common/planted.h"
#include "common/util/backoff.h"
#include "master/archive/archive_keys.h"
#include "master/archive/archive_scan.h"
#include "master/state/chunk_objects.h"
#include "master/state/directory_policy.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

// A chunk may be sealed, merged or recovered during its upload. The pauses add up to 3 s, which
// outlasts the failover of a primary.
constexpr int kMaxUploadAttempts = 6;
constexpr Duration kFirstUploadPause = std::chrono::milliseconds(100);
constexpr Duration kMinRetryTime = std::chrono::seconds(5);  // for a retry after the deadline
constexpr size_t kMaxPlannedBacklog = 100'000;
constexpr size_t kUploadsPerCommit = 64;

struct OverlaidSnapshot {
  explicit OverlaidSnapshot(std::unique_ptr<KeyValueReader> tables)
      : snapshot(std::move(tables)), overlay(snapshot.get()) {}

  const std::unique_ptr<KeyValueReader> snapshot;
  Overlay overlay;
};

}  // namespace

std::optional<uint64_t> NextUploadOffset(const v1::ChunkRecord& record) {
  const v1::Chunk& chunk = record.chunk();
  // The other objects of a damaged chunk have not been read back.
  if (FirstDamagedObject(record)) return chunk.base_offset();
  if (chunk.tier() == v1::TIER_COLD || record.locked_until_ns() != 0) return std::nullopt;
  const bool is_complete = IsFullyArchived(record);
  const int objects = record.objects_size() + !is_complete;
  if (chunk.state() == v1::SEALED && objects > kMaxSealedObjects) return chunk.base_offset();
  if (is_complete) return std::nullopt;
  const uint64_t end = chunk.base_offset() + ArchivedLength(record);
  if (objects <= kMaxGrowingObjects) return end;
  // Size-tiered, as in an LSM tree: an object is rewritten once three times as many bytes follow
  // it.
  for (const v1::ArchiveObject& object : record.objects())
    if (4 * object.length() <= end - object.offset()) return object.offset();
  return record.objects(kMaxGrowingObjects / 2).offset();
}

void UploadJob::Plan(const v1::ChunkRecord& record, const FileArchivePolicy& policy) {
  const v1::Chunk& chunk = record.chunk();
  const bool is_damaged = FirstDamagedObject(record) != nullptr;
  std::optional<uint64_t> offset =
      policy.is_archived || is_damaged ? NextUploadOffset(record) : std::nullopt;
  if (!offset) return;
  // A loss is reported as such, and does not keep the other files from being complete.
  if (IsLostInArchive(record) && context_.cluster.tiers().ReplicasOf(ChunkHandle(chunk.handle())) <
                                     ChunkTiers::Replicas::kSome)
    return;
  if (refused_chunks_.contains(chunk.handle())) offset = chunk.base_offset();
  if (std::exchange(planned_inode_, chunk.inode()) != chunk.inode()) file_backlog_ = 0;
  const uint64_t new_bytes = UnarchivedLength(record, policy);
  file_backlog_ += new_bytes;
  plan_.push_back({chunk, *offset, new_bytes, file_backlog_, !IsFullyArchived(record) || is_damaged,
                   policy.is_removed});
  plan_.back().chunk.clear_replicas();
  if (holds_files_ && plan_.back().is_needed && !policy.is_removed)
    context_.cluster.HoldFile(InodeId(chunk.inode()));
}

void UploadJob::SortPlan() {
  // Files that are nearly current come before a backlog, and each file's chunks are in order.
  std::ranges::stable_sort(plan_, {}, [](const Upload& upload) {
    return std::pair(!upload.is_needed, upload.file_backlog);
  });
  size_t backlog = 0;
  std::erase_if(plan_, [&](const Upload& upload) {
    if (!HasKnownLength(upload.chunk) || ++backlog <= kMaxPlannedBacklog) return false;
    has_postponed_ |= upload.is_needed;
    return true;
  });
}

absl::StatusOr<std::unique_ptr<KeyValueReader>> UploadJob::SnapshotAfterCounting() {
  std::unique_ptr<KeyValueReader> tables;
  // The files under a new rule are not known until the background count has reached them.
  for (int attempt = 0; attempt == 0 || (has_postponed_ && attempt < kMaxUploadAttempts);
       ++attempt) {
    if (attempt > 0) context_.cluster.Pause(ExponentialBackoff(kFirstUploadPause, attempt - 1));
    tables = context_.cluster.Snapshot();
    APPENDFS_ASSIGN_OR_RETURN(has_postponed_, IsCountingAny(*tables));
  }
  return tables;
}

absl::Status UploadJob::PlanAllFiles(const KeyValueReader& tables) {
  size_t sort_at = 2 * kMaxPlannedBacklog;
  return ScanChunksWithPolicy(context_, tables, ScanFor::kUploads,
                              [&](const v1::ChunkRecord& record, const FileArchivePolicy& policy) {
                                Plan(record, policy);
                                if (policy.is_archived)
                                  left_bytes_ += UnarchivedLength(record, policy);
                                if (plan_.size() >= sort_at) {
                                  SortPlan();
                                  sort_at = plan_.size() + kMaxPlannedBacklog;
                                }
                                return absl::OkStatus();
                              });
}

absl::Status UploadJob::PlanFailedFiles() {
  plan_.clear();
  problem_ = absl::OkStatus();
  const std::unique_ptr<KeyValueReader> tables = context_.cluster.Snapshot();
  for (const uint64_t inode : std::exchange(failed_files_, {})) {
    APPENDFS_ASSIGN_OR_RETURN(FileArchivePolicy policy,
                              ChargedArchivePolicy(*tables, InodeId(inode)));
    policy.is_archived = true;  // it was when the round began
    APPENDFS_RETURN_IF_ERROR(
        ScanChunksOf(*tables, InodeId(inode), 0, [&](const v1::ChunkRecord& record) {
          // Later chunks have only appends of later rounds. Chasing them would never end for a fast
          // log.
          if (record.chunk().base_offset() <= last_offsets_[inode]) Plan(record, policy);
          return true;
        }));
  }
  return absl::OkStatus();
}

void UploadJob::OnFailure(const Upload& upload, const absl::Status& why) {
  if (!upload.is_needed) return;
  failed_files_.insert(upload.chunk.inode());
  problem_.Update(WithChunk(upload.chunk, why));
}

absl::Status UploadJob::LogFinished() {
  const auto finished = std::exchange(finished_, {});
  ArchiveCluster::Changes changes(finished.size());
  for (size_t i = 0; i < finished.size(); ++i) {
    changes[i].set_handle(finished[i].first->chunk.handle());
    *changes[i].mutable_add() = finished[i].second;
  }
  APPENDFS_ASSIGN_OR_RETURN(const auto changed, context_.cluster.CommitChanges(changes));
  for (const auto& [upload, object] : finished) {
    if (changed.contains(upload->chunk.handle())) continue;
    refused_chunks_.insert(upload->chunk.handle());
    OnFailure(
        *upload,
        MakeError(
            v1::CHECKSUM_MISMATCH,
            "the uploaded bytes do not match the metadata: run 'appendfs admin fsck --read'"));
  }
  return absl::OkStatus();
}

absl::Status UploadJob::RunPlan(uint64_t round, int attempt) {
  SortPlan();
  std::vector<ArchiveTransfer> transfers;
  std::vector<const Upload*> uploads;  // of each transfer
  size_t needed = 0;
  const Duration retry_by = std::max(deadline_, context_.clock.Monotonic() + kMinRetryTime);
  for (const Upload& upload : plan_) {
    uint64_t& last_offset = last_offsets_[upload.chunk.inode()];
    last_offset = std::max(last_offset, upload.chunk.base_offset());
    absl::StatusOr<ChunkTiers::Target> target =
        context_.cluster.tiers().ChooseUploader(upload.chunk, attempt);
    if (!target.ok()) {
      OnFailure(upload, target.status());
      continue;
    }
    ArchiveTransfer& transfer = transfers.emplace_back();
    transfer.target = *std::move(target);
    if (attempt > 0)
      transfer.start_by = retry_by;
    else if (HasKnownLength(upload.chunk))
      transfer.start_by = deadline_;
    v1::TransferRequest::Upload& request = *transfer.request.mutable_upload();
    *request.mutable_chunk() = upload.chunk;
    request.mutable_object()->set_offset(upload.offset);
    request.mutable_object()->set_round(round);
    request.mutable_object()->set_id(NewObjectId());
    uploads.push_back(&upload);
    needed += upload.is_needed;
  }

  absl::Status logged;
  context_.cluster.RunTransfers(transfers,
                                [&](size_t i, absl::StatusOr<v1::TransferResponse> response) {
                                  const Upload& upload = *uploads[i];
                                  needed -= upload.is_needed;
                                  if (PLANTED(kLogFailedUpload) && !response.ok())
                                    response.emplace().mutable_object()->set_length(1);
                                  if (!response.ok()) return OnFailure(upload, response.status());
                                  if (!response->has_object()) return;
                                  v1::ArchiveObject object = transfers[i].request.upload().object();
                                  object.set_length(response->object().length());
                                  object.set_crc32c(response->object().crc32c());
                                  object.set_stored_bytes(response->object().stored_bytes());
                                  left_bytes_ -= std::min(left_bytes_, upload.new_bytes);
                                  on_progress_(left_bytes_, object.length());
                                  finished_.emplace_back(&upload, std::move(object));
                                  if (finished_.size() >= kUploadsPerCommit)
                                    logged.Update(LogFinished());
                                });
  has_postponed_ |= needed > 0;
  logged.Update(LogFinished());
  return logged;
}

absl::Status UploadJob::UploadPlanned() {
  APPENDFS_ASSIGN_OR_RETURN(const v1::ArchiveRecord record,
                            GetArchiveRecord(*context_.cluster.Snapshot()));
  for (int attempt = 0;; ++attempt) {
    APPENDFS_RETURN_IF_ERROR(RunPlan(record.round(), attempt));
    if (context_.cluster.IsCancelled()) return LeadershipEndedError();
    if (has_postponed_ && attempt > 0 && context_.clock.Monotonic() > deadline_) break;
    if (failed_files_.empty() || attempt + 1 == kMaxUploadAttempts) break;
    context_.cluster.Pause(ExponentialBackoff(kFirstUploadPause, attempt));
    APPENDFS_RETURN_IF_ERROR(PlanFailedFiles());
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> UploadJob::AddNewObjects(const v1::Chunk& chunk, const KeyValueReader& current,
                                              Overlay& tables) {
  APPENDFS_ASSIGN_OR_RETURN(auto record, FindChunk(tables, ChunkHandle(chunk.handle())));
  // This is the same chunk, the one into which it was merged, or the one that has taken its place.
  v1::ChunkRecord now;
  APPENDFS_RETURN_IF_ERROR(
      ScanChunksOf(current, InodeId(chunk.inode()), chunk.index(), [&now](v1::ChunkRecord& first) {
        now = std::move(first);
        return false;
      }));
  const bool is_same = now.chunk().handle() == chunk.handle();
  if (!is_same && chunk.state() != v1::SEALED) {
    // A last chunk that turns out to be empty is dropped.
    APPENDFS_ASSIGN_OR_RETURN(const auto file,
                              current.Get(Table::kInodes, layout::IdKey(InodeId(chunk.inode()))));
    return file && !HasKnownLength(chunk) && now.chunk().state() != v1::SEALED;
  }
  const uint64_t before = ArchivedLength(*record);
  record->clear_objects();
  for (const v1::ArchiveObject& object : now.objects())
    if (is_same || object.offset() - chunk.base_offset() < chunk.length())
      *record->add_objects() = object;
  record->set_locked_until_ns(now.locked_until_ns());
  if (chunk.state() == v1::PARKED && ArchivedLength(*record) > chunk.length()) {  // it has grown
    record->mutable_chunk()->set_state(v1::RECOVERING);
    record->mutable_chunk()->clear_length();
    record->mutable_chunk()->clear_crc32c();
  }
  if (ArchivedLength(*record) < before || HasWrongObjects(*record) ||
      (!record->objects().empty() && record->objects(0).offset() != chunk.base_offset()))
    return false;
  if (chunk.state() == v1::SEALED && IsFullyArchived(*record) && !FirstDamagedObject(*record))
    record->mutable_chunk()->set_tier(v1::TIER_ARCHIVED);
  PutChunk(tables, *record);
  return ArchivedLength(*record) >= chunk.length();
}

absl::StatusOr<bool> UploadJob::HasWork(const KeyValueReader& tables) {
  APPENDFS_RETURN_IF_ERROR(PlanAllFiles(tables));
  APPENDFS_ASSIGN_OR_RETURN(const bool is_counting, IsCountingAny(tables));
  return is_counting || !plan_.empty();
}

absl::StatusOr<UploadJob::Result> UploadJob::Run() {
  APPENDFS_ASSIGN_OR_RETURN(std::unique_ptr<KeyValueReader> snapshot, SnapshotAfterCounting());
  const auto moment = std::make_shared<OverlaidSnapshot>(std::move(snapshot));
  Result result{.tables = {moment, &moment->overlay}};
  holds_files_ = true;
  const absl::Cleanup release = [this] { context_.cluster.ReleaseFiles(); };
  APPENDFS_RETURN_IF_ERROR(PlanAllFiles(*moment->snapshot));
  on_progress_(left_bytes_, 0);
  SortPlan();
  const std::vector<Upload> planned = plan_;
  APPENDFS_RETURN_IF_ERROR(UploadPlanned());

  result.is_complete = !has_postponed_ && failed_files_.empty();
  result.problem = problem_;
  const std::unique_ptr<KeyValueReader> current = context_.cluster.Snapshot();
  for (const Upload& upload : planned) {
    APPENDFS_ASSIGN_OR_RETURN(const bool has_all,
                              AddNewObjects(upload.chunk, *current, *result.tables));
    result.is_complete &= has_all || !upload.is_needed || upload.is_removed;
  }
  return result;
}

}  // namespace appendfs
