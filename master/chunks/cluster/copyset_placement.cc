#include "master/chunks/cluster/copyset_placement.h"

#include <algorithm>
#include <array>
#include <optional>
#include <tuple>

#include "absl/container/flat_hash_map.h"

namespace appendfs {
namespace {

// A writer leaves its copyset when that is fuller than the emptiest one by this share of its
// capacity. This is half of the balancer's default threshold, so that new chunks even out the usage
// before the balancer has to move old ones.
constexpr double kMaxUsageImbalance = 0.05;
// A writer leaves its copyset when that has this many more open chunks than the idlest one, so that
// the failure of one server does not interrupt thousands of files.
constexpr uint32_t kMaxOpenImbalance = 1024;

// A copyset in which every member can take a new chunk.
struct CopysetChoice {
  size_t index = 0;
  double usage = 0;          // the used share of the fullest member's capacity
  uint32_t open_chunks = 0;  // the open chunks of the member that has the most
  uint32_t total_open_chunks = 0;
  bool busy = false;  // a member is busy as a primary
};

using CandidatesById = absl::flat_hash_map<ServerId, const PlacementCandidate*>;

std::vector<CopysetChoice> UsableCopysets(const CopysetTable& copysets,
                                          const CandidatesById& candidates) {
  std::vector<CopysetChoice> usable;
  usable.reserve(copysets.size());
  for (size_t index = 0; index < copysets.size(); ++index) {
    CopysetChoice choice{index};
    const auto add = [&](ServerId id) {
      const auto found = candidates.find(id);
      if (found == candidates.end()) return false;
      const PlacementCandidate& member = *found->second;
      const auto capacity = static_cast<double>(std::max<uint64_t>(member.capacity_bytes, 1));
      choice.usage =
          std::max(choice.usage, 1 - static_cast<double>(member.available_bytes) / capacity);
      choice.open_chunks = std::max(choice.open_chunks, member.open_chunks);
      choice.total_open_chunks += member.open_chunks;
      choice.busy |= member.busy;
      return true;
    };
    if (std::ranges::all_of(copysets.members(index), add)) usable.push_back(choice);
  }
  return usable;
}

void DropOverloaded(std::vector<CopysetChoice>& choices) {
  const double emptiest = std::ranges::min(choices, {}, &CopysetChoice::usage).usage;
  std::erase_if(choices, [&](const CopysetChoice& choice) {
    return choice.usage > emptiest + kMaxUsageImbalance;
  });
  const uint32_t idlest = std::ranges::min(choices, {}, &CopysetChoice::open_chunks).open_chunks;
  std::erase_if(choices, [&](const CopysetChoice& choice) {
    return choice.open_chunks >= idlest + kMaxOpenImbalance;
  });
}

size_t ChooseCopyset(const CopysetTable& copysets, std::span<const CopysetChoice> choices,
                     const CandidatesById& candidates, PrimaryHint hint) {
  const auto rank = [&](const CopysetChoice& choice) {
    return RendezvousHash(hint.writer.value(), choice.index);
  };
  // A file that keeps its primary busy all by itself stays there: it would do the same to any other
  // primary, and a warm connection has more throughput than a new one.
  if (const auto previous = candidates.find(hint.previous_primary);
      previous != candidates.end() && previous->second->busy && previous->second->primaries <= 1) {
    const auto has_previous = [&](const CopysetChoice& choice) {
      return copysets.Overlap(choice.index, {&hint.previous_primary, 1}) > 0;
    };
    const CopysetChoice& same = *std::ranges::max_element(choices, {}, [&](const auto& choice) {
      return std::pair(has_previous(choice), rank(choice));
    });
    if (has_previous(same)) return same.index;
  }
  const CopysetChoice& preferred = *std::ranges::max_element(choices, {}, rank);
  if (hint.writer && !preferred.busy) return preferred.index;
  // Not the writer's second choice, because all of its busy files would meet there again.
  const auto load = [](const CopysetChoice& choice) {
    return std::tuple(choice.busy, choice.total_open_chunks, choice.usage);
  };
  return std::ranges::min_element(choices, {}, load)->index;
}

std::vector<Domain> DomainsOfServers(const ServerTable& servers, std::span<const ServerId> ids) {
  std::vector<Domain> domains;
  domains.reserve(ids.size());
  for (ServerId id : ids)
    if (const ServerState* server = servers.Find(id)) domains.push_back(server->domain_ids);
  return domains;
}

bool ContainsServer(std::span<const ServerId> servers, ServerId server) {
  return std::ranges::find(servers, server) != servers.end();
}

}  // namespace

absl::StatusOr<ChunkPlacement> PlaceChunkInCopyset(const ServerTable& servers, uint64_t chunk_bytes,
                                                   Duration now, PrimaryHint hint) {
  const std::vector<PlacementCandidate> all = servers.Candidates(now);
  const CopysetTable& copysets = servers.copysets();
  if (copysets.empty()) return PlaceChunk(all, chunk_bytes, hint);
  CandidatesById candidates(all.size());
  for (const PlacementCandidate& candidate : all)
    if (!candidate.suspect && candidate.available_bytes > chunk_bytes)
      candidates[candidate.server] = &candidate;
  std::vector<CopysetChoice> choices = UsableCopysets(copysets, candidates);
  if (choices.empty()) return PlaceChunk(all, chunk_bytes, hint);
  DropOverloaded(choices);

  const Copyset& chosen = copysets.members(ChooseCopyset(copysets, choices, candidates, hint));
  std::array<PlacementCandidate, kReplicationFactor> members;
  std::ranges::transform(chosen, members.begin(), [&](ServerId id) { return *candidates.at(id); });
  return ChunkPlacement{{chosen.begin(), chosen.end()}, ChoosePrimary(members, hint)};
}

std::vector<ServerId> CopysetTargets(const ServerTable& servers, std::span<const ServerId> holders,
                                     std::span<const ServerId> exclude, uint64_t bytes,
                                     Duration now) {
  const CopysetTable& copysets = servers.copysets();
  if (copysets.empty()) return {};
  const std::vector<Domain> domains = DomainsOfServers(servers, holders);
  Spread wanted = servers.best_spread();
  for (uint8_t& count : wanted) count = std::min(count, static_cast<uint8_t>(holders.size() + 1));
  const auto is_usable = [&](ServerId id) {
    if (ContainsServer(holders, id) || ContainsServer(exclude, id)) return false;
    const std::optional<PlacementCandidate> target = servers.Candidate(id, now);
    return target && !target->suspect && target->available_bytes > bytes &&
           SpreadWith(domains, target->domain) >= wanted;
  };
  std::vector<ServerId> targets;
  for (size_t overlap = holders.size(); overlap > 0 && targets.empty(); --overlap)
    for (ServerId holder : holders)
      for (uint32_t index : copysets.CopysetsOf(holder)) {
        if (copysets.Overlap(index, holders) != overlap) continue;
        for (ServerId member : copysets.members(index))
          if (!ContainsServer(targets, member) && is_usable(member)) targets.push_back(member);
      }
  return targets;
}

std::vector<ReplicaMove> MovesToCopyset(const ServerTable& servers, Copyset holders,
                                        const Copyset& target) {
  const auto spread_of = [&](const Copyset& set) {
    return SpreadOf(DomainsOfServers(servers, set));
  };
  std::vector<ReplicaMove> moves;
  while (!std::ranges::is_permutation(holders, target)) {
    std::optional<ReplicaMove> best;
    Spread best_spread = spread_of(holders);
    for (ServerId from : holders)
      for (ServerId to : target) {
        if (ContainsServer(target, from) || ContainsServer(holders, to)) continue;
        Copyset moved = holders;
        std::ranges::replace(moved, from, to);
        const Spread spread = spread_of(moved);
        if (best ? spread <= best_spread : spread < best_spread) continue;
        best = {from, to};
        best_spread = spread;
      }
    if (!best) return {};
    std::ranges::replace(holders, best->from, best->to);
    moves.push_back(*best);
  }
  return moves;
}

}  // namespace appendfs
