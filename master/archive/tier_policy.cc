#include "master/archive/tier_policy.h"

#include <algorithm>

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

uint64_t NextTierStepDueNs(const v1::ChunkRecord& record, const FileArchivePolicy& policy,
                           uint64_t now_ns) {
  if (record.objects().empty()) return UINT64_MAX;
  // A cold chunk whose lock is running out must be recalled before it ends.
  const bool needs_lock = record.chunk().tier() == v1::TIER_COLD;
  if (policy.awaits_seal || NextTierStep(record, policy, ChunkTiers::Replicas::kAll, now_ns,
                                         needs_lock) != TierStep::kNone)
    return 0;
  const auto after = [](uint64_t time_ns, uint64_t seconds) {
    constexpr uint64_t kNsPerSecond = 1'000'000'000;
    return time_ns + std::min(seconds, (UINT64_MAX - time_ns) / kNsPerSecond) * kNsPerSecond;
  };
  uint64_t due_ns = UINT64_MAX;
  if (policy.cold_after_seconds != 0 && !policy.IsOld(record, now_ns))
    due_ns = after(record.mtime_ns(), policy.cold_after_seconds);
  // The retention clock advances in steps, so a retention may end a little earlier than it says.
  if (policy.retained_seconds != 0)
    due_ns = std::min(due_ns, after(now_ns, policy.retained_seconds / 2));
  return due_ns;
}

}  // namespace appendfs
