#include "master/chunks/cluster/placement.h"

#include <algorithm>
#include <tuple>

#include "common/str_cat.h"
#include "common/util/plural.h"
#include "common/util/units.h"

namespace appendfs {
namespace {

// Returns the server's load for placement. Open chunks weigh more on a fuller server, so that disks
// of different sizes fill evenly.
double Load(const PlacementCandidate& candidate) {
  double free_share = candidate.capacity_bytes == 0
                          ? 0.01
                          : static_cast<double>(candidate.available_bytes) /
                                static_cast<double>(candidate.capacity_bytes);
  return (candidate.open_chunks + 1) / std::max(free_share, 0.01);
}

// Orders candidates for another replica, best first, given the domains of the existing replicas.
class CandidateOrder {
 public:
  explicit CandidateOrder(std::span<const Domain> beside) : beside_(beside) {}
  bool operator()(const PlacementCandidate& a, const PlacementCandidate& b) {
    if (a.suspect != b.suspect) return b.suspect;
    const Spread with_a = SpreadWith(beside_, a.domain), with_b = SpreadWith(beside_, b.domain);
    if (with_a != with_b) return with_a > with_b;
    return std::tuple(Load(a), a.primaries, a.server) < std::tuple(Load(b), b.primaries, b.server);
  }

 private:
  const std::span<const Domain> beside_;
};

// For the sake of writer affinity, a server may be primary of this many more open chunks than
// another member.
constexpr uint32_t kMaxPrimaryImbalance = 256;

// Rendezvous hashing: gives each writer an order of the servers that is the same on every master.
uint64_t Rank(ClientId writer, ServerId server) {
  constexpr uint64_t kGoldenRatio = 0x9e3779b97f4a7c15;
  uint64_t rank = writer.value() * kGoldenRatio + server.value();
  for (int round = 0; round < 2; ++round) rank = (rank ^ (rank >> 32)) * kGoldenRatio;
  return rank;
}

}  // namespace

ServerId ChoosePrimary(std::span<const PlacementCandidate> members, PrimaryHint hint) {
  if (std::ranges::any_of(members, &PlacementCandidate::slow)) {
    std::vector<PlacementCandidate> others(members.begin(), members.end());
    std::erase_if(others, [](const PlacementCandidate& member) { return member.slow; });
    if (!others.empty()) return ChoosePrimary(others, hint);
  }
  const PlacementCandidate& idlest = *std::ranges::min_element(
      members, {}, [](const auto& member) { return std::tuple(member.suspect, member.primaries); });
  const auto is_fit = [&](const PlacementCandidate& member) {
    return member.suspect == idlest.suspect &&
           member.primaries < idlest.primaries + kMaxPrimaryImbalance;
  };
  for (const PlacementCandidate& member : members) {
    if (member.server != hint.previous_primary || !is_fit(member)) continue;
    // The + 1 is for the previous chunk, which is still counted.
    return member.busy && member.primaries > idlest.primaries + 1 ? idlest.server : member.server;
  }
  if (!hint.writer || std::ranges::any_of(members, &PlacementCandidate::busy)) return idlest.server;
  const auto preference = [&](const PlacementCandidate& member) {
    return std::tuple(is_fit(member), Rank(hint.writer, member.server));
  };
  return std::ranges::max_element(members, {}, preference)->server;
}

absl::StatusOr<ChunkPlacement> PlaceChunk(std::span<const PlacementCandidate> candidates,
                                          uint64_t chunk_bytes, PrimaryHint hint) {
  std::vector<const PlacementCandidate*> fit;
  for (const PlacementCandidate& candidate : candidates)
    if (candidate.available_bytes > chunk_bytes) fit.push_back(&candidate);
  if (fit.size() < kWriteQuorum) {
    if (candidates.size() < kWriteQuorum)
      return MakeError(
          v1::QUORUM_LOST,
          StrCat("new chunk: ", Counted(candidates.size(), "chunkserver is", "chunkservers are"),
                 " alive, 2 are needed"));
    return MakeError(v1::NO_SPACE, StrCat("new chunk: ", fit.size(), " of ", candidates.size(),
                                          " live chunkservers have ", BytesToString(chunk_bytes),
                                          " of free space, 2 are needed"));
  }
  std::vector<PlacementCandidate> chosen;
  std::vector<Domain> domains;
  while (!fit.empty() && chosen.size() < kReplicationFactor) {
    CandidateOrder better(domains);
    auto next = std::min_element(fit.begin(), fit.end(),
                                 [&](const auto* a, const auto* b) { return better(*a, *b); });
    if (chosen.size() >= kWriteQuorum && (*next)->suspect) break;
    chosen.push_back(**next);
    domains.push_back((*next)->domain);
    fit.erase(next);
  }

  ChunkPlacement placement;
  for (const PlacementCandidate& member : chosen) placement.members.push_back(member.server);
  placement.primary = ChoosePrimary(chosen, hint);
  return placement;
}

std::vector<PlacementCandidate> WithoutSuspects(std::vector<PlacementCandidate> candidates) {
  std::erase_if(candidates, [](const PlacementCandidate& candidate) { return candidate.suspect; });
  return candidates;
}

Spread BestSpread(std::span<const PlacementCandidate> candidates) {
  std::vector<Domain> domains;
  while (domains.size() < std::min<size_t>(candidates.size(), kReplicationFactor)) {
    auto next =
        std::max_element(candidates.begin(), candidates.end(),
                         [&](const PlacementCandidate& a, const PlacementCandidate& b) {
                           return SpreadWith(domains, a.domain) < SpreadWith(domains, b.domain);
                         });
    domains.push_back(next->domain);
  }
  return SpreadOf(domains);
}

ServerId PlaceCopy(std::span<const PlacementCandidate> candidates, uint64_t bytes,
                   std::span<const ServerId> exclude, std::span<const Domain> beside) {
  CandidateOrder better(beside);
  const PlacementCandidate* best = nullptr;
  for (const PlacementCandidate& candidate : candidates) {
    if (candidate.available_bytes <= bytes) continue;
    if (std::find(exclude.begin(), exclude.end(), candidate.server) != exclude.end()) continue;
    if (!best || better(candidate, *best)) best = &candidate;
  }
  return best ? best->server : ServerId();
}

}  // namespace appendfs
