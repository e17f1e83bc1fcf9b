#include "master/monitoring/membership_event_reporter.h"

#include <algorithm>
#include <utility>

#include "common/str_cat.h"
#include "master/monitoring/masters_health.h"

namespace appendfs {

void MembershipEventReporter::Emit(const char* kind, ClusterEvent::Level level,
                                   const std::string& text) {
  events_.Emit({kind, level, text, ServerId(), ChunkHandle(), InodeId()});
}

void MembershipEventReporter::Update(const v1::ListMastersResponse& masters) {
  std::map<uint64_t, Known> now;
  for (const v1::MasterState& master : masters.masters()) {
    const std::string& address = master.member().address();
    const bool down = IsDown(master);
    const auto before = known_.find(master.member().member_id());
    if (before == known_.end() && !known_.empty())
      Emit("master-joined", ClusterEvent::Level::kInfo, StrCat("master ", address, " has joined"));
    const bool was_down = before != known_.end() && before->second.down;
    const bool was_rolled_back = before != known_.end() && before->second.rolled_back;
    if (master.rolled_back() && !was_rolled_back)
      Emit("master-rolled-back", ClusterEvent::Level::kError, DescribeRollback(master));
    else if (down && !was_down)
      Emit("master-away", ClusterEvent::Level::kWarning,
           StrCat("master ", address, " has stopped responding"));
    if (!down && was_down)
      Emit("master-back", ClusterEvent::Level::kInfo, StrCat("master ", address, " is back"));
    const bool differed = before != known_.end() && before->second.differs;
    if (master.differs() && !differed)
      Emit("master-tables-differ", ClusterEvent::Level::kError,
           StrCat("the metadata of master ", address,
                  " differs from that of the others: if a majority ",
                  "agrees, it copies their metadata; check that machine for bad memory, and report "
                  "this as a bug"));
    if (!master.differs() && differed && !down)
      Emit("master-tables-agree", ClusterEvent::Level::kInfo,
           StrCat("master ", address, " has the same metadata as the others again"));
    const bool is_damaged = !master.damage().empty();
    if (is_damaged && (before == known_.end() || !before->second.damaged))
      Emit("master-damaged", ClusterEvent::Level::kError, DescribeDamage(master));
    now[master.member().member_id()] = {address, down, master.differs(), master.rolled_back(),
                                        is_damaged};
  }
  for (const auto& [member, master] : known_)
    if (!now.contains(member))
      Emit("master-removed", ClusterEvent::Level::kInfo,
           StrCat("master ", master.address, " was removed"));
  known_ = std::move(now);
  UpdateLinks(masters);
}

void MembershipEventReporter::UpdateLinks(const v1::ListMastersResponse& masters) {
  std::map<std::string, v1::BrokenLink> now;
  for (const v1::BrokenLink& link : masters.broken_links()) {
    const std::string ends = DescribeLinkEnds(link);
    if (!broken_links_.contains(ends))
      Emit("link-broken", ClusterEvent::Level::kWarning, DescribeBrokenLink(link));
    now[ends] = link;
  }
  const auto is_running = [&](const std::string& address) {
    return std::ranges::any_of(masters.masters(), [&](const v1::MasterState& master) {
      return master.member().address() == address && master.running();
    });
  };
  // A link also leaves the list when one of its masters goes down, which restores nothing.
  for (const auto& [ends, link] : broken_links_)
    if (!now.contains(ends) && is_running(link.to()) &&
        (!link.from_master() || is_running(link.from())))
      Emit("link-restored", ClusterEvent::Level::kInfo,
           StrCat("the link between ", ends, " is no longer reported as broken"));
  broken_links_ = std::move(now);
}

}  // namespace appendfs
