#pragma once

#include <map>
#include <string>

#include "absl/base/thread_annotations.h"
#include "absl/container/flat_hash_set.h"
#include "absl/synchronization/mutex.h"
#include "common/clock.h"
#include "master/raft/consensus_worker.h"
#include "master/raft/tables_checksummer.h"

namespace appendfs {

// Checks that all masters have identical tables, which disk checksums cannot show. The leader
// periodically makes all masters checksum their tables at the same log index. Followers report
// their checksums in heartbeats, and the leader sends back the majority's checksum. A follower with
// a different one, or with a damaged table file, resyncs from a snapshot. Thread-safe.
class ConsistencyChecker {
 public:
  ConsistencyChecker(const ConsensusWorker::Context& context, Duration interval)
      : context_(context), interval_(interval) {}

  // Advances the consistency check. Call it about once per second.
  void Poll();
  // On the leader, returns true if the tables of `master` differed from the majority's at the last
  // check. If no checksum has a majority, the leader's own is the reference.
  bool Differs(MemberId master) const;
  // On the leader, returns the damage that `master` has found in its tables, or "".
  std::string DamageOf(MemberId master) const;

 private:
  void PollAsLeader(uint64_t term, const v1::TablesSum& own);
  void PollAsFollower(const v1::TablesSum& own);

  const ConsensusWorker::Context context_;
  const Duration interval_;
  // When this leader last requested a checksum. Used only by the polling thread.
  Duration requested_at_{};

  mutable absl::Mutex mutex_;
  absl::flat_hash_set<MemberId> diverged_ ABSL_GUARDED_BY(mutex_);
  std::map<MemberId, std::string> damage_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace appendfs
