#include "master/server/leader_transfer_policy.h"

#include <chrono>
#include <utility>

#include "common/str_cat.h"
#include "master/raft/consensus_core.h"
#include "master/raft/sync_times.h"

namespace appendfs {
namespace {

constexpr Duration kTransferCooldown = std::chrono::minutes(10);
constexpr int kSlowThreshold = 10;
constexpr int kCutOffThreshold = 3;

// A master that needs a snapshot or lags behind would not win the election.
bool CouldLead(const v1::MasterState& master) {
  return master.member().votes() && master.reachable() && !master.differs() &&
         master.damage().empty() && master.behind() <= ConsensusCore::kMaxCaughtUpLag;
}

// Returns the most up-to-date other master that could lead and has free space, or null if there is
// none.
const v1::MasterState* FindMasterWithSpace(const v1::ListMastersResponse& masters) {
  const v1::MasterState* best = nullptr;
  for (const v1::MasterState& master : masters.masters())
    if (master.member().member_id() != masters.self() && CouldLead(master) && !master.disk_full() &&
        (!best || master.behind() < best->behind()))
      best = &master;
  return best;
}

bool MajorityHasSpace(const v1::ListMastersResponse& masters, bool here) {
  int voters = 0, full = 0;
  for (const v1::MasterState& master : masters.masters()) {
    if (!master.member().votes()) continue;
    ++voters;
    full += master.member().member_id() == masters.self()
                ? !here
                : master.reachable() && master.disk_full();
  }
  return voters - full > voters / 2;
}

}  // namespace

std::optional<LeaderTransferPolicy::Recommendation> LeaderTransferPolicy::Evaluate(
    const v1::ListMastersResponse& masters, const absl::Status& disk_space,
    const ServerReachability& reach, Duration now) {
  const v1::MasterState* const with_space = FindMasterWithSpace(masters);
  other_has_space_ = with_space != nullptr;
  majority_has_space_ = masters.masters().empty() || MajorityHasSpace(masters, disk_space.ok());
  if (!disk_space.ok() && with_space)
    return Recommendation{std::string(disk_space.message()),
                          MemberId(with_space->member().member_id())};
  std::optional<Recommendation> recommendation = CheckDiskAndTables(masters);
  if (std::optional<Recommendation> cut_off = CheckReachability(masters, reach))
    recommendation = std::move(cut_off);
  if (!recommendation || now < cooldown_until_) return std::nullopt;
  cooldown_until_ = now + kTransferCooldown;
  slow_count_ = cut_off_count_ = 0;
  return recommendation;
}

void LeaderTransferPolicy::Reset() {
  other_has_space_ = majority_has_space_ = true;
  slow_count_ = cut_off_count_ = 0;
}

// Chunkservers that are down contact no master, so they never cause a transfer.
std::optional<LeaderTransferPolicy::Recommendation> LeaderTransferPolicy::CheckReachability(
    const v1::ListMastersResponse& masters, const ServerReachability& reach) {
  const v1::MasterState* best = nullptr;
  size_t best_count = reach.here;
  for (const v1::MasterState& master : masters.masters()) {
    const auto found = reach.elsewhere.find(MemberId(master.member().member_id()));
    if (found == reach.elsewhere.end() || found->second <= best_count) continue;
    if (!CouldLead(master) || master.disk_full()) continue;
    best = &master;
    best_count = found->second;
  }
  // Refused chunkservers try the other masters too, but those have the same metadata.
  cut_off_count_ = best && !reach.rolled_back ? cut_off_count_ + 1 : 0;
  if (cut_off_count_ < kCutOffThreshold) return std::nullopt;
  return Recommendation{StrCat(reach.here, " chunkservers can reach this master, but ", best_count,
                               " others can reach only ", best->member().address()),
                        MemberId(best->member().member_id())};
}

std::optional<LeaderTransferPolicy::Recommendation> LeaderTransferPolicy::CheckDiskAndTables(
    const v1::ListMastersResponse& masters) {
  const v1::MasterState *own = nullptr, *fastest = nullptr;
  for (const v1::MasterState& master : masters.masters()) {
    if (master.member().member_id() == masters.self())
      own = &master;
    else if (CouldLead(master) && master.usual_sync_us() != 0 &&
             (!fastest || master.usual_sync_us() < fastest->usual_sync_us()))
      fastest = &master;
  }
  const bool is_slow =
      own && fastest && IsMuchSlower(own->usual_sync_us(), fastest->usual_sync_us());
  slow_count_ = is_slow ? slow_count_ + 1 : 0;
  if (own && !own->damage().empty())
    return Recommendation{"this master's metadata is damaged", MemberId()};
  if (own && own->differs())
    return Recommendation{"this master's metadata differs from the other masters'", MemberId()};
  if (slow_count_ < kSlowThreshold) return std::nullopt;
  return Recommendation{
      StrCat("Raft log syncs take ", own->usual_sync_us() / 1000, " ms on this master, but ",
             fastest->usual_sync_us() / 1000, " ms on ", fastest->member().address()),
      MemberId(fastest->member().member_id())};
}

}  // namespace appendfs
