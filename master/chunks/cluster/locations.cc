#include "master/chunks/cluster/locations.h"

#include <algorithm>
#include <tuple>
#include <vector>

#include "absl/container/inlined_vector.h"

namespace appendfs {

bool IsReadFromBucket(const ChunkTable& chunks, const ServerTable& servers,
                      const v1::Chunk& chunk) {
  if (chunk.tier() == v1::TIER_LOCAL) return false;
  const SealedChunk* sealed = chunks.FindSealed(ChunkHandle(chunk.handle()));
  if (!sealed) return false;
  // Just after a failover, the replicas have only not been reported yet.
  if (!sealed->cold() && sealed->replicas().empty() &&
      (servers.alive_count() == 0 || !servers.LiveReported()))
    return false;
  return sealed->cold() || std::ranges::none_of(sealed->replicas(), [&](const auto& replica) {
           return servers.AtSlot(replica.server).alive &&
                  (replica.health == ReplicaHealth::kGood ||
                   replica.health == ReplicaHealth::kHolder);
         });
}

const ServerState* ChooseBucketReader(const ChunkTable& chunks, const ServerTable& servers,
                                      const v1::Chunk& chunk) {
  const SealedChunk* sealed = chunks.FindSealed(ChunkHandle(chunk.handle()));
  // Rendezvous hashing of the file and the GiB within it: a lost server changes no other's cache.
  const auto rank = [&](const ServerState& server) {
    uint64_t hash = 0;
    for (const uint64_t part : {chunk.inode(), chunk.base_offset() >> 30, server.id.value()}) {
      hash = (hash ^ part) * 0x9e3779b97f4a7c15;
      hash ^= hash >> 29;
    }
    // A server prefers its own replica to the bucket, even a stray one.
    const bool has_replica = sealed && sealed->Find(server.slot);
    return std::tuple(!has_replica, server.slow.empty() && server.reachability.error.empty(), hash);
  };
  const ServerState* best = nullptr;
  for (const ServerState& server : servers.all())
    if (server.alive && (!best || rank(server) > rank(*best))) best = &server;
  return best;
}

ServerId ChooseSearchedReplica(const ChunkTable& chunks, const ServerTable& servers,
                               ChunkHandle handle) {
  const SealedChunk* const at_rest = chunks.FindSealed(handle);
  if (at_rest == nullptr || at_rest->cold()) return {};
  absl::InlinedVector<ServerId, 4> usable;
  for (const SealedChunk::Replica& replica : at_rest->replicas())
    if (const ServerState& server = servers.AtSlot(replica.server);
        server.alive &&
        (replica.health == ReplicaHealth::kGood || replica.health == ReplicaHealth::kHolder))
      usable.push_back(server.id);
  std::ranges::sort(usable);
  return usable.empty() ? ServerId() : usable[handle.value() % usable.size()];
}

void FillLocations(const ChunkTable& chunks, const ServerTable& servers, v1::Chunk& chunk) {
  if (IsReadFromBucket(chunks, servers, chunk)) {
    chunk.clear_replicas();
    if (const ServerState* reader = ChooseBucketReader(chunks, servers, chunk))
      *chunk.add_replicas() = servers.AddressOf(reader->id);
    return;
  }
  std::vector<ServerId> usable, fallback;
  const SealedChunk* at_rest = chunks.FindSealed(ChunkHandle(chunk.handle()));
  if (at_rest && (chunk.state() == v1::SEALED || chunk.state() == v1::PARKED)) {
    for (const SealedChunk::Replica& replica : at_rest->replicas()) {
      const ServerState& server = servers.AtSlot(replica.server);
      // Skip strays: they may have different bytes where the chunk continued without them.
      if (replica.health == ReplicaHealth::kGood || replica.health == ReplicaHealth::kHolder)
        (server.alive ? usable : fallback).push_back(server.id);
    }
    // No replica has been reported yet. Fall back to the servers on which the chunk was created.
    if (usable.empty() && fallback.empty())
      for (const v1::ServerAddress& replica : chunk.replicas()) {
        const ServerState* server = servers.Find(ServerId(replica.server_id()));
        if (server && server->known && !at_rest->Find(server->slot)) fallback.push_back(server->id);
      }
  } else {
    const OpenChunk* open = chunks.FindOpen(ChunkHandle(chunk.handle()));
    for (const v1::ServerAddress& replica : chunk.replicas()) {
      const ServerState* server = servers.Find(ServerId(replica.server_id()));
      if (!server || !server->known) continue;
      const bool keeps_up = server->alive && !(open && open->IsLagging(server->id));
      (keeps_up ? usable : fallback).push_back(server->id);
    }
  }
  chunk.clear_replicas();
  for (ServerId server : usable) *chunk.add_replicas() = servers.AddressOf(server);
  for (ServerId server : fallback) *chunk.add_replicas() = servers.AddressOf(server);
}

}  // namespace appendfs
