#include "master/jobs/trash.h"

#include <glog/logging.h>

#include <algorithm>
#include <ranges>
#include <utility>
#include <vector>

#include "common/str_cat.h"
#include "common/util/path_prefix.h"
#include "master/chunks/tail_lengths.h"
#include "master/jobs/job_runner.h"
#include "master/state/last_restore.h"
#include "master/state/ops/trash_table.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"

namespace appendfs {
namespace {

constexpr Duration kTrashTick = std::chrono::seconds(1);
// Time for chunkservers to delete the purged chunks and report their new free space.
constexpr Duration kSettle = std::chrono::seconds(15);
constexpr uint64_t kSaveTimeIntervalNs = 3600ull * 1'000'000'000;
constexpr int kFilesPerStep = 100;
constexpr int kMaxScannedPerStep = 20'000;
// How often the scan restarts, because the retention of skipped files may have expired.
constexpr Duration kRescanInterval = std::chrono::hours(1);
constexpr Duration kLowSpaceRescanInterval = std::chrono::minutes(1);
constexpr int kFilesPerPage = 1000;
constexpr int kMaxScannedPerPage = 20'000;

// Returns true if the trash is enabled or still contains files.
absl::StatusOr<bool> IsInUse(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t keep, TrashKeepSeconds(tables));
  bool is_in_use = keep != 0;
  APPENDFS_RETURN_IF_ERROR(ScanTrash(tables, "", [&is_in_use](TrashEntry&) {
    is_in_use = true;
    return false;
  }));
  return is_in_use;
}

// Returns the saved time of the trash clock, or 0 if there is none or it is stale because the trash
// is not in use.
uint64_t SavedTime(const KeyValueReader& tables) {
  if (!IsInUse(tables).value_or(false)) return 0;
  return GetNumber(tables, layout::kTrashTimeKey).value_or(0);
}

// Visits the open removed files, if `includes_open`, and then the trash. In this order, a file that
// enters the trash between two pages is not missed.
absl::Status ScanRemovedFiles(const KeyValueReader& tables, std::string_view after,
                              bool includes_open, const std::function<bool(TrashEntry&)>& visit) {
  if (!includes_open || layout::DecodeTrashKey(after)) return ScanTrash(tables, after, visit);
  bool continues = true;
  APPENDFS_RETURN_IF_ERROR(ScanOpenRemovedFiles(tables, after, [&](TrashEntry& entry) {
    continues = visit(entry);
    return continues;
  }));
  return continues ? ScanTrash(tables, "", visit) : absl::OkStatus();
}

v1::TrashedFile ToTrashedFile(const TrashEntry& entry) {
  v1::TrashedFile file;
  file.set_inode(entry.inode.value());
  file.set_path(entry.record.path());
  file.set_deleted_ns(entry.record.deleted_ns());
  file.set_deleted_by(entry.record.deleted_by());
  file.set_until_ns(entry.until_ns);
  return file;
}

v1::TrashedModes ModesOf(const KeyValueReader& tables, const TrashEntry& entry) {
  v1::TrashedModes modes;
  // If the inode cannot be read, the listing fails when it gets the file's length.
  if (const auto file = GetInodeOrTrashed(tables, entry.inode); file.ok())
    modes.set_uid(file->attributes().uid());
  for (const v1::TrashRecord::Directory& recorded : entry.record.directories()) {
    v1::TrashedModes::Directory& directory = *modes.add_directories();
    directory.set_mode(recorded.mode());
    directory.set_uid(recorded.uid());
    directory.set_gid(recorded.gid());
  }
  return modes;
}

// Adds those of the `selected` files that are neither purged nor restored.
absl::Status AddFilesLeft(const KeyValueReader& tables,
                          const std::vector<v1::TrashedFile>& selected,
                          v1::PurgeTrashResponse& response) {
  for (const v1::TrashedFile& file : selected) {
    const absl::StatusOr<v1::InodeRecord> record = GetInodeOrTrashed(tables, InodeId(file.inode()));
    if (HasReason(record.status(), v1::NO_ENTRY)) continue;
    APPENDFS_RETURN_IF_ERROR(record.status());
    if (record->attributes().nlink() == 0) *response.add_left() = file;
  }
  return absl::OkStatus();
}

// Returns what purging a file frees on the chunkservers. Cold chunks are only in the archive.
absl::StatusOr<ClusterSpace::Shortage> SpaceHeldBy(const KeyValueReader& tables, InodeId inode) {
  ClusterSpace::Shortage held;
  APPENDFS_RETURN_IF_ERROR(ScanChunksOf(tables, inode, 0, [&](const v1::ChunkRecord& record) {
    const v1::Chunk& chunk = record.chunk();
    if (chunk.tier() == v1::TIER_COLD) return true;
    held.bytes += chunk.length();
    ++held.chunks;
    return true;
  }));
  return held;
}

}  // namespace

Trash::Trash(MetaLog& log, ChunkManager& chunks, const Clock& clock, PolicyFeed& policies,
             ClusterEvents& events)
    : log_(log),
      chunks_(chunks),
      clock_(clock),
      events_(events),
      time_(clock, SavedTime(*log.Snapshot())),
      quota_scan_(policies) {}

void Trash::Propose(v1::MetaOp op, Done<v1::MetaResult> done) {
  log_.Propose(std::move(op),
               [this, done = std::move(done)](absl::StatusOr<v1::MetaResult> result) mutable {
                 if (!result.ok()) return std::move(done)(result.status());
                 if (result->has_error()) return std::move(done)(FromProto(result->error()));
                 if (const auto& garbage = result->garbage(); !garbage.empty())
                   chunks_.AddGarbage(std::vector<ChunkHandle>(garbage.begin(), garbage.end()));
                 std::move(done)(*std::move(result));
               });
}

uint64_t Trash::ReadClock() {
  const bool was_ahead = time_.wall_clock_lead() != Duration::zero();
  const uint64_t time = time_.Now();
  ahead_ns_ = static_cast<uint64_t>(time_.wall_clock_lead().count());
  if (!was_ahead && time_.wall_clock_lead() != Duration::zero())
    events_.Emit(
        {"clock-leapt", ClusterEvent::Level::kWarning,
         StrCat("the leader's clock jumped forward by ",
                std::chrono::duration_cast<std::chrono::hours>(time_.wall_clock_lead()).count(),
                " hours: for one day, the trash ignores the jump when it purges expired files")});
  return time;
}

absl::StatusOr<bool> Trash::MustSaveTime(uint64_t time) const {
  if (std::max(time, saved_time_) - std::min(time, saved_time_) < kSaveTimeIntervalNs) return false;
  return IsInUse(*log_.Snapshot());
}

absl::StatusOr<JobStep> Trash::Step() {
  const uint64_t time = ReadClock();
  APPENDFS_ASSIGN_OR_RETURN(v1::PurgeTrashOp purge, NextStep(time));
  if (purge.inodes().empty()) {
    APPENDFS_ASSIGN_OR_RETURN(const bool saves_time, MustSaveTime(time));
    if (!saves_time) return JobStep{.wait = kTrashTick};
    saved_time_ = time;
  }
  JobStep step;
  *step.op.emplace().mutable_purge_trash() = std::move(purge);
  step.op->set_now_ns(time);
  return step;
}

void Trash::OnResult(const v1::MetaResult& result) {
  LOG_IF(INFO, result.id() != 0) << "purged " << result.id() << " files from the trash";
}

absl::StatusOr<v1::PurgeTrashOp> Trash::NextStep(uint64_t time) {
  const Duration now = clock_.Monotonic();
  const ClusterSpace space = chunks_.space();
  if (!space.is_reclaiming) measure_at_ = now + kSettle;
  if (!to_free_.any() && now >= measure_at_) to_free_ = space.shortage;
  if (now - scan_started_at_ >= (lacks_space_ ? kLowSpaceRescanInterval : kRescanInterval)) {
    after_.clear();
    scan_started_at_ = now;
  }
  v1::PurgeTrashOp step;
  const std::unique_ptr<KeyValueReader> tables = log_.Snapshot();
  APPENDFS_ASSIGN_OR_RETURN(const uint64_t held_before_ns, HeldBeforeNs(*tables));
  absl::Status status;
  bool early = false, reached_end = true;
  int scanned_entries = 0;
  const std::string after = after_;
  APPENDFS_RETURN_IF_ERROR(ScanTrash(*tables, after, [&](TrashEntry& entry) {
    const bool due = entry.until_ns <= time;
    if (!due && !to_free_.any()) return false;
    reached_end = step.inodes_size() < kFilesPerStep && ++scanned_entries <= kMaxScannedPerStep;
    if (!reached_end) return false;
    const absl::StatusOr<bool> retained = IsRetained(*tables, entry.inode);
    status = retained.status();
    if (!status.ok()) return false;
    after_ = std::move(entry.key);
    if (*retained || entry.record.deleted_ns() < held_before_ns) return true;
    step.add_inodes(entry.inode.value());
    if (!to_free_.any()) return true;
    const absl::StatusOr<ClusterSpace::Shortage> held = SpaceHeldBy(*tables, entry.inode);
    status = held.status();
    if (!status.ok()) return false;
    if (!due && !held->any()) {
      step.mutable_inodes()->RemoveLast();  // purging it early would free no space
      return true;
    }
    to_free_.bytes -= std::min(to_free_.bytes, held->bytes);
    to_free_.chunks -= std::min(to_free_.chunks, held->chunks);
    measure_at_ = now + kSettle;
    early |= !due;
    return true;
  }));
  APPENDFS_RETURN_IF_ERROR(status);
  if (early) {
    LOG(WARNING) << "free space is low: purging the trash early, oldest files first";
    events_.Emit({"trash-purged-early", ClusterEvent::Level::kWarning,
                  StrCat("free space is low: purging the oldest ", step.inodes_size(),
                         " files in the trash before they expire")});
  }
  if (reached_end) lacks_space_ = to_free_.any();
  if (reached_end && step.inodes().empty()) to_free_ = {};
  if (step.inodes().empty() && MayChooseFilesToDelete(space)) return NextStepForQuotas(*tables);
  return step;
}

absl::StatusOr<v1::PurgeTrashOp> Trash::NextStepForQuotas(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(v1::PurgeTrashOp step,
                            quota_scan_.NextStep(tables, clock_.Monotonic()));
  if (!step.inodes().empty())
    events_.Emit(
        {"trash-purged-early", ClusterEvent::Level::kWarning,
         StrCat("the quota of a directory with a size limit is almost used up: purging its oldest ",
                step.inodes_size(), " files in the trash before they expire")});
  return step;
}

void Trash::Set(const v1::SetTrashRequest& request, Done<v1::SetTrashResponse> done) {
  v1::MetaOp op;
  op.mutable_set_trash()->set_keep_seconds(request.keep_seconds());
  Propose(std::move(op), [done = std::move(done)](absl::StatusOr<v1::MetaResult> result) mutable {
    if (!result.ok()) return std::move(done)(result.status());
    std::move(done)(v1::SetTrashResponse());
  });
}

absl::StatusOr<v1::ListTrashResponse> Trash::List(const v1::ListTrashRequest& request) {
  std::unique_ptr<KeyValueReader> tables = log_.Snapshot();
  v1::ListTrashResponse response;
  APPENDFS_ASSIGN_OR_RETURN(uint64_t keep, TrashKeepSeconds(*tables));
  response.set_keep_seconds(keep);
  int scanned_entries = 0;
  std::string last;
  const auto add = [&](TrashEntry& entry) {
    if (++scanned_entries > kMaxScannedPerPage || response.files_size() == kFilesPerPage) {
      response.set_next(last);
      return false;
    }
    last = std::move(entry.key);
    if (IsAtOrBelow(entry.record.path(), request.path()) &&
        (entry.is_restorable || request.include_unrestorable())) {
      v1::TrashedFile& file = *response.add_files() = ToTrashedFile(entry);
      if (request.include_modes()) *file.mutable_modes() = ModesOf(*tables, entry);
    }
    return true;
  };
  APPENDFS_RETURN_IF_ERROR(ScanRemovedFiles(*tables, request.after(), request.include_open(), add));

  std::vector<v1::Chunk> open;
  std::vector<v1::TrashedFile*> files;
  for (v1::TrashedFile& file : *response.mutable_files()) {
    APPENDFS_ASSIGN_OR_RETURN(TrashedBytes size, BytesOfTrashed(*tables, InodeId(file.inode())));
    file.set_bytes(size.bytes);
    if (!size.open_tail) continue;
    open.push_back(*std::move(size.open_tail));
    files.push_back(&file);
  }
  tables.reset();  // release the snapshot, because querying the chunkservers may take a while
  for (const auto& [file, length] : std::views::zip(files, TailLengthsFrom(chunks_)(open))) {
    file->set_bytes(file->bytes() + length.value_or(0));
    file->set_is_lower_bound(!length);
  }
  return response;
}

void Trash::Restore(const v1::RestoreTrashRequest& request, Done<v1::RestoredFile> done) {
  v1::MetaOp op;
  op.mutable_restore_trash()->set_inode(request.inode());
  op.mutable_restore_trash()->set_path(request.path());
  Propose(std::move(op),
          [this, done = std::move(done)](absl::StatusOr<v1::MetaResult> result) mutable {
            if (!result.ok()) return std::move(done)(result.status());
            LOG(INFO) << "inode=" << result->restored().inode() << " restored from the trash";
            chunks_.OnRestored(InodeId(result->restored().inode()));
            std::move(done)(std::move(*result->mutable_restored()));
          });
}

void Trash::Purge(const v1::PurgeTrashRequest& request, Done<v1::PurgeTrashResponse> done) {
  const uint64_t age_ns =
      std::min<uint64_t>(request.older_than_ms(), UINT64_MAX / 1'000'000) * uint64_t{1'000'000};
  const uint64_t time = clock_.WallNanos() - ahead_ns_;
  const absl::StatusOr<uint64_t> held_before_ns = HeldBeforeNs(*log_.Snapshot());
  if (!held_before_ns.ok()) return std::move(done)(held_before_ns.status());
  v1::MetaOp op;
  v1::PurgeTrashResponse response;
  int scanned_entries = 0;
  std::string last;
  std::vector<v1::TrashedFile> selected;
  const auto select = [&](TrashEntry& entry) {
    if (++scanned_entries > kMaxScannedPerPage || selected.size() == kFilesPerStep) {
      response.set_next(last);
      return false;
    }
    last = std::move(entry.key);
    // A purge by age is routine, and such a file may have been live until the restore.
    if (age_ns != 0 && entry.record.deleted_ns() < *held_before_ns) return true;
    const uint64_t deleted_ns = std::min(entry.record.deleted_ns(), time);
    if (time - deleted_ns >= age_ns && IsAtOrBelow(entry.record.path(), request.path()))
      selected.push_back(ToTrashedFile(entry));
    else if (time - deleted_ns >= age_ns && entry.record.path().starts_with('?') &&
             response.left_size() < kFilesPerStep)
      *response.add_left() = ToTrashedFile(entry);  // it may have been below the path
    return true;
  };
  const absl::Status scanned =
      ScanRemovedFiles(*log_.Snapshot(), request.after(), /*includes_open=*/true, select);
  if (!scanned.ok()) return std::move(done)(scanned);
  if (selected.empty()) return std::move(done)(std::move(response));
  for (const v1::TrashedFile& file : selected) op.mutable_purge_trash()->add_inodes(file.inode());
  Propose(std::move(op), [this, selected = std::move(selected), response = std::move(response),
                          done = std::move(done)](absl::StatusOr<v1::MetaResult> result) mutable {
    if (!result.ok()) return std::move(done)(result.status());
    response.set_files(result->id());
    if (const absl::Status added = AddFilesLeft(*log_.Snapshot(), selected, response); !added.ok())
      return std::move(done)(added);
    std::move(done)(std::move(response));
  });
}

}  // namespace appendfs
