#include "master/chunks/repair/copyset_mover.h"

#include <algorithm>
#include <tuple>

namespace appendfs {
namespace {

// Chunks may move to the copysets of this many of the emptiest servers from anywhere.
constexpr size_t kEmptiestServers = 4;
// Migration fills a server beyond this share of its capacity only from a server that is fuller.
constexpr double kMaxShareForMigration = 0.9;

}  // namespace

CopysetMover::CopysetMover(const ServerTable& servers, std::vector<ServerUsage> usages,
                           double threshold, Duration now)
    : servers_(servers), threshold_(threshold), now_(now) {
  std::ranges::stable_sort(usages, {}, &ServerUsage::share);
  for (const ServerUsage& usage : usages) {
    usages_[usage.server->id] = usage;
    if (emptiest_.size() < kEmptiestServers) emptiest_.push_back(usage.server->id);
  }
  is_balanced_ = usages.empty() || usages.back().share() - usages.front().share() <= threshold;
}

std::vector<ReplicaMove> CopysetMover::Plan(const SealedChunk& chunk) {
  const std::optional<Copyset> holders = HoldersOf(chunk);
  if (!holders || chunk.length() == 0) return {};
  const std::optional<size_t> current = servers_.copysets().Find(*holders);
  if (current && (is_balanced_ || settled_.contains(*current))) return {};
  ++searches_;
  const auto bytes = static_cast<double>(chunk.length());
  const std::optional<size_t> target =
      current ? FindEmptier(*holders, bytes) : FindNearest(*holders, bytes);
  if (!target) {
    if (current && !FindEmptier(*holders, 0)) settled_.insert(*current);
    return {};
  }
  std::vector<ReplicaMove> moves =
      MovesToCopyset(servers_, *holders, servers_.copysets().members(*target));
  for (const ReplicaMove& move : moves) {
    usages_.at(move.from).used -= bytes;
    usages_.at(move.to).used += bytes;
  }
  return moves;
}

std::optional<Copyset> CopysetMover::HoldersOf(const SealedChunk& chunk) const {
  Copyset holders;
  size_t count = 0;
  for (const SealedChunk::Replica& replica : chunk.replicas()) {
    const ServerState& server = servers_.AtSlot(replica.server);
    // A drained server keeps its replicas until it is removed.
    if (server.draining || !server.alive) continue;
    if (replica.health != ReplicaHealth::kGood || !replica.confirmed(server) ||
        count == holders.size())
      return std::nullopt;
    holders[count++] = server.id;
  }
  if (count < holders.size()) return std::nullopt;
  return holders;
}

std::vector<uint32_t> CopysetMover::Destinations(const Copyset& holders) const {
  std::vector<uint32_t> indexes;
  const auto add = [&](ServerId server) {
    for (uint32_t index : servers_.copysets().CopysetsOf(server)) indexes.push_back(index);
  };
  std::ranges::for_each(holders, add);
  std::ranges::for_each(emptiest_, add);
  return indexes;
}

std::optional<CopysetMover::Effect> CopysetMover::EffectOf(const Copyset& holders,
                                                           const Copyset& target,
                                                           double bytes) const {
  Effect effect;
  for (ServerId id : holders) {
    if (std::ranges::count(target, id) > 0) continue;
    const auto source = usages_.find(id);
    if (source == usages_.end()) return std::nullopt;
    const ServerUsage& usage = source->second;
    effect.gain += (usage.used - bytes / 2) / usage.capacity;
    effect.fullest_source = std::max(effect.fullest_source, (usage.used - bytes) / usage.capacity);
  }
  for (ServerId id : target) {
    if (std::ranges::count(holders, id) > 0) continue;
    const auto found = usages_.find(id);
    if (found == usages_.end()) return std::nullopt;
    const ServerUsage& usage = found->second;
    const double share = (usage.used + bytes) / usage.capacity;
    if (share >= 1 || now_ < usage.server->suspect_until ||
        !usage.server->reachability.error.empty())
      return std::nullopt;
    ++effect.moves;
    effect.gain -= (usage.used + bytes / 2) / usage.capacity;
    effect.fullest_target = std::max(effect.fullest_target, share);
    effect.emptiest_target = std::min(effect.emptiest_target, share);
  }
  return effect;
}

std::optional<size_t> CopysetMover::FindNearest(const Copyset& holders, double bytes) const {
  std::optional<std::tuple<size_t, double, size_t>> best;
  for (uint32_t index : Destinations(holders)) {
    const std::optional<Effect> effect =
        EffectOf(holders, servers_.copysets().members(index), bytes);
    if (!effect || effect->fullest_target > std::max(kMaxShareForMigration, effect->fullest_source))
      continue;
    const std::tuple<size_t, double, size_t> cost(effect->moves, -effect->gain, index);
    if (!best || cost < *best) best = cost;
  }
  if (!best) return std::nullopt;
  return std::get<2>(*best);
}

std::optional<size_t> CopysetMover::FindEmptier(const Copyset& holders, double bytes) const {
  std::optional<size_t> best;
  double best_gain = 0;
  for (uint32_t index : Destinations(holders)) {
    const std::optional<Effect> effect =
        EffectOf(holders, servers_.copysets().members(index), bytes);
    // The move must relieve a server that is too full compared with a target, and must not make
    // another server the fullest instead. A small gain is not worth up to three copies.
    if (!effect || effect->moves == 0 ||
        effect->fullest_source - effect->emptiest_target <= threshold_ ||
        effect->fullest_target > effect->fullest_source || effect->gain <= threshold_ / 2)
      continue;
    const double gain_per_copy = effect->gain / static_cast<double>(effect->moves);
    if (gain_per_copy <= best_gain) continue;
    best = index;
    best_gain = gain_per_copy;
  }
  return best;
}

}  // namespace appendfs
