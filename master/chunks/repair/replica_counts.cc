#include "master/chunks/repair/replica_counts.h"

#include <algorithm>

namespace appendfs {
namespace {

bool HasTheBytes(const SealedChunk::Replica& replica) {
  return replica.health == ReplicaHealth::kGood || replica.health == ReplicaHealth::kHolder;
}

}  // namespace

ReplicaCounts::ReplicaCounts(const SealedChunk& chunk, const ServerTable& servers,
                             std::span<const ServerId> busy, Duration now) {
  const size_t capacity = chunk.replicas().size() + busy.size();
  live.reserve(capacity);
  domains.reserve(capacity);
  for (std::vector<ServerId>* ids : {&sources, &taken, &holders}) ids->reserve(capacity);
  auto expect = [&](const ServerState& server) {
    const std::optional<Duration> until = server.ExpectedUntil(now);
    if (until) expected_by = expected++ == 0 ? *until : std::min(expected_by, *until);
  };
  for (const SealedChunk::Replica& replica : chunk.replicas()) {
    const ServerState& server = servers.AtSlot(replica.server);
    taken.push_back(server.id);
    if (!server.alive) {
      if (replica.health == ReplicaHealth::kDamaged) continue;
      absent = true;
      expect(server);
      continue;
    }
    const Live& at = live.emplace_back(
        Live{&replica, &server, std::find(busy.begin(), busy.end(), server.id) != busy.end()});
    running += at.running;
    if (HasTheBytes(replica)) sources.push_back(server.id);
    if (!at.stays()) continue;
    ++staying;
    domains.push_back(server.domain_ids);
    holders.push_back(server.id);
    good += at.good();
    confirmed += at.good() && replica.confirmed(server);
  }
  for (ServerId id : busy) {
    const ServerState* server = servers.Find(id);
    if (!server || chunk.Find(server->slot)) continue;
    taken.push_back(id);
    domains.push_back(server->domain_ids);
    holders.push_back(id);
    ++running;
    ++staying;
  }
  if (staying >= kReplicationFactor) return;
  // A server that has never registered with this master could have a replica.
  for (ServerSlot slot : servers.unregistered()) {
    if (chunk.Find(slot)) continue;
    absent = true;
    expect(servers.AtSlot(slot));
  }
}

Spread SpreadOfStaying(const SealedChunk& chunk, const ServerTable& servers) {
  std::array<Domain, SealedChunk::kMaxReplicas> domains;
  size_t count = 0;
  for (const SealedChunk::Replica& replica : chunk.replicas()) {
    const ServerState& server = servers.AtSlot(replica.server);
    if (server.alive && !server.draining) domains[count++] = server.domain_ids;
  }
  return SpreadOf({domains.data(), count});
}

size_t CountGood(const SealedChunk& chunk, const ServerTable& servers) {
  return static_cast<size_t>(
      std::ranges::count_if(chunk.replicas(), [&](const SealedChunk::Replica& replica) {
        const ServerState& server = servers.AtSlot(replica.server);
        return server.alive && !server.draining && replica.health == ReplicaHealth::kGood;
      }));
}

bool HasSource(const SealedChunk& chunk, const ServerTable& servers) {
  return std::ranges::any_of(chunk.replicas(), [&](const SealedChunk::Replica& replica) {
    return servers.AtSlot(replica.server).alive && HasTheBytes(replica);
  });
}

std::vector<Domain> ReplicaCounts::DomainsWithout(const Live& one) const {
  std::vector<Domain> others = domains;
  others.erase(std::find(others.begin(), others.end(), one.server->domain_ids));
  return others;
}

std::vector<ServerId> ReplicaCounts::HoldersWithout(const Live& one) const {
  std::vector<ServerId> others = holders;
  std::erase(others, one.server->id);
  return others;
}

}  // namespace appendfs
