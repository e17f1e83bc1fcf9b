#include "master/raft/locked_consensus_core.h"

#include <algorithm>
#include <chrono>
#include <limits>

#include "common/planted.h"

namespace appendfs {
namespace {

// A leader that has waited for its disk this long stops sending heartbeats, so that another master
// takes over. A merely slow sync does not cause a failover.
constexpr Duration kDiskHangTimeout = std::chrono::seconds(2);
constexpr Duration kHour = std::chrono::hours(1);

}  // namespace

void LockedConsensusCore::Tick(Duration now) {
  Effects effects;
  {
    absl::MutexLock lock(&mutex_);
    const bool hangs = reads_.Poll(now) > kDiskHangTimeout ||
                       (working_since_ && now - *working_since_ > kDiskHangTimeout);
    if (stopped_ || (hangs && core_->state().leads)) return;
    core_->Tick(now);
    effects = CollectEffects();
  }
  Dispatch(std::move(effects));
}

void LockedConsensusCore::Receive(ConsensusCore::Message message) {
  Effects effects;
  {
    absl::MutexLock lock(&mutex_);
    if (stopped_) return;
    core_->Receive(std::move(message), clock_.Monotonic());
    effects = CollectEffects();
  }
  Dispatch(std::move(effects));
}

std::optional<ConsensusCore::Work> LockedConsensusCore::NextWork(Proposal* mine) {
  std::optional<ConsensusCore::Work> work;
  while (!work) {
    Effects effects;
    {
      absl::MutexLock lock(&mutex_);
      const auto is_over = [&]() ABSL_SHARED_LOCKS_REQUIRED(mutex_) {
        return mine != nullptr ? mine->state != Proposal::State::kPending : stopped_;
      };
      const auto wakes = [&]() ABSL_SHARED_LOCKS_REQUIRED(mutex_) {
        return is_over() || (has_work_ && (mine != nullptr || waiting_.empty()));
      };
      const absl::Duration wait = mine != nullptr && core_->holds_entries()
                                      ? absl::FromChrono(ConsensusCore::kQuorumWait)
                                      : absl::InfiniteDuration();
      if (!mutex_.AwaitWithTimeout(absl::Condition(&wakes), wait)) core_->ReleaseHeldEntries();
      if (is_over()) {
        std::erase(waiting_, mine);
        return std::nullopt;
      }
      const Duration now = clock_.Monotonic();
      if (wakes()) work = core_->Take(now);
      if (work) working_since_ = now;
      effects = CollectEffects();
    }
    Dispatch(std::move(effects));
  }
  return work;
}

void LockedConsensusCore::Done(const std::vector<uint64_t>& applied) {
  Effects effects;
  {
    absl::MutexLock lock(&mutex_);
    working_since_.reset();
    for (Proposal* proposal : waiting_)
      if (std::ranges::find(applied, proposal->number) != applied.end() || PLANTED(kAnswerUnagreed))
        proposal->state = Proposal::State::kApplied;
    core_->Done(clock_.Monotonic());
    effects = CollectEffects();
  }
  Dispatch(std::move(effects));
}

void LockedConsensusCore::Release(uint64_t term) {
  absl::MutexLock lock(&mutex_);
  released_ = std::max(released_, term);
  AbortProposals(term + 1);
}

bool LockedConsensusCore::Stop() {
  Effects effects;
  {
    absl::MutexLock lock(&mutex_);
    if (stopped_) return false;
    stopped_ = true;
    effects = CollectEffects();
  }
  Dispatch(std::move(effects));
  return true;
}

Duration LockedConsensusCore::LeadsFor() const {
  return std::max(lease_until_.load() - clock_.Monotonic(), Duration::zero());
}

bool LockedConsensusCore::AwaitLeaderOtherThan(MemberId master, Duration timeout) {
  const auto leads = [&] { return leader() && leader() != master; };
  absl::MutexLock lock(&mutex_);
  return mutex_.AwaitWithTimeout(absl::Condition(&leads), absl::FromChrono(timeout));
}

uint64_t LockedConsensusCore::leader_changes() const {
  absl::MutexLock lock(&mutex_);
  const Duration since = clock_.Monotonic() - kHour;
  return static_cast<uint64_t>(std::count_if(leader_changes_.begin(), leader_changes_.end(),
                                             [&](Duration changed) { return changed > since; }));
}

LockedConsensusCore::Effects LockedConsensusCore::CollectEffects() {
  const Duration now = clock_.Monotonic();
  Effects effects{.urgent = core_->TakeUrgent(), .snapshot_request = core_->TakeSnapshotRequest()};
  ConsensusCore::LeaderStatus leader_status;
  if (stopped_) {
    effects.urgent.clear();
    AbortProposals(std::numeric_limits<uint64_t>::max());
  } else {
    leader_status = core_->leader_status(now);
    if (!waiting_.empty()) {
      const RawRaftNode::State state = core_->state();
      AbortProposals(state.leads ? state.term : std::numeric_limits<uint64_t>::max());
    }
  }
  has_work_ = !stopped_ && core_->HasWork();
  const uint64_t leads = leader_status.leads ? leader_status.term : 0;
  effects.changed = leads != leads_.load() || leader_status.leader != leader();
  leads_.store(leads);
  lease_until_.store(leader_status.leads ? leader_status.lease_until : Duration::zero());
  if (leader_status.leader != leader()) RecordLeader(leader_status.leader, now);
  return effects;
}

void LockedConsensusCore::Dispatch(Effects effects) {
  if (!effects.urgent.empty()) listener_.Send(std::move(effects.urgent));
  if (effects.snapshot_request) listener_.OnSnapshotRequest(*effects.snapshot_request);
  if (effects.changed) listener_.OnChange();
}

void LockedConsensusCore::AbortProposals(uint64_t term) {
  for (Proposal* proposal : waiting_)
    if (proposal->term < term && proposal->state == Proposal::State::kPending)
      proposal->state = Proposal::State::kAborted;
}

void LockedConsensusCore::RecordLeader(MemberId leader, Duration now) {
  leader_.store(leader.value());
  if (!leader) return;
  leader_changes_.push_back(now);
  while (leader_changes_.front() < now - kHour) leader_changes_.pop_front();
}

}  // namespace appendfs
