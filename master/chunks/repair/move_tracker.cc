#include "master/chunks/repair/move_tracker.h"

#include "master/chunks/cluster/placement.h"

namespace appendfs {

std::vector<ChunkHandle> MoveTracker::RemoveWaiting() {
  std::vector<ChunkHandle> waiting;
  for (const auto& [handle, move] : moves_)
    if (!move.begun) waiting.push_back(handle);
  for (ChunkHandle handle : waiting) moves_.erase(handle);
  return waiting;
}

void MoveTracker::Advance(ChunkHandle handle) {
  Move& move = moves_.at(handle);
  if (move.then.empty()) return;
  move =
      Move{move.then.front().from, move.then.front().to, {move.then.begin() + 1, move.then.end()}};
}

const MoveTracker::Move* MoveTracker::Find(ChunkHandle handle) const {
  const auto move = moves_.find(handle);
  return move == moves_.end() ? nullptr : &move->second;
}

bool MoveTracker::CanMove(ChunkHandle handle, const SealedChunk& chunk) const {
  const Move* move = Find(handle);
  if (!move) return false;
  const ServerState* from = servers_.Find(move->from);
  const ServerState* to = servers_.Find(move->to);
  return from && to && to->alive && !to->draining && chunk.Find(from->slot) &&
         !chunk.Find(to->slot);
}

bool MoveTracker::WantsToMove(ChunkHandle handle, const SealedChunk& chunk,
                              const ReplicaCounts& counts, const Spread& best, Duration now) {
  if (CanMove(handle, chunk)) return true;
  moves_.erase(handle);
  const std::optional<Move> better = BetterSpread(chunk, counts, best, now);
  if (better) moves_.emplace(handle, *better);
  return better.has_value();
}

std::optional<MoveTracker::Move> MoveTracker::BetterSpread(const SealedChunk& chunk,
                                                           const ReplicaCounts& counts,
                                                           const Spread& best, Duration now) const {
  Spread reached = SpreadOf(counts.domains);
  if (reached >= best) return std::nullopt;
  std::optional<Move> move;
  // Prefer the move that brings the chunk closest to a copyset, so that it does not move again.
  size_t best_overlap = 0;
  for (const ReplicaCounts::Live& at : counts.live) {
    if (!at.good() || !at.stays()) continue;
    std::vector<ServerId> holders = counts.HoldersWithout(at);
    const std::vector<ServerId> targets =
        CopysetTargets(servers_, holders, counts.taken, chunk.length(), now);
    if (targets.empty()) continue;
    holders.push_back(targets.front());
    const size_t overlap = servers_.copysets().MaxOverlap(holders);
    if (overlap <= best_overlap) continue;
    best_overlap = overlap;
    move = Move{at.server->id, targets.front()};
  }
  if (move) return move;
  const std::vector<PlacementCandidate> candidates = WithoutSuspects(servers_.Candidates(now));
  for (const ReplicaCounts::Live& at : counts.live) {
    if (!at.good() || !at.stays()) continue;
    const std::vector<Domain> others = counts.DomainsWithout(at);
    const ServerId to = PlaceCopy(candidates, chunk.length(), counts.taken, others);
    if (!to) continue;
    const Spread with = SpreadWith(others, servers_.Find(to)->domain_ids);
    if (with <= reached) continue;
    reached = with;
    move = Move{at.server->id, to};
  }
  return move;
}

}  // namespace appendfs
