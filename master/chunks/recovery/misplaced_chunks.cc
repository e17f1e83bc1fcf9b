#include "master/chunks/recovery/misplaced_chunks.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "master/chunks/cluster/placement.h"

namespace appendfs {
namespace {

constexpr size_t kMaxEndingChunks = 4096;
constexpr size_t kMaxConcurrentRecoveries = 256;
// For this long after a failed create, no chunk is replaced in order to use that server.
constexpr Duration kCreateFailurePenalty = std::chrono::seconds(60);
constexpr int kMaxLagCount = 5;
// A check visits every open chunk under the mutex. While it finds nothing, the interval is at least
// this long per open chunk, which bounds its share of a core.
constexpr Duration kIntervalPerOpenChunk = std::chrono::microseconds(100);

}  // namespace

std::vector<PlacementCandidate> MisplacedChunks::EligibleServers(Duration now) const {
  std::vector<PlacementCandidate> fit = cluster_.servers.Candidates(now);
  std::erase_if(fit, [&](const PlacementCandidate& candidate) CLUSTER_LOCKED {
    const ServerState& server = *cluster_.servers.Find(candidate.server);
    const Duration failed = std::max(server.last_failed_create, -kCreateFailurePenalty);
    const bool lagged_recently =
        server.lagged &&
        now - *server.lagged < options_.lag_penalty * std::min(server.lag_count, kMaxLagCount);
    return candidate.suspect || !server.reported || lagged_recently ||
           now - failed < kCreateFailurePenalty ||
           server.available_bytes <= cluster_.options().chunk_bytes;
  });
  return fit;
}

std::string_view MisplacedChunks::ReasonToReplace(const OpenChunk& chunk, bool has_three_servers,
                                                  const Spread& best, Duration now) const {
  std::vector<Domain> domains;
  size_t keeping_up = 0;
  bool leaving = false, gone = false;
  for (const OpenChunk::Member& member : chunk.members) {
    const ServerState& server = *cluster_.servers.Find(member.server);
    keeping_up += server.alive && !member.lagging;
    leaving |= server.draining;
    gone |= !server.alive && now - server.last_contact >= options_.gone_after;
    domains.push_back(server.domain_ids);
  }
  if (gone) return "one of its servers has been down for too long";
  if (!has_three_servers) return "";
  if (leaving) return "one of its servers is being drained";
  if (now - chunk.since < options_.min_age) return "";
  if (keeping_up < kReplicationFactor) return "it has two replicas and a third server is available";
  if (SpreadOf(domains) < best) return "it could span more failure domains";
  return "";
}

void MisplacedChunks::OnTick(Duration now) {
  if (cluster_.safe_mode || now < next_) return;
  next_ = now + options_.check_interval;
  const std::vector<PlacementCandidate> fit = EligibleServers(now);
  const bool has_three_servers = fit.size() >= kReplicationFactor;
  const Spread best = BestSpread(fit);
  const auto before = std::exchange(ending_, {});
  std::vector<std::pair<ChunkHandle, std::string_view>> overdue;
  cluster_.chunks.ForEachOpen([&](const OpenChunk& chunk) CLUSTER_LOCKED {
    if (recovery_driver_.Find(chunk.handle()) || recovery_driver_.IsQueued(chunk.handle())) return;
    const std::string_view why = ReasonToReplace(chunk, has_three_servers, best, now);
    if (why.empty()) return;
    const auto previous = before.find(chunk.handle());
    if (previous == before.end() && ending_.size() >= kMaxEndingChunks) return;
    const Duration since = previous == before.end() ? now : previous->second;
    ending_.emplace(chunk.handle(), since);
    if (previous == before.end())
      LOG(INFO) << "replacing open chunk: chunk=" << chunk.handle() << " epoch=" << chunk.epoch()
                << " inode=" << chunk.inode() << ": " << why;
    else if (now - since >= options_.close_timeout)
      overdue.emplace_back(chunk.handle(), why);
  });
  if (ending_.empty())
    next_ = std::max(
        next_, now + kIntervalPerOpenChunk * static_cast<int64_t>(cluster_.chunks.open_count()));
  size_t in_flight = recovery_driver_.count();
  for (const auto& [handle, why] : overdue)
    if (in_flight++ < kMaxConcurrentRecoveries)
      recovery_driver_.Recover(*cluster_.chunks.FindOpen(handle), why, ChunkUse::kFinished);
}

void MisplacedChunks::AddEndingChunks(ServerId primary, v1::HeartbeatResponse& response) const {
  for (const auto& [handle, since] : ending_) {
    const OpenChunk* chunk = cluster_.chunks.FindOpen(handle);
    if (chunk && chunk->primary() == primary) response.add_ending_chunks(handle.value());
  }
}

}  // namespace appendfs
