#include "master/chunks/repair/balancer.h"

#include <algorithm>
#include <utility>

#include "master/chunks/repair/copyset_mover.h"
#include "master/chunks/repair/replica_counts.h"

namespace appendfs {
namespace {

constexpr size_t kMovesPerRound = 256;
constexpr size_t kChunksScannedPerRound = 20'000;
// With copysets, a round grows with the cluster, so that each server has the same pace at any size.
constexpr size_t kMovesPerServerAndRound = 16;
// This limits the time for which a round holds the cluster mutex.
constexpr size_t kMaxSearchesPerRound = 2048;

bool Emptier(const auto& a, const auto& b) { return a.share() < b.share(); }

}  // namespace

std::vector<ServerUsage> Balancer::Usages(Duration now) const {
  std::vector<ServerUsage> usages;
  for (const ServerState& server : servers_.all()) {
    if (!server.alive || !server.reported || server.draining || server.InMaintenance(now)) continue;
    if (server.capacity_bytes == 0) continue;
    usages.push_back({&server,
                      static_cast<double>(server.capacity_bytes -
                                          std::min(server.available_bytes, server.capacity_bytes)),
                      static_cast<double>(server.capacity_bytes)});
  }
  return usages;
}

double Balancer::Difference(Duration now) const {
  const std::vector<ServerUsage> usages = Usages(now);
  if (usages.empty()) return 0;
  const auto [emptiest, fullest] =
      std::minmax_element(usages.begin(), usages.end(), Emptier<ServerUsage, ServerUsage>);
  return 100 * (fullest->share() - emptiest->share());
}

std::vector<Balancer::Move> Balancer::PlanRound(uint32_t threshold_percent, Duration now) {
  std::vector<Move> moves;
  const double threshold = threshold_percent / 100.0;
  const ChunkHandle first = std::exchange(next_, ChunkHandle());
  if (!servers_.copysets().empty()) return PlanInCopysets(first, threshold, now);
  if (Difference(now) <= threshold_percent) return moves;
  std::vector<ServerUsage> usages = Usages(now);
  auto usage_of = [&](const ServerState& server) {
    return std::find_if(usages.begin(), usages.end(),
                        [&](const ServerUsage& usage) { return usage.server == &server; });
  };
  const auto visit = [&](ChunkHandle handle, const SealedChunk& chunk) {
    if (moves.size() >= kMovesPerRound || chunk.length() == 0) return;
    const ReplicaCounts counts(chunk, servers_, {}, now);
    if (!counts.IsComplete() || counts.confirmed != counts.good) return;
    auto from = usages.end();
    for (const ReplicaCounts::Live& at : counts.live)
      if (auto usage = usage_of(*at.server);
          usage != usages.end() && (from == usages.end() || Emptier(*from, *usage)))
        from = usage;
    if (from == usages.end()) return;
    std::vector<Domain> others = counts.domains;
    others.erase(std::find(others.begin(), others.end(), from->server->domain_ids));
    const Spread spread = SpreadOf(counts.domains);
    auto to = usages.end();
    for (auto usage = usages.begin(); usage != usages.end(); ++usage)
      if (!chunk.Find(usage->server->slot) && (to == usages.end() || Emptier(*usage, *to)) &&
          SpreadWith(others, usage->server->domain_ids) >= spread)
        to = usage;
    if (to == usages.end() || from->share() - to->share() <= threshold) return;
    const auto bytes = static_cast<double>(chunk.length());
    if ((from->used - bytes) / from->capacity < (to->used + bytes) / to->capacity) return;
    from->used -= bytes;
    to->used += bytes;
    moves.push_back({handle, from->server->id, to->server->id, chunk.length()});
  };
  next_ = chunks_.ForSomeSealed(first, kChunksScannedPerRound, visit).value_or(ChunkHandle());
  return moves;
}

std::vector<Balancer::Move> Balancer::PlanInCopysets(ChunkHandle first, double threshold,
                                                     Duration now) {
  const size_t max_moves =
      std::max(kMovesPerRound, kMovesPerServerAndRound * servers_.alive_count());
  CopysetMover mover(servers_, Usages(now), threshold, now);
  std::vector<Move> moves;
  std::optional<ChunkHandle> skipped;  // the first chunk that did not fit into this round
  const auto visit = [&](ChunkHandle handle, const SealedChunk& chunk) {
    if (moves.size() >= max_moves || mover.searches() >= kMaxSearchesPerRound) {
      if (!skipped) skipped = handle;
      return;
    }
    const std::vector<ReplicaMove> steps = mover.Plan(chunk);
    if (steps.empty()) return;
    moves.push_back(
        {handle, steps[0].from, steps[0].to, chunk.length(), {steps.begin() + 1, steps.end()}});
  };
  const std::optional<ChunkHandle> next =
      chunks_.ForSomeSealed(first, kChunksScannedPerRound, visit);
  next_ = skipped.value_or(next.value_or(ChunkHandle()));
  return moves;
}

}  // namespace appendfs
