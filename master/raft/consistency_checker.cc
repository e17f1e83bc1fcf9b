#include "master/raft/consistency_checker.h"

#include <glog/logging.h>

#include <algorithm>
#include <map>
#include <optional>
#include <vector>

#include "common/escape.h"
#include "common/str_cat.h"
#include "master/raft/table_changes.h"
#include "master/raft/tables_checksum.h"

namespace appendfs {

void ConsistencyChecker::Poll() {
  v1::TablesSum own = context_.checksummer.checksum();
  own.set_damage(EscapeControls(FromAbsl(context_.tables.FoundDamage().message())));
  if (const uint64_t term = context_.core.leads(); term != 0)
    PollAsLeader(term, own);
  else
    PollAsFollower(own);
}

void ConsistencyChecker::PollAsLeader(uint64_t term, const v1::TablesSum& own) {
  const Duration now = context_.clock.Monotonic();
  if (now - std::max(requested_at_, context_.checksummer.requested_at()) >= interval_) {
    requested_at_ = now;
    context_.core.With(
        [&](ConsensusCore& core) { return core.Propose(term, ChecksumRequestEntry()); });
  }
  std::map<MemberId, v1::TablesSum> all;
  std::vector<v1::TablesSum> of_voters;
  const v1::MasterList masters = context_.member_list.masters();
  for (const v1::MasterMember& master : masters.masters()) {
    const MemberId member(master.member_id());
    all[member] = member == context_.self ? own : context_.links.peer_status(member).checksum;
    if (master.votes()) of_voters.push_back(all[member]);
  }
  const std::optional<v1::TablesSum> majority = MajorityChecksum(of_voters, of_voters.size());
  context_.links.SetChecksums(own, majority.value_or(v1::TablesSum()));
  const v1::TablesSum reference = majority.value_or(own);
  absl::MutexLock lock(&mutex_);
  // A master that has no checksum for this index yet keeps its previous result.
  damage_.clear();
  for (const auto& [member, its] : all) {
    if (!its.damage().empty()) damage_[member] = its.damage();
    if (Differ(its, reference)) diverged_.insert(member);
    if (its.index() == 0 || (its.index() == reference.index() && its.sum() == reference.sum()))
      diverged_.erase(member);
  }
}

void ConsistencyChecker::PollAsFollower(const v1::TablesSum& own) {
  context_.links.SetChecksums(own, {});
  {
    absl::MutexLock lock(&mutex_);
    diverged_.clear();
    damage_.clear();
  }
  const MemberId leader = context_.core.leader();
  const MemberLinks::PeerStatus leader_status = context_.links.peer_status(leader);
  // Do not resync from a leader that differs from the majority itself; it will transfer the
  // leadership first.
  if (!leader_status.checksum.damage().empty() ||
      Differ(leader_status.checksum, leader_status.majority_checksum))
    return;
  const bool is_damaged = !own.damage().empty() && leader != MemberId();
  if (!is_damaged && !Differ(own, leader_status.majority_checksum)) return;
  LOG_EVERY_N(ERROR, 60) << "this master's metadata "
                         << (is_damaged ? "is damaged" : "differs from the other masters'")
                         << "; replacing it with a snapshot from the leader (Raft index "
                         << own.index() << ")";
  context_.core.With(
      [&](ConsensusCore& core) { return core.Resync(leader, context_.clock.Monotonic()), true; });
}

bool ConsistencyChecker::Differs(MemberId master) const {
  absl::MutexLock lock(&mutex_);
  return diverged_.contains(master);
}

std::string ConsistencyChecker::DamageOf(MemberId master) const {
  absl::MutexLock lock(&mutex_);
  const auto found = damage_.find(master);
  return found == damage_.end() ? "" : found->second;
}

}  // namespace appendfs
