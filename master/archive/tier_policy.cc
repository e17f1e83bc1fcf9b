#include "master/archive/tier_policy.h"

#include "common/planted.h"
#include "master/state/chunk_objects.h"

namespace appendfs {

TierStep NextTierStep(const v1::ChunkRecord& record, const FileArchivePolicy& policy,
                      ChunkTiers::Replicas replicas, uint64_t now_ns, bool may_lock) {
  using Replicas = ChunkTiers::Replicas;
  const v1::Chunk& chunk = record.chunk();
  if (record.objects().empty()) return TierStep::kNone;
  // A file in the trash keeps its objects, and is recalled only if it is restored.
  if (!policy.is_archived && !policy.is_removed && chunk.tier() != v1::TIER_COLD &&
      (replicas == Replicas::kAll || PLANTED(kForgetLastCopy)))
    return TierStep::kForgetObjects;
  if (!IsFullyArchived(record)) return TierStep::kNone;
  if (chunk.state() == v1::PARKED)
    return policy.IsOld(record, now_ns) || replicas == Replicas::kNone ? TierStep::kSeal
                                                                       : TierStep::kNone;

  // A damaged chunk is uploaded again, or else counts as lost.
  if (FirstDamagedObject(record))
    return chunk.tier() == v1::TIER_LOCAL && replicas == Replicas::kNone ? TierStep::kMarkArchived
                                                                         : TierStep::kNone;
  // The digest needs replicas, and later proves that a recalled chunk has the sealed bytes.
  if (may_lock && policy.retained_seconds > 0 && policy.is_sealed && !record.sha256().empty() &&
      record.locked_until_ns() < policy.RetainedUntilNs(now_ns) + kObjectLockMargin.count() / 2)
    return TierStep::kLock;
  if (policy.MayBeCold(record, now_ns)) {
    if (chunk.tier() == v1::TIER_COLD) return TierStep::kNone;
    if (replicas == Replicas::kNone) return TierStep::kMarkCold;
    if (replicas != Replicas::kOffline) return TierStep::kVerifyAndMarkCold;
  } else if (!policy.is_removed || policy.retained_seconds > 0) {
    if (replicas == Replicas::kNone || replicas == Replicas::kOffline) return TierStep::kRecall;
    if (chunk.tier() == v1::TIER_COLD) return TierStep::kMarkArchived;
  }
  return chunk.tier() == v1::TIER_LOCAL ? TierStep::kMarkArchived : TierStep::kNone;
}

}  // namespace appendfs
