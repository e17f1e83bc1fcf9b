#include "master/chunks/cluster/copyset_planner.h"

#include <algorithm>
#include <cmath>
#include <optional>
#include <tuple>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/container/inlined_vector.h"

namespace appendfs {
namespace {

// A seat changes owner only if the old owner would still have the higher load with this many seats
// fewer, and the new owner with this many more. Any value above 0.5 makes the moves terminate, and
// keeps a small change of capacity from moving a seat back. With 1, two servers of almost the same
// capacity could stay two seats apart.
constexpr double kSeatMargin = 0.75;
// One step can enable another, so the steps are repeated. In practice two rounds suffice.
constexpr int kMaxPlanningRounds = 8;

class CopysetPlanner {
 public:
  CopysetPlanner(std::span<const CopysetServer> servers, uint32_t scatter_width);
  std::vector<PlannedCopyset> Plan(std::span<const PlannedCopyset> before);

 private:
  struct Server : CopysetServer {
    double weight = 1;  // capacity, relative to the mean of the available servers
    int owned = 0;      // seats that the server owns
    int active = 0;     // seats that the server occupies, as their owner or substitute
    // The server is in a copyset with a vacant seat, so it will be the source of copies.
    bool is_source = false;
  };
  using Members = absl::InlinedVector<Server*, kReplicationFactor>;
  struct SeatIndex {
    size_t copyset, seat;
  };

  Server* Find(ServerId id) const;
  bool IsAvailable(ServerId id) const { return Find(id) && Find(id)->available; }
  // Returns the current members, without the seat `except`. Empty seats are left out.
  Members MembersOf(const PlannedCopyset& seats, size_t except = kReplicationFactor) const;
  static Spread SpreadOfMembers(const Members& members, const Server* another = nullptr);
  static Copyset KeyOf(const Members& members, const Server* another = nullptr);
  // Returns true if `others` and `another` already form a copyset.
  bool IsDuplicate(const Members& others, const Server& another) const;
  // Returns how many copysets `another` already shares with each of `others`, in total.
  int SharedCopysets(const Members& others, const Server& another) const;

  // Adds a copyset to the counts (`sign` is 1), or removes it from them (-1).
  void Count(const PlannedCopyset& seats, int sign);
  void SetSeat(SeatIndex at, CopysetSeat seat);
  void Remove(size_t index);
  // Returns the best available server to join `others`, or null if there is none.
  Server* Pick(const Members& others, uint64_t salt);

  void FillVacantSeats();
  void ImproveSpread();
  void Shrink();
  // Removes a copyset, and gives each server that had no other seat one in another copyset. Returns
  // false, and changes nothing, if there is no such seat.
  bool TryDissolve(size_t index);
  // Adds a copyset, with `first` in it if that is not null. Returns false if it found no new one.
  bool Add(Server* first);
  void BalanceSeats();
  std::optional<SeatIndex> FindSeatFor(const Server& receiver) const;

  const uint32_t scatter_width_;
  std::vector<Server> servers_;
  std::vector<Server*> available_;
  absl::flat_hash_map<ServerId, Server*> by_id_;
  Spread best_spread_{};
  std::vector<PlannedCopyset> copysets_;
  absl::flat_hash_map<Copyset, int> copyset_counts_;
  absl::flat_hash_map<std::pair<ServerId, ServerId>, int> pair_counts_;  // has both orders
};

CopysetPlanner::CopysetPlanner(std::span<const CopysetServer> servers, uint32_t scatter_width)
    : scatter_width_(scatter_width) {
  for (const CopysetServer& server : servers) servers_.push_back({server});
  double capacity = 0;
  for (Server& server : servers_) {
    by_id_[server.id] = &server;
    if (!server.available) continue;
    available_.push_back(&server);
    server.weight = static_cast<double>(std::max<uint64_t>(server.capacity_bytes, 1));
    capacity += server.weight;
  }
  for (Server* server : available_)
    server->weight *= static_cast<double>(available_.size()) / capacity;
  Members best;
  while (best.size() < std::min<size_t>(available_.size(), kReplicationFactor))
    best.push_back(Pick(best, 0));
  best_spread_ = SpreadOfMembers(best);
}

std::vector<PlannedCopyset> CopysetPlanner::Plan(std::span<const PlannedCopyset> before) {
  for (PlannedCopyset seats : before) {
    for (CopysetSeat& seat : seats) {
      if (IsAvailable(seat.owner) || !IsAvailable(seat.substitute)) seat.substitute = {};
      // A substitute already has the chunks, so it inherits the seat of a removed server.
      if (!Find(seat.owner)) seat = {seat.substitute, {}};
    }
    copysets_.push_back(seats);
    Count(seats, 1);
  }
  FillVacantSeats();
  for (int round = 0; round < kMaxPlanningRounds; ++round) {
    const std::vector<PlannedCopyset> previous = copysets_;
    ImproveSpread();
    Shrink();
    // Servers that are down or draining do not count, so a replacement for one adds no copysets.
    while (copysets_.size() < CopysetBudget(available_.size(), scatter_width_))
      if (!Add(nullptr)) break;
    BalanceSeats();
    for (Server* server : available_)
      if (server->owned == 0) Add(server);
    if (copysets_ == previous) break;
  }
  return std::move(copysets_);
}

// --- bookkeeping -------------------------------------------------------------------------------

CopysetPlanner::Server* CopysetPlanner::Find(ServerId id) const {
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : found->second;
}

CopysetPlanner::Members CopysetPlanner::MembersOf(const PlannedCopyset& seats,
                                                  size_t except) const {
  Members members;
  for (size_t i = 0; i < seats.size(); ++i)
    if (i != except && seats[i].owner) members.push_back(Find(seats[i].member()));
  return members;
}

Spread CopysetPlanner::SpreadOfMembers(const Members& members, const Server* another) {
  absl::InlinedVector<Domain, kReplicationFactor> domains;
  for (const Server* member : members)
    if (member->available) domains.push_back(member->domain);
  if (another) domains.push_back(another->domain);
  return SpreadOf({domains.data(), domains.size()});
}

Copyset CopysetPlanner::KeyOf(const Members& members, const Server* another) {
  Copyset key{};
  for (size_t i = 0; i < members.size(); ++i) key[i] = members[i]->id;
  if (another) key.back() = another->id;
  std::ranges::sort(key);
  return key;
}

bool CopysetPlanner::IsDuplicate(const Members& others, const Server& another) const {
  if (others.size() + 1 < kReplicationFactor) return false;
  const auto found = copyset_counts_.find(KeyOf(others, &another));
  return found != copyset_counts_.end() && found->second > 0;
}

int CopysetPlanner::SharedCopysets(const Members& others, const Server& another) const {
  int shared = 0;
  for (const Server* other : others)
    if (const auto found = pair_counts_.find({other->id, another.id}); found != pair_counts_.end())
      shared += found->second;
  return shared;
}

void CopysetPlanner::Count(const PlannedCopyset& seats, int sign) {
  for (const CopysetSeat& seat : seats)
    if (seat.owner) Find(seat.owner)->owned += sign;
  const Members members = MembersOf(seats);
  copyset_counts_[KeyOf(members)] += sign;
  for (Server* member : members) {
    member->active += sign;
    for (const Server* other : members)
      if (other != member) pair_counts_[{member->id, other->id}] += sign;
  }
}

void CopysetPlanner::SetSeat(SeatIndex at, CopysetSeat seat) {
  Count(copysets_[at.copyset], -1);
  copysets_[at.copyset][at.seat] = seat;
  Count(copysets_[at.copyset], 1);
}

// The other copysets keep their indexes, except for the last. Clients choose a copyset by index.
void CopysetPlanner::Remove(size_t index) {
  Count(copysets_[index], -1);
  copysets_[index] = copysets_.back();
  copysets_.pop_back();
}

CopysetPlanner::Server* CopysetPlanner::Pick(const Members& others, uint64_t salt) {
  Server* best = nullptr;
  std::tuple<Spread, bool, int64_t, bool, int, uint64_t> best_score;
  for (Server* server : available_) {
    if (std::ranges::find(others, server) != others.end()) continue;
    const Spread spread = SpreadOfMembers(others, server);
    // The load is rounded so that among almost equal servers, the next criterion decides.
    const int64_t load =
        server->active == 0 ? 0 : std::llround((server->active + 1) / server->weight);
    // This avoids the hash lookups below for most servers.
    if (best && std::tuple(spread, true, -load, true, 1, uint64_t{0}) < best_score) continue;
    const std::tuple score(spread, !IsDuplicate(others, *server), -load, !server->is_source,
                           -SharedCopysets(others, *server),
                           RendezvousHash(salt, server->id.value()));
    if (best && score <= best_score) continue;
    best = server;
    best_score = score;
  }
  return best;
}

// --- servers that have left ----------------------------------------------------------------------

// A server's reads and writes for copies share its bandwidth, so the sources are chosen last.
void CopysetPlanner::FillVacantSeats() {
  for (const PlannedCopyset& seats : copysets_)
    if (std::ranges::any_of(seats, [&](const auto& seat) { return !IsAvailable(seat.member()); }))
      for (Server* member : MembersOf(seats)) member->is_source = true;
  for (size_t index = copysets_.size(); index-- > 0;) {
    for (size_t i = 0; i < kReplicationFactor; ++i) {
      const CopysetSeat seat = copysets_[index][i];
      if (IsAvailable(seat.member())) continue;
      const Server* picked = Pick(MembersOf(copysets_[index], i), index);
      if (!picked) continue;
      SetSeat({index, i},
              seat.owner ? CopysetSeat{seat.owner, picked->id} : CopysetSeat{picked->id, {}});
    }
    if (MembersOf(copysets_[index]).size() < kReplicationFactor) Remove(index);
  }
}

void CopysetPlanner::ImproveSpread() {
  if (available_.size() < kReplicationFactor) return;
  for (size_t index = 0; index < copysets_.size(); ++index) {
    const PlannedCopyset& seats = copysets_[index];
    for (Spread spread; (spread = SpreadOfMembers(MembersOf(seats))) < best_spread_;) {
      // Prefer to replace a substitute, which is temporary anyway, and then the most loaded member.
      std::optional<std::tuple<Spread, bool, double, size_t, ServerId>> best;
      for (size_t i = 0; i < seats.size(); ++i) {
        const Members others = MembersOf(seats, i);
        const Server *picked = Pick(others, index), *replaced = Find(seats[i].member());
        const std::tuple change(SpreadOfMembers(others, picked),
                                static_cast<bool>(seats[i].substitute),
                                replaced->active / replaced->weight, i, picked->id);
        if (!best || change > *best) best = change;
      }
      const auto [improved, is_substitute, load, i, picked] = *best;
      if (improved <= spread) break;
      SetSeat({index, i},
              is_substitute ? CopysetSeat{seats[i].owner, picked} : CopysetSeat{picked, {}});
    }
  }
}

void CopysetPlanner::Shrink() {
  while (copysets_.size() > CopysetBudget(servers_.size(), scatter_width_)) {
    // Remove the copyset with the most loaded owners, but never the only seat of a server.
    std::optional<std::pair<double, size_t>> victim;
    for (size_t index = 0; index < copysets_.size(); ++index) {
      double load = 0;
      bool is_needed = false;
      for (const CopysetSeat& seat : copysets_[index]) {
        const Server& owner = *Find(seat.owner);
        load += owner.owned / owner.weight;
        is_needed |= owner.owned == 1;
      }
      if (!is_needed && (!victim || load >= victim->first)) victim = {load, index};
    }
    if (victim) {
      Remove(victim->second);
      continue;
    }
    const size_t count = copysets_.size();
    size_t index = 0;
    while (index < count && !TryDissolve(index)) ++index;
    if (index == count) return;
  }
}

bool CopysetPlanner::TryDissolve(size_t index) {
  const std::vector<PlannedCopyset> before = copysets_;
  Remove(index);
  for (const CopysetSeat& seat : before[index]) {
    const Server& owner = *Find(seat.owner);
    if (owner.owned > 0) continue;
    const std::optional<SeatIndex> other = owner.available ? FindSeatFor(owner) : std::nullopt;
    if (other) {
      SetSeat(*other, {owner.id, {}});
      continue;
    }
    for (const PlannedCopyset& seats : copysets_) Count(seats, -1);
    copysets_ = before;
    for (const PlannedCopyset& seats : copysets_) Count(seats, 1);
    return false;
  }
  return true;
}

// --- servers that have joined --------------------------------------------------------------------

bool CopysetPlanner::Add(Server* first) {
  if (available_.size() < kReplicationFactor) return false;
  Members members;
  if (first) members.push_back(first);
  while (members.size() < kReplicationFactor) {
    Server* picked = Pick(members, copysets_.size());
    if (IsDuplicate(members, *picked)) return false;
    members.push_back(picked);
  }
  PlannedCopyset& seats = copysets_.emplace_back();
  for (size_t i = 0; i < seats.size(); ++i) seats[i].owner = members[i]->id;
  Count(seats, 1);
  return true;
}

// Only owned seats count, so that a server that is down for a while moves no other server's seats.
void CopysetPlanner::BalanceSeats() {
  // If the failure domains allow one server no further seat, they allow none to the more loaded
  // servers of its domain either. This is the widest level at which servers differ.
  size_t level = 0;
  while (level + 1 < kDomainLevels && best_spread_[level] <= 1) ++level;
  absl::flat_hash_set<uint32_t> exhausted;
  while (true) {
    const auto load = [](const Server* server) {
      return server->owned == 0 ? 0 : (server->owned + kSeatMargin) / server->weight;
    };
    const Server* receiver = nullptr;
    for (const Server* server : available_)
      if (!exhausted.contains(server->domain[level]) &&
          (!receiver || load(server) < load(receiver)))
        receiver = server;
    if (!receiver) return;
    const bool has_donor = std::ranges::any_of(available_, [&](const Server* donor) {
      return donor->owned > 1 && (donor->owned - kSeatMargin) / donor->weight >= load(receiver);
    });
    if (!has_donor) return;
    if (const std::optional<SeatIndex> seat = FindSeatFor(*receiver))
      SetSeat(*seat, {receiver->id, {}});
    else
      exhausted.insert(receiver->domain[level]);
  }
}

std::optional<CopysetPlanner::SeatIndex> CopysetPlanner::FindSeatFor(const Server& receiver) const {
  const double min_load =
      receiver.owned == 0 ? 0 : (receiver.owned + kSeatMargin) / receiver.weight;
  std::optional<SeatIndex> best;
  std::tuple<int64_t, int, uint64_t> best_score;
  for (size_t index = 0; index < copysets_.size(); ++index) {
    const PlannedCopyset& seats = copysets_[index];
    // The spread of a copyset with a substitute says nothing about that of its owners.
    if (std::ranges::any_of(seats, [&](const CopysetSeat& seat) {
          return seat.owner == receiver.id || !IsAvailable(seat.owner);
        }))
      continue;
    for (size_t i = 0; i < seats.size(); ++i) {
      const Server& donor = *Find(seats[i].owner);
      if (donor.owned <= 1 || (donor.owned - kSeatMargin) / donor.weight < min_load) continue;
      const Members others = MembersOf(seats, i);
      if (SpreadOfMembers(others, &receiver) < SpreadOfMembers(others, &donor) ||
          IsDuplicate(others, receiver))
        continue;
      const std::tuple<int64_t, int, uint64_t> score(
          std::llround(donor.active / donor.weight), -SharedCopysets(others, receiver),
          RendezvousHash(receiver.id.value(), index * seats.size() + i));
      if (best && score <= best_score) continue;
      best = {index, i};
      best_score = score;
    }
  }
  return best;
}

}  // namespace

size_t CopysetBudget(size_t servers, uint32_t scatter_width) {
  // Each seat gives a server `kReplicationFactor - 1` partners.
  return servers * scatter_width / (kReplicationFactor - 1) / kReplicationFactor;
}

std::vector<PlannedCopyset> PlanCopysets(std::span<const PlannedCopyset> before,
                                         std::span<const CopysetServer> servers,
                                         uint32_t scatter_width) {
  if (servers.size() <= kReplicationFactor ||
      2 * CopysetBudget(servers.size(), scatter_width) >= PossibleCopysets(servers.size()))
    return {};
  return CopysetPlanner(servers, scatter_width).Plan(before);
}

}  // namespace appendfs
