#include "master/chunks/cluster/usable_space.h"

#include <algorithm>

namespace appendfs {
namespace {

constexpr uint64_t kUnlimitedSpace = UINT64_MAX;
constexpr uint64_t kInodesPerReplica = 2;  // the chunk file and its sidecar

// Below its margin, a server may fill up with what is in the clients' queues and what they write
// until the next heartbeats. The margin is a tenth of the server, within these bounds.
constexpr uint64_t kMinMarginBytes = 256 << 20, kMaxMarginBytes = 1 << 30;
constexpr uint64_t kMinMarginInodes = 256, kMaxMarginInodes = 4096;

template <class Amount>
uint64_t PlaceableOn(std::span<const ServerSpace> servers, Amount amount,
                     size_t replicas = kReplicationFactor) {
  std::vector<uint64_t> amounts(servers.size());
  std::ranges::transform(servers, amounts.begin(), amount);
  return PlaceableAmount(std::move(amounts), std::min(servers.size(), replicas));
}

// Placement skips a server that has no more than one chunk free.
uint64_t BytesForChunks(const ServerSpace& server, uint64_t chunk_bytes) {
  return server.available_bytes - std::min(server.available_bytes, chunk_bytes);
}

uint64_t InodeLimit(const ServerSpace& server) {
  return server.total_inodes == 0 && server.total_bytes != 0 ? kUnlimitedSpace
                                                             : server.total_inodes;
}

uint64_t FreeInodes(const ServerSpace& server) {
  return server.total_inodes == 0 ? kUnlimitedSpace : server.available_inodes;
}

// A server is as full as the scarcer of its bytes and its inodes.
uint64_t EffectiveFreeBytes(const ServerSpace& server, uint64_t chunk_bytes) {
  const uint64_t bytes = BytesForChunks(server, chunk_bytes);
  if (server.available_inodes >= server.total_inodes) return bytes;
  const double share =
      static_cast<double>(server.available_inodes) / static_cast<double>(server.total_inodes);
  return std::min(bytes, static_cast<uint64_t>(share * static_cast<double>(server.total_bytes)));
}

// A shortage deletes data, so whatever is not known counts as free.
ClusterSpace::Shortage ShortageWith(std::span<const ServerSpace> servers, uint64_t chunk_bytes,
                                    size_t replicas) {
  if (servers.empty()) return {};
  const auto missing = [](uint64_t total, uint64_t available, uint64_t at_least) {
    // The total is 0 if it depends on a server that this leader has never heard from.
    const uint64_t wanted = total == 0 && available == 0 ? at_least : total / 20;
    return wanted - std::min(wanted, available);
  };
  const uint64_t bytes = PlaceableOn(
      servers,
      [chunk_bytes](const ServerSpace& server) {
        return server.is_up && !server.has_disk_without_inodes ? BytesForChunks(server, chunk_bytes)
                                                               : kUnlimitedSpace;
      },
      replicas);
  const uint64_t inodes = PlaceableOn(
      servers,
      [](const ServerSpace& server) { return server.is_up ? FreeInodes(server) : kUnlimitedSpace; },
      replicas);
  return {.bytes = missing(PlaceableOn(servers, &ServerSpace::total_bytes, replicas), bytes,
                           chunk_bytes),
          .chunks = missing(PlaceableOn(servers, InodeLimit, replicas), inodes, kMinMarginInodes) /
                    kInodesPerReplica};
}

}  // namespace

// While a quorum has room, no append is in danger. One disk that another program has filled must
// not cost the whole trash.
ClusterSpace::Shortage ProvenShortage(std::span<const ServerSpace> servers, uint64_t chunk_bytes) {
  if (!ShortageWith(servers, chunk_bytes, kWriteQuorum).any()) return {};
  return ShortageWith(servers, chunk_bytes, kReplicationFactor);
}

ServerSpace SpaceOf(const ServerState& server) {
  ServerSpace space{.is_draining = server.draining,
                    .total_bytes = server.capacity_bytes,
                    .available_bytes = server.available_bytes};
  bool has_disk = server.disks.empty(), has_inode_limit = true;
  for (const v1::DiskInfo& disk : server.disks) {
    if (!disk.failure().empty() || disk.draining()) continue;
    has_disk = true;
    has_inode_limit &= disk.total_inodes() != 0;
    space.total_inodes += disk.total_inodes();
    space.available_inodes += disk.available_inodes();
    space.has_disk_without_inodes |= disk.total_inodes() != 0 && disk.available_inodes() == 0;
  }
  if (!has_inode_limit) space.total_inodes = space.available_inodes = 0;
  space.is_up = server.alive && has_disk && server.capacity_bytes != 0;
  return space;
}

bool HasMargin(const ServerSpace& server, uint64_t chunk_bytes) {
  return BytesForChunks(server, chunk_bytes) >=
             std::clamp(server.total_bytes / 10, kMinMarginBytes, kMaxMarginBytes) &&
         FreeInodes(server) >=
             std::clamp(server.total_inodes / 10, kMinMarginInodes, kMaxMarginInodes);
}

uint64_t PlaceableAmount(std::vector<uint64_t> amounts, size_t replicas) {
  if (replicas == 0 || amounts.size() < replicas) return 0;
  std::ranges::sort(amounts);
  // Each of the largest servers holds at most one replica, so the others must hold the rest.
  uint64_t placeable = kUnlimitedSpace, sum = 0;
  size_t larger = amounts.size();
  for (const uint64_t amount : amounts) {
    sum += std::min(amount, kUnlimitedSpace - sum);
    if (--larger < replicas) placeable = std::min(placeable, sum / (replicas - larger));
  }
  return placeable;
}

ClusterSpace UsableSpace(std::span<const ServerSpace> servers, uint64_t chunk_bytes) {
  std::vector<ServerSpace> up(servers.begin(), servers.end());
  std::erase_if(up, [](const ServerSpace& server) { return !server.is_up; });
  // Placement uses draining servers only to reach the write quorum.
  if (std::ranges::count(up, false, &ServerSpace::is_draining) >= int{kWriteQuorum})
    std::erase_if(up, [](const ServerSpace& server) { return server.is_draining; });
  const auto with_margin = std::ranges::count_if(
      up, [chunk_bytes](const ServerSpace& server) { return HasMargin(server, chunk_bytes); });
  const auto free_bytes = [chunk_bytes](const ServerSpace& server) {
    return EffectiveFreeBytes(server, chunk_bytes);
  };
  return {.total_bytes = PlaceableOn(up, &ServerSpace::total_bytes),
          .available_bytes = PlaceableOn(up, free_bytes),
          .lacks_inodes = PlaceableOn(up, FreeInodes) < PlaceableOn(up, InodeLimit) / 10,
          .is_nearly_full = with_margin < std::min<ptrdiff_t>(std::ssize(up), kWriteQuorum),
          .shortage = ProvenShortage(servers, chunk_bytes)};
}

ClusterSpace UsableSpace(const ServerTable& servers, uint64_t chunk_bytes) {
  std::vector<ServerSpace> spaces;
  for (const ServerState& server : servers.all()) spaces.push_back(SpaceOf(server));
  ClusterSpace space = UsableSpace(spaces, chunk_bytes);
  // Until its first heartbeat, a registered server's disks are unknown or those of an old process.
  size_t index = 0;
  for (const ServerState& server : servers.all()) spaces[index++].is_up &= server.has_current_disks;
  space.shortage = ProvenShortage(spaces, chunk_bytes);
  return space;
}

bool IsSpaceLow(const ClusterSpace& space, uint64_t stored_bytes) {
  // A small cluster on a large disk that other programs have mostly filled is in no danger while it
  // can still double in size.
  return space.lacks_inodes ||
         space.available_bytes <
             std::min(space.total_bytes / 10, std::max(stored_bytes, kMaxMarginBytes));
}

}  // namespace appendfs
