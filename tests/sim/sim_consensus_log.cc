#include "tests/sim/sim_consensus_log.h"

#include <algorithm>
#include <utility>

#include "common/str_cat.h"

namespace appendfs::sim {

absl::StatusOr<ConsensusEngine::Kept> SimConsensusLog::Read() const {
  ConsensusEngine::Kept kept;
  kept.start = start_;
  kept.hard_state = hard_state_;
  for (const auto& [index, entry] : entries_) {
    if (index != start_.index + kept.entries.size() + 1)
      return MakeError(v1::INPUT_OUTPUT, StrCat("its log has entry ", index, " after ",
                                                start_.index + kept.entries.size()));
    kept.entries.push_back(entry);
  }
  return kept;
}

absl::Status SimConsensusLog::Write(const std::string& hard_state,
                                    const std::vector<ConsensusEngine::Entry>& entries) {
  if (!hard_state.empty()) hard_state_ = hard_state;
  if (!entries.empty()) entries_.erase(entries_.lower_bound(entries.front().index), entries_.end());
  for (const ConsensusEngine::Entry& entry : entries) entries_[entry.index] = entry.bytes;
  if (!entries.empty()) furthest_ = std::max(furthest_, entries.back().index);
  ForgetTrimmed();
  return absl::OkStatus();
}

absl::Status SimConsensusLog::Trim(LogPlace start) {
  trimmed_ = start;
  return absl::OkStatus();
}

absl::Status SimConsensusLog::BeginAt(LogPlace start) {
  start_ = start;
  furthest_ = std::max(furthest_, start.index);
  trimmed_.reset();
  entries_.clear();
  return absl::OkStatus();
}

void SimConsensusLog::Crash(bool keeps_trimmed) {
  if (keeps_trimmed) trimmed_.reset();
  ForgetTrimmed();
}

void SimConsensusLog::ForgetTrimmed() {
  if (!trimmed_) return;
  start_ = *trimmed_;
  trimmed_.reset();
  entries_.erase(entries_.begin(), entries_.upper_bound(start_.index));
}

}  // namespace appendfs::sim
