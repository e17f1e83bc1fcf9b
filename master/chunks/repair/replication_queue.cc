#include "master/chunks/repair/replication_queue.h"

#include <algorithm>
#include <array>
#include <vector>

#include "common/planted.h"
#include "master/chunks/cluster/copyset_placement.h"
#include "master/chunks/cluster/placement.h"

namespace appendfs {
namespace {

// How many blocked chunks of one priority a pass visits before it moves on.
constexpr size_t kMaxBlocked = 64;

constexpr std::array kInOrder = {ReplicationPriority::kLastCopy, ReplicationPriority::kMissing,
                                 ReplicationPriority::kLeaving, ReplicationPriority::kMove};

constexpr uint64_t kMinShareDivisor =
    10;  // copies get at least 1/10 of the rate, regardless of appends

}  // namespace

void ReplicationThrottle::SetAppendRate(ServerId server, uint64_t bytes_per_second) {
  servers_[server].appends = bytes_per_second;
}

bool ReplicationThrottle::MayWrite(ServerId server, bool urgent, Duration now) const {
  auto it = servers_.find(server);
  if (it == servers_.end()) return true;
  return it->second.in < options_.max_into_server && (urgent || it->second.throttled_until <= now);
}

bool ReplicationThrottle::MayRead(ServerId server, bool urgent, Duration now) const {
  auto it = servers_.find(server);
  if (it == servers_.end()) return true;
  return it->second.out < options_.max_out_of_server &&
         (urgent || it->second.throttled_until <= now);
}

void ReplicationThrottle::Begin(ServerId target, ServerId source, uint64_t bytes, Duration now) {
  ++running_;
  ++servers_[target].in;
  ++servers_[source].out;
  Spend(servers_[target], bytes, now);
  Spend(servers_[source], bytes, now);
}

void ReplicationThrottle::End(ServerId target, ServerId source) {
  --running_;
  --servers_[target].in;
  --servers_[source].out;
}

void ReplicationThrottle::Spend(Server& server, uint64_t bytes, Duration now) const {
  const uint64_t all = std::max<uint64_t>(options_.bytes_per_second, kMinShareDivisor);
  const uint64_t left = std::max(all - std::min(all, server.appends), all / kMinShareDivisor);
  const std::chrono::duration<double> takes(static_cast<double>(bytes) / static_cast<double>(left));
  server.throttled_until =
      std::max(server.throttled_until, now) + std::chrono::duration_cast<Duration>(takes);
}

void ReplicationQueue::Put(ChunkHandle handle, std::optional<ReplicationPriority> priority) {
  for (ReplicationPriority other : kInOrder)
    if (other != priority) Of(other).chunks.erase(handle);
  if (priority) Of(*priority).chunks.insert(handle);
}

bool ReplicationQueue::endangered() const {
  return std::ranges::any_of(kInOrder, [this](ReplicationPriority priority) {
    return priority != ReplicationPriority::kMove && !Of(priority).chunks.empty();
  });
}

void ReplicationQueue::Serve(absl::FunctionRef<Decision(ChunkHandle, ReplicationPriority)> serve,
                             bool briefly) {
  for (ReplicationPriority priority : kInOrder) ServeLevel(priority, briefly, serve);
}

void ReplicationQueue::ServeLevel(
    ReplicationPriority priority, bool briefly,
    absl::FunctionRef<Decision(ChunkHandle, ReplicationPriority)> serve) {
  Level& level = Of(priority);
  size_t blocked = 0;
  bool started = false;
  for (size_t left = level.chunks.size();
       left > 0 && !level.chunks.empty() && blocked < kMaxBlocked && !throttle_.Full();) {
    auto at = level.chunks.lower_bound(level.next);
    if (at == level.chunks.end()) at = level.chunks.begin();
    const ChunkHandle handle = *at;
    const Decision decision = serve(handle, priority);
    if (briefly && started && decision == Decision::kBusy) return;
    started |= decision == Decision::kStart;
    level.next = decision == Decision::kStart ? handle : handle.Next();
    left -= decision != Decision::kStart;
    blocked += decision == Decision::kBusy;
    if (decision == Decision::kNoTarget || decision == Decision::kNotNeeded)
      level.chunks.erase(handle);
  }
}

ReplicationQueue::Decision ReplicationQueue::Choose(RepairTask& task, const SealedChunk& chunk,
                                                    const ReplicaCounts& counts,
                                                    ReplicationPriority priority, ServerId to,
                                                    std::span<const ServerId> failed,
                                                    Duration now) const {
  const bool urgent = priority == ReplicationPriority::kLastCopy;
  // The target reads from the first source, and falls back to the others.
  task.sources = counts.sources;
  const auto source = std::ranges::find_if(task.sources, [&](ServerId server) {
    return now >= servers_.Find(server)->suspect_until && throttle_.MayRead(server, urgent, now);
  });
  if (source == task.sources.end()) return Decision::kBusy;
  std::iter_swap(task.sources.begin(), source);
  bool busy = false;
  task.server = to ? to : ChooseTarget(chunk, counts, urgent, failed, now, busy);
  if (!task.server) return busy ? Decision::kBusy : Decision::kNoTarget;
  return throttle_.MayWrite(task.server, urgent, now) ? Decision::kStart : Decision::kBusy;
}

ServerId ReplicationQueue::ChooseTarget(const SealedChunk& chunk, const ReplicaCounts& counts,
                                        bool urgent, std::span<const ServerId> failed, Duration now,
                                        bool& busy) const {
  for (const ReplicaCounts::Live& at : counts.live) {
    if (!at.damaged() || !at.stays() || at.running || now < at.server->suspect_until) continue;
    if (throttle_.MayWrite(at.server->id, urgent, now)) return at.server->id;
    busy = true;
  }
  if (busy || counts.staying >= kReplicationFactor) return {};
  std::vector<ServerId> taken = counts.taken;
  taken.insert(taken.end(), failed.rbegin(), failed.rend());
  if (!PLANTED(kRepairOutsideCopyset)) {
    const std::vector<ServerId> targets =
        CopysetTargets(servers_, counts.holders, taken, chunk.length(), now);
    for (ServerId target : targets)
      if (throttle_.MayWrite(target, urgent, now)) return target;
    // A chunk with one replica does not wait for its copyset. The balancer moves it there later.
    busy = !targets.empty() && !urgent;
    if (busy) return {};
  }
  std::vector<PlacementCandidate> candidates = WithoutSuspects(servers_.Candidates(now));
  ServerId best = PlaceCopy(candidates, chunk.length(), taken, counts.domains);
  while (!best && taken.size() > counts.taken.size()) {
    taken.pop_back();
    best = PlaceCopy(candidates, chunk.length(), taken, counts.domains);
  }
  if (!best || throttle_.MayWrite(best, urgent, now)) return best;
  // The best target is throttled. Use another one if its spread is as good.
  std::erase_if(candidates, [&](const PlacementCandidate& candidate) {
    return !throttle_.MayWrite(candidate.server, urgent, now);
  });
  const ServerId next = PlaceCopy(candidates, chunk.length(), taken, counts.domains);
  busy = !next || SpreadWith(counts.domains, servers_.Find(next)->domain_ids) <
                      SpreadWith(counts.domains, servers_.Find(best)->domain_ids);
  return busy ? ServerId() : next;
}

}  // namespace appendfs
