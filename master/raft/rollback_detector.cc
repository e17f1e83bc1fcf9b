#include "master/raft/rollback_detector.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "master/raft/master_list.h"

namespace appendfs {
namespace {

constexpr Duration kReportLifetime = std::chrono::seconds(1);
// The record of acknowledged entries gets a sync of its own only after the log has been idle for
// this long.
constexpr Duration kIdleWriteDelay = std::chrono::seconds(3);

}  // namespace

RollbackDetector::RollbackDetector(MemberId self, const RawRaftNode::PersistedState& persisted)
    : self_(self), last_index_(persisted.start.index + persisted.entries.size()) {
  // The Raft node has parsed the same bytes. The hard state's fields are unknown fields of
  // StoredConsensusState, so they are preserved.
  v1::StoredConsensusState stored;
  (void)stored.ParseFromString(persisted.hard_state);
  record_ = stored.acknowledged();
  record_.set_epoch(std::max<uint64_t>(record_.epoch(), 1));
  stored.clear_acknowledged();
  engine_state_ = stored.SerializeAsString();
}

void RollbackDetector::RecordAcknowledged(MemberId member, uint64_t index) {
  auto& masters = *record_.mutable_masters();
  const auto found = std::find_if(masters.begin(), masters.end(), [&](const auto& master) {
    return MemberId(master.member_id()) == member;
  });
  if (index <= (found == masters.end() ? 0 : found->index())) return;
  v1::AcknowledgedEntries::Master& master = found == masters.end() ? *masters.Add() : *found;
  master.set_member_id(member.value());
  master.set_index(index);
  dirty_ = true;
  // Persist the rollback at once: this master must still refuse to vote after a restart, and the
  // master that reported the rollback may be down by then.
  if (member == self_ && rolled_back()) write_due_ = true;
}

void RollbackDetector::Receive(MemberId from, const v1::RollbackStatus& status, bool from_leader,
                               const v1::MasterList& masters, Duration now) {
  const v1::AcknowledgedEntries& theirs = status.acknowledged();
  const bool was_rolled_back = IsRolledBack(from, now);
  reports_[from] = {now, theirs.epoch(), status.committed(), status.rolled_back(), from_leader};
  if (theirs.epoch() < record_.epoch()) return;
  if (theirs.epoch() > record_.epoch()) {
    record_ = theirs;
    dirty_ = write_due_ = true;
    return;
  }
  if (theirs.min_leader_index() > record_.min_leader_index()) {
    record_.set_min_leader_index(theirs.min_leader_index());
    dirty_ = true;
  }
  for (const v1::AcknowledgedEntries::Master& master : theirs.masters())
    if (const MemberId member(master.member_id()); CheckNotRemoved(masters, member).ok())
      RecordAcknowledged(member, master.index());
  if (dirty_ && status.rolled_back() && !was_rolled_back) write_due_ = true;
}

void RollbackDetector::Tick(const v1::MasterList& masters, const RawRaftNode::State& state,
                            Duration now) {
  auto& recorded = *record_.mutable_masters();
  const auto was_removed = [&](const v1::AcknowledgedEntries::Master& master) {
    return !CheckNotRemoved(masters, MemberId(master.member_id())).ok();
  };
  recorded.erase(std::remove_if(recorded.begin(), recorded.end(), was_removed), recorded.end());
  if (!state.leads && AnyRolledBack(now)) ResetIfNoQuorum(masters, state.committed, now);
  if (dirty_ && now - written_at_ >= kIdleWriteDelay) write_due_ = true;
}

void RollbackDetector::ResetIfNoQuorum(const v1::MasterList& masters, uint64_t committed,
                                       Duration now) {
  // The master with the highest commit index decides, because it has the newest list of voters. A
  // leader would fill the new record from the acknowledgements that it remembers.
  for (const auto& [member, report] : reports_)
    if (FindReport(member, now) && (report.committed > committed || report.leads)) return;
  size_t voters = 0, intact = 0;
  uint64_t min_leader_index = 0;
  const Report own{now, record_.epoch(), committed, rolled_back()};
  for (const v1::MasterMember& master : masters.masters()) {
    if (!master.votes()) continue;
    const MemberId member(master.member_id());
    const Report* const report = member == self_ ? &own : FindReport(member, now);
    // A voter that is down may be the only one with the newest entries.
    if (report == nullptr || report->epoch != record_.epoch()) return;
    ++voters;
    if (!report->rolled_back) ++intact;
    min_leader_index = std::max(min_leader_index, report->committed);
  }
  // A single voter has no other voter that could give it back the entries that it has lost.
  if (voters < 2 || intact > voters / 2) return;
  record_.set_epoch(record_.epoch() + 1);
  record_.set_min_leader_index(min_leader_index);
  record_.clear_masters();
  dirty_ = write_due_ = true;
}

v1::RollbackStatus RollbackDetector::Status(uint64_t committed) const {
  v1::RollbackStatus status;
  *status.mutable_acknowledged() = record_;
  status.set_rolled_back(rolled_back());
  status.set_committed(committed);
  return status;
}

bool RollbackDetector::IsRolledBack(MemberId member, Duration now) const {
  if (member == self_) return rolled_back();
  const Report* const report = FindReport(member, now);
  return report != nullptr && report->rolled_back;
}

bool RollbackDetector::AnyRolledBack(Duration now) const {
  return rolled_back() || std::ranges::any_of(reports_, [&](const auto& report) {
           return IsRolledBack(report.first, now);
         });
}

uint64_t RollbackDetector::acknowledged_index() const {
  for (const v1::AcknowledgedEntries::Master& master : record_.masters())
    if (MemberId(master.member_id()) == self_) return master.index();
  return 0;
}

const RollbackDetector::Report* RollbackDetector::FindReport(MemberId member, Duration now) const {
  const auto found = reports_.find(member);
  if (found == reports_.end() || now - found->second.received > kReportLifetime) return nullptr;
  return &found->second;
}

std::string RollbackDetector::TakeStateToWrite(std::string engine_state, bool has_entries,
                                               Duration now) {
  const bool engine_changed = !engine_state.empty();
  if (!engine_changed && !has_entries && !write_due_) return "";
  written_at_ = now;
  if (!engine_changed && !dirty_) return "";
  if (engine_changed) engine_state_ = std::move(engine_state);
  dirty_ = write_due_ = false;
  v1::StoredConsensusState stored;
  *stored.mutable_acknowledged() = record_;
  // Concatenated protobuf messages parse as one.
  return engine_state_ + stored.SerializeAsString();
}

}  // namespace appendfs
