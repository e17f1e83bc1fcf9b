#include "master/monitoring/masters_health.h"

#include <algorithm>
#include <utility>

#include "common/str_cat.h"
#include "master/base/problems.h"

namespace appendfs {
namespace {

// A master counts as down after being unreachable this long, which is longer than a restart takes.
constexpr uint64_t kDownAfterMs = 3000;

std::string Describe(const v1::MasterState& master) {
  return StrCat("master ", master.member().address());
}

bool IsCutOffFromLeader(const v1::ListMastersResponse& list, const std::string& address) {
  const auto leader = std::ranges::find_if(list.masters(), &v1::MasterState::leads);
  if (leader == list.masters().end()) return false;
  return std::ranges::any_of(list.broken_links(), [&](const v1::BrokenLink& link) {
    return link.from_master() &&
           std::minmax(link.from(), link.to()) == std::minmax(address, leader->member().address());
  });
}

// Advises removing a master only if nothing suggests that it is running.
std::string DescribeDown(const v1::MasterState& master) {
  if (master.running())
    return StrCat(Describe(master),
                  " is running, but does not respond to the leader: check its log, and the network "
                  "between the two");
  return StrCat(Describe(master), " is down: restart it; if it is permanently lost, ",
                "start another master with --join, then run 'appendfs admin masters remove ",
                master.member().address(), "'");
}

}  // namespace

std::string DescribeLinkEnds(const v1::BrokenLink& link) {
  return link.from_master() ? StrCat("masters ", link.from(), " and ", link.to())
                            : StrCat("the client host ", link.from(), " and master ", link.to());
}

std::string DescribeBrokenLink(const v1::BrokenLink& link) {
  return StrCat("the link between ", DescribeLinkEnds(link), " is broken",
                link.from_master() ? ", although both are running"
                                   : ", so metadata operations on that host block",
                ": check the network and the firewalls between them");
}

bool IsDown(const v1::MasterState& master) {
  if (master.rolled_back()) return true;
  return !master.reachable() && (master.silent_ms() == 0 || master.silent_ms() >= kDownAfterMs);
}

std::string DescribeRollback(const v1::MasterState& master) {
  return StrCat(Describe(master), " is refused because its data directory is an old copy: start ",
                "it with its newest data directory, or move the directory aside and use --join");
}

std::string DescribeDamage(const v1::MasterState& master) {
  return StrCat(Describe(master), " has a damaged table file (", master.damage(),
                "): it copies the metadata from an undamaged master; check its disk");
}

std::vector<v1::Problem> FindMasterProblems(const v1::ListMastersResponse& list) {
  std::vector<v1::Problem> found;
  const auto add = [&found](const problems::Kind& kind, std::string text) {
    found.push_back(problems::Make(kind, std::move(text)));
  };
  int voters = 0, present = 0;
  bool any_stopped = false;
  for (const v1::MasterState& master : list.masters()) {
    voters += master.member().votes();
    present += master.member().votes() && !IsDown(master);
    any_stopped |= IsDown(master) && (!master.running() || master.rolled_back());
  }
  const int majority = voters / 2 + 1;
  if (voters > 2 && present <= majority)
    add(problems::kQuorumAtRisk,
        StrCat(present, " of ", voters,
               " masters are left: if one more fails, the quorum is lost and ",
               "metadata operations block",
               any_stopped ? "; restart the masters that are down" : ""));
  for (const v1::BrokenLink& link : list.broken_links())
    add(problems::kLinkBroken, DescribeBrokenLink(link));
  for (const v1::MasterState& master : list.masters())
    if (master.rolled_back())
      add(problems::kMasterRefused, DescribeRollback(master));
    else if (IsDown(master) && !IsCutOffFromLeader(list, master.member().address()))
      add(problems::kMasterDown, DescribeDown(master));
  for (const v1::MasterState& master : list.masters())
    if (!IsDown(master) && master.behind() >= kFarBehind)
      add(problems::kMasterBehind,
          StrCat(Describe(master), " is ", master.behind(), " changes behind: it ",
                 master.member().votes() ? "has a slow disk, CPU or network"
                                         : "is fetching a snapshot of the metadata, so wait for it",
                 "; see 'appendfs admin masters'"));
  for (const v1::MasterState& master : list.masters())
    if (!IsDown(master) && !master.leads() && master.disk_full())
      add(problems::kFollowerDiskFull,
          StrCat("the disk of ", Describe(master), " is full: free some space; until then it ",
                 "cannot become the leader, and it exits if its log cannot be written"));
  for (const v1::MasterState& master : list.masters())
    if (!IsDown(master) && !master.leads() && master.disk_low())
      add(problems::kMasterDiskLow,
          StrCat("the disk of ", Describe(master),
                 " is almost full, in bytes or inodes: free space on it"));
  const bool all_are_damaged =
      list.masters_size() > 1 &&
      std::ranges::none_of(list.masters(),
                           [](const v1::MasterState& master) { return master.damage().empty(); });
  if (all_are_damaged)
    add(problems::kMetadataDamaged,
        StrCat("every master has a damaged table file (", list.masters(0).damage(),
               "): keep the existing backups, and restore the newest one"));
  for (const v1::MasterState& master : list.masters()) {
    if (IsDown(master)) continue;
    if (!master.damage().empty() && !all_are_damaged)
      add(problems::kMasterDamaged, DescribeDamage(master));
    if (!master.identity_error().empty())
      add(problems::kCredentials,
          StrCat(Describe(master), " keeps its old identity: ", master.identity_error()));
  }
  if (list.masters_size() == 2)
    add(problems::kEvenMasters,
        "two masters are no safer than one: start a third with 'appendfs-master --join HOST:PORT'");
  else if (list.masters_size() > 0 && list.masters_size() % 2 == 0)
    add(problems::kEvenMasters,
        StrCat(list.masters_size(), " masters tolerate only as many failures as ",
               list.masters_size() - 1, ": start one more, or remove one with ",
               "'appendfs admin masters remove'"));
  return found;
}

}  // namespace appendfs
