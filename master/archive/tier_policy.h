#pragma once

#include <cstdint>

#include "common/clock.h"
#include "master/chunks/chunk_tiers.h"
#include "master/state/archive_rules.h"

namespace appendfs {

// The next step that takes a chunk to the tier that the rules want.
enum class TierStep {
  kNone,
  kSeal,          // only sealed chunks can be cold or recalled
  kMarkArchived,  // also ends TIER_COLD
  kMarkCold,      // for a chunk that has no replica to lose
  kVerifyAndMarkCold,
  kLock,  // sets or extends the Object Lock of a retained chunk
  kRecall,
  kForgetObjects,
};

// A lock lasts this much longer than the retention, and is extended when half of that is used up.
// The retention clock stops while the cluster has no leader, and the bucket's clock does not.
inline constexpr Duration kObjectLockMargin = std::chrono::hours(7 * 24);

TierStep NextTierStep(const v1::ChunkRecord& record, const FileArchivePolicy& policy,
                      ChunkTiers::Replicas replicas, uint64_t now_ns, bool may_lock);
// Returns a time before which the chunk needs no step but kLock, as long as its record and its
// file's rules stay the same, and it does not lose its last replica.
uint64_t NextTierStepDueNs(const v1::ChunkRecord& record, const FileArchivePolicy& policy,
                           uint64_t now_ns);

}  // namespace appendfs
