#include "master/archive/tiering_job.h"

#include <algorithm>
#include <optional>
#include <set>

#include "common/planted.h"
#include "master/archive/archive_keys.h"
#include "master/archive/archive_scan.h"
#include "master/archive/damage.h"
#include "master/chunks/repair/replica_command.h"
#include "master/state/chunk_objects.h"
#include "master/state/directory_policy.h"

namespace appendfs {
namespace {

// Targets are chosen by the free space at the start of a batch, so a batch must not fill a server.
constexpr size_t kMaxTransfersPerBatch = 64;
constexpr size_t kMaxChangesPerBatch = 1024;

uint64_t LockEndNs(const FileArchivePolicy& policy, uint64_t now_ns) {
  // Whole days, because the bucket refuses a retry that would shorten the lock by a second.
  constexpr uint64_t kStepNs = Duration(std::chrono::hours(24)).count();
  return (policy.RetainedUntilNs(now_ns) + kObjectLockMargin.count()) / kStepNs * kStepNs;
}

// Returns the version that is locked.
absl::StatusOr<std::string> LockObject(Bucket& bucket, const std::string& key,
                                       const std::string& known_version, uint64_t until_ns) {
  APPENDFS_ASSIGN_OR_RETURN(Bucket::Version version, bucket.FindVersion(key, known_version));
  APPENDFS_RETURN_IF_ERROR(bucket.Lock(key, version.id, until_ns));
  return std::move(version.id);
}

absl::StatusOr<v1::ArchiveChunksOp::Change> LockChunk(Bucket& bucket, std::string_view cluster,
                                                      const v1::ChunkRecord& record,
                                                      uint64_t until_ns) {
  v1::ArchiveChunksOp::Change change;
  change.set_handle(record.chunk().handle());
  change.set_last_object(LastObjectId(record));
  change.mutable_lock()->set_until_ns(until_ns);
  for (const v1::ArchiveObject& object : record.objects()) {
    const std::string key = ObjectKey(cluster, record.chunk().inode(), object);
    APPENDFS_ASSIGN_OR_RETURN(*change.mutable_lock()->add_versions(),
                              LockObject(bucket, key, object.version(), until_ns));
  }
  return change;
}

}  // namespace

absl::Status TieringJob::RunLocks() {
  if (locks_.empty()) return absl::OkStatus();
  const std::vector<PendingLock> locks = std::exchange(locks_, {});
  // Objects are of little use without a catalogue that names them. The shortest lock comes first,
  // because a bucket may limit their length.
  std::set<uint64_t> ends;
  for (const PendingLock& lock : locks) ends.insert(lock.until_ns);
  absl::Status catalogue;
  for (auto end = ends.upper_bound(catalogue_locked_until_ns_); end != ends.end(); ++end) {
    catalogue = LockObject(context_.bucket, options_.catalogue, "", *end).status();
    if (!catalogue.ok()) break;
    catalogue_locked_until_ns_ = *end;
    result_.has_locked = true;
  }
  std::vector<std::optional<absl::StatusOr<v1::ArchiveChunksOp::Change>>> outcomes(locks.size());
  const auto request = [&](Bucket& bucket, size_t i) {
    if (locks[i].until_ns > catalogue_locked_until_ns_)
      outcomes[i].emplace(catalogue);
    else if (!IsLate())
      outcomes[i].emplace(LockChunk(bucket, context_.uuid, locks[i].record, locks[i].until_ns));
    return absl::OkStatus();  // one chunk must not keep the others unlocked
  };
  APPENDFS_RETURN_IF_ERROR(context_.bucket.RunConcurrently(locks.size(), request));
  for (size_t i = 0; i < locks.size(); ++i) {
    const v1::ChunkRecord& record = locks[i].record;
    const auto& outcome = outcomes[i];
    if (!outcome) {
      result_.has_postponed = true;
    } else if (outcome->ok()) {
      changes_.push_back(**outcome);
    } else {
      result_.problem.Update(WithChunk(record.chunk(), outcome->status()));
      // A recall, if the old lock is too short.
      APPENDFS_RETURN_IF_ERROR(
          TakeStep(record, NextStep(record, locks[i].policy, /*may_lock=*/false)));
    }
  }
  return CommitChanges();
}

void TieringJob::AddTransfer(const v1::ChunkRecord& record,
                             absl::StatusOr<ChunkTiers::Target> target,
                             v1::TransferRequest request) {
  if (!target.ok()) return result_.problem.Update(WithChunk(record.chunk(), target.status()));
  // The server can locate only an archived chunk, and the replicas of a cold one are deleted.
  if (record.chunk().tier() != v1::TIER_ARCHIVED)
    changes_.push_back(TierChange(record, v1::TIER_ARCHIVED));
  transfers_.push_back(ReadingTransfer(record, *std::move(target), std::move(request)));
  records_.push_back(record);
}

TierStep TieringJob::NextStep(const v1::ChunkRecord& record, const FileArchivePolicy& policy,
                              bool may_lock) {
  const ChunkHandle handle(record.chunk().handle());
  return NextTierStep(record, policy, context_.cluster.tiers().ReplicasOf(handle),
                      context_.clock.WallNanos(), may_lock);
}

absl::Status TieringJob::Visit(const v1::ChunkRecord& record, const FileArchivePolicy& policy) {
  if (record.objects().empty()) return absl::OkStatus();
  const TierStep step = NextStep(record, policy, can_lock());
  if (step == TierStep::kNone) return absl::OkStatus();
  result_.has_postponed = IsLate();
  if (result_.has_postponed) return absl::OkStatus();
  if (step != TierStep::kLock) {
    // Transfers may use up the time of every run, and must not starve the locks before them.
    if (transfers_.size() + 1 >= kMaxTransfersPerBatch) APPENDFS_RETURN_IF_ERROR(RunLocks());
    return TakeStep(record, step);
  }
  locks_.push_back({record, policy, LockEndNs(policy, context_.clock.WallNanos())});
  return locks_.size() < kMaxChangesPerBatch ? absl::OkStatus() : RunLocks();
}

absl::Status TieringJob::TakeStep(const v1::ChunkRecord& record, TierStep step) {
  const v1::Chunk& chunk = record.chunk();
  ChunkTiers& tiers = context_.cluster.tiers();
  v1::TransferRequest request;
  if (PLANTED(kColdUnverified) && step == TierStep::kVerifyAndMarkCold) step = TierStep::kMarkCold;
  if (may_make_cold_ && (step == TierStep::kMarkCold || step == TierStep::kVerifyAndMarkCold)) {
    // Otherwise each run would download chunks that cannot become cold.
    if (!bucket_keeps_objects_.has_value()) ConfirmBucketKeeps({});
    // While the objects last, they can still serve reads after a loss of the replicas.
    if (bucket_keeps_objects_ != true)
      step = chunk.tier() == v1::TIER_LOCAL ? TierStep::kMarkArchived : TierStep::kNone;
  }
  switch (step) {
    case TierStep::kNone:
    case TierStep::kLock: break;
    case TierStep::kSeal: tiers.SealParked(ChunkHandle(chunk.handle())); break;
    case TierStep::kMarkArchived: changes_.push_back(TierChange(record, v1::TIER_ARCHIVED)); break;
    case TierStep::kMarkCold:
      if (may_make_cold_) changes_.push_back(TierChange(record, v1::TIER_COLD));
      break;
    case TierStep::kForgetObjects:
      if (has_catalogue()) changes_.push_back(TierChange(record, v1::TIER_LOCAL));
      break;
    case TierStep::kVerifyAndMarkCold:
      request.set_verify(chunk.handle());
      if (may_make_cold_) AddTransfer(record, tiers.ChooseUploader(chunk, 0), std::move(request));
      break;
    case TierStep::kRecall:
      *request.mutable_recall() = ReplicaCommand(record);
      AddTransfer(record, tiers.ChooseRecallTarget(chunk), std::move(request));
      break;
  }
  const bool is_full =
      transfers_.size() >= kMaxTransfersPerBatch || changes_.size() >= kMaxChangesPerBatch;
  return is_full ? Flush() : absl::OkStatus();
}

absl::Status TieringJob::OnFailed(const std::vector<std::pair<size_t, absl::Status>>& failures) {
  ObjectFindings findings;
  for (const auto& [i, error] : failures) {
    const v1::Chunk& chunk = records_[i].chunk();
    const absl::StatusOr<bool> is_damaged =
        DiagnoseFailedRead(context_, ChunkHandle(chunk.handle()), error, findings);
    if (is_damaged.value_or(false))
      may_make_cold_ = false;
    else
      result_.problem.Update(WithChunk(chunk, error));
  }
  DamageReport report;
  return RecordFindings(context_.cluster, findings, report);
}

bool TieringJob::ConfirmBucketKeeps(std::vector<std::string> keys) {
  const absl::StatusOr<bool> keeps = options_.keeps_objects(std::move(keys));
  result_.problem.Update(keeps.status());
  bucket_keeps_objects_ = keeps.value_or(false);
  return keeps.value_or(false);
}

void TieringJob::MakeCold(const std::vector<size_t>& verified) {
  std::vector<std::string> keys;
  for (const size_t i : verified)
    for (const v1::ArchiveObject& object : records_[i].objects())
      keys.push_back(ObjectKey(context_.uuid, records_[i].chunk().inode(), object));
  // A rule may apply to these objects only, or may have been added during the downloads.
  if (verified.empty() || !ConfirmBucketKeeps(std::move(keys))) return;
  for (const size_t i : verified) changes_.push_back(TierChange(records_[i], v1::TIER_COLD));
}

absl::Status TieringJob::CommitChanges() {
  ArchiveCluster::Changes changes = std::exchange(changes_, {});
  const auto makes_cold = [](const auto& change) { return change.tier() == v1::TIER_COLD; };
  if (std::ranges::any_of(changes, makes_cold))
    APPENDFS_RETURN_IF_ERROR(context_.Owner().Verify().status());
  // Replicas may have been lost since the step was chosen.
  std::erase_if(changes, [this](const v1::ArchiveChunksOp::Change& change) {
    return change.has_tier() && change.tier() == v1::TIER_LOCAL && !PLANTED(kForgetLastCopy) &&
           context_.cluster.tiers().ReplicasOf(ChunkHandle(change.handle())) <
               ChunkTiers::Replicas::kSome;
  });
  APPENDFS_ASSIGN_OR_RETURN(const auto changed, context_.cluster.CommitChanges(changes));
  result_.has_changed |= !changed.empty();
  return absl::OkStatus();
}

absl::Status TieringJob::Flush() {
  APPENDFS_RETURN_IF_ERROR(CommitChanges());
  std::vector<std::pair<size_t, absl::Status>> failures;
  std::vector<size_t> verified;
  context_.cluster.RunTransfers(
      transfers_, [&](size_t i, const absl::StatusOr<v1::TransferResponse>& response) {
        const v1::Chunk& chunk = records_[i].chunk();
        if (HasReason(response.status(), v1::UNKNOWN_CHUNK)) return;  // removed or merged meanwhile
        if (!response.ok()) return failures.push_back({i, response.status()});
        if (transfers_[i].request.has_verify()) return verified.push_back(i);
        context_.cluster.tiers().OnRecalled(ChunkHandle(chunk.handle()),
                                            ServerId(transfers_[i].target.origin.server_id()));
        result_.has_changed = true;
        options_.on_recalled(chunk.length());
      });
  APPENDFS_RETURN_IF_ERROR(OnFailed(failures));
  MakeCold(verified);
  transfers_.clear();
  records_.clear();
  return CommitChanges();
}

absl::StatusOr<TieringJob::Result> TieringJob::Run(const KeyValueReader& tables) {
  // During a count, a file may seem to be under another rule than its own.
  APPENDFS_ASSIGN_OR_RETURN(result_.has_postponed, IsCountingAny(tables));
  if (result_.has_postponed) return result_;
  APPENDFS_ASSIGN_OR_RETURN(const bool is_in_doubt, IsBucketInDoubt(*context_.cluster.Snapshot()));
  may_make_cold_ = has_catalogue() && !is_in_doubt;
  APPENDFS_RETURN_IF_ERROR(ScanChunksWithPolicy(
      context_, tables, can_lock() ? ScanFor::kTiersAndLocks : ScanFor::kTiers,
      [this](const auto& record, const auto& policy) { return Visit(record, policy); }));
  APPENDFS_RETURN_IF_ERROR(RunLocks());
  APPENDFS_RETURN_IF_ERROR(Flush());
  return result_;
}

}  // namespace appendfs
