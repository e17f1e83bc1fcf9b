#include "tests/bench/fleet/fleet_layout.h"

#include <algorithm>
#include <random>

#include "common/str_cat.h"
#include "master/chunks/cluster/copyset_planner.h"

namespace appendfs::bench {
namespace {

constexpr uint64_t kMaxRandomSets = 1'000'000;
constexpr uint64_t kMinCapacityBytes = 1ull << 40;

}  // namespace

// The servers are at most a third full, so that they have space for the chunks of a lost rack.
FleetLayout::FleetLayout(const FleetOptions& options)
    : options_(options),
      capacity_bytes_(std::max(kMinCapacityBytes, 3 * kReplicationFactor * options.chunks /
                                                      options.servers * kDefaultChunkBytes)),
      sets_of_server_(options.servers + 1) {
  if (!options.random_placement) {
    DomainNumbers domains;
    std::vector<CopysetServer> servers;
    for (ServerId id(1); id.value() <= options.servers; id = id.Next())
      servers.push_back({id, domains.Of(DomainOf(id), id), capacity_bytes_});
    copysets_ = CopysetTable(PlanCopysets({}, servers, options.scatter_width));
  }
  for (size_t index = 0; index < copysets_.size(); ++index)
    sets_.push_back(copysets_.members(index));
  if (sets_.empty()) AddRandomSets();
  for (size_t index = 0; index < sets_.size(); ++index)
    for (ServerId server : sets_[index]) sets_of_server_[server.value()].push_back(index);
}

void FleetLayout::AddRandomSets() {
  std::mt19937_64 random(1);
  const bool has_enough_racks = options_.racks >= kReplicationFactor;
  sets_.resize(std::min(options_.chunks, kMaxRandomSets));
  for (Copyset& set : sets_)
    for (auto member = set.begin(); member != set.end();) {
      *member = ServerId(1 + random() % options_.servers);
      const auto conflicts = [&](ServerId other) {
        return other == *member || (has_enough_racks && RackOf(other) == RackOf(*member));
      };
      if (std::none_of(set.begin(), member, conflicts)) ++member;
    }
}

uint64_t FleetLayout::RackOf(ServerId server) const {
  return options_.racks == 0 ? 0 : server.value() % options_.racks;
}

std::string FleetLayout::DomainOf(ServerId server) const {
  return StrCat("rack=r", RackOf(server), ",host=h", server);
}

uint64_t FleetLayout::NextChunkOn(ServerId server, uint64_t handle) const {
  const std::vector<uint64_t>& own = sets_of_server_[server.value()];
  if (own.empty()) return 0;
  const uint64_t index = handle % sets_.size();
  const auto later = std::ranges::upper_bound(own, index);
  const uint64_t next = handle - index + (later != own.end() ? *later : sets_.size() + own.front());
  return IsInitial(next) ? next : 0;
}

}  // namespace appendfs::bench
