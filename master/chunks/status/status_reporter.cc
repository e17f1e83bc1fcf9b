#include "master/chunks/status/status_reporter.h"

#include <algorithm>
#include <array>
#include <limits>
#include <utility>
#include <vector>

#include "common/str_cat.h"
#include "master/base/problems.h"
#include "master/chunks/cluster/chunk_summary.h"
#include "master/chunks/cluster/placement.h"
#include "master/chunks/cluster/usable_space.h"
#include "master/chunks/repair/replica_counts.h"

namespace appendfs {
namespace {

constexpr size_t kGroupsCountedPerLock = 20'000;

uint64_t Milliseconds(Duration duration) {
  return static_cast<uint64_t>(
      std::chrono::duration_cast<std::chrono::milliseconds>(duration).count());
}

// Returns the time of the least recent scrub among all disks in use.
uint64_t OldestCheck(const ServerTable& servers) {
  std::optional<uint64_t> oldest;
  for (const ServerState& server : servers.all()) {
    if (!server.alive) continue;
    for (const v1::DiskInfo& disk : server.disks)
      if (disk.failure().empty())
        oldest = std::min(oldest.value_or(disk.scrub().checked_ns()), disk.scrub().checked_ns());
  }
  return oldest.value_or(0);
}

}  // namespace

void ExposureCounter::Add(const ServerTable& servers, std::span<const ServerSlot> holders,
                          uint64_t chunks) {
  constexpr int kSlotBits = std::numeric_limits<ServerSlot>::digits;
  static_assert(kReplicationFactor * kSlotBits <= 64);
  std::array<ServerSlot, kReplicationFactor> slots;
  if (holders.size() != slots.size()) return;
  std::ranges::copy(holders, slots.begin());
  std::ranges::sort(slots);
  uint64_t key = 0;
  for (ServerSlot slot : slots) key = key << kSlotBits | slot;
  if (planned_.contains(key)) return;
  unmerged_.push_back(key);
  Copyset members;
  std::ranges::transform(slots, members.begin(),
                         [&](ServerSlot slot) { return servers.AtSlot(slot).id; });
  if (servers.copysets().empty() || servers.copysets().Find(members))
    planned_.insert(key);
  else
    chunks_outside_ += chunks;
}

void ExposureCounter::Merge() {
  sets_.insert(unmerged_.begin(), unmerged_.end());
  unmerged_.clear();
}

void ExposureCounter::Fill(const ServerTable& servers, v1::CopysetStatus& status) const {
  const uint64_t possible = PossibleCopysets(servers.alive_count());
  // A server may have died during the scan.
  const uint64_t in_use = std::min<uint64_t>(sets_.size(), possible);
  status.set_planned(static_cast<uint32_t>(servers.copysets().size()));
  status.set_in_use(in_use);
  status.set_possible(possible);
  status.set_chunks_outside(chunks_outside_);
  if (possible > 0)
    status.set_loss_probability(static_cast<double>(in_use) / static_cast<double>(possible));
}

v1::ListServersResponse StatusReporter::ListServers() const {
  absl::MutexLock lock(&cluster_.mutex);
  const Duration now = cluster_.Now();
  v1::ListServersResponse response;
  for (const ServerState& server : cluster_.servers.all()) {
    v1::ServerInfo& info = *response.add_servers();
    info.set_server_id(server.id.value());
    info.set_address(server.address);
    info.set_alive(server.alive);
    info.set_capacity_bytes(server.capacity_bytes);
    info.set_available_bytes(server.available_bytes);
    info.set_chunks(server.chunks);
    info.set_domain(server.domain);
    info.set_program_version(server.version);
    info.set_protocol(server.protocol);
    info.set_draining(server.draining);
    info.set_unreachable(server.alive ? server.reachability.error : "");
    info.set_slow(server.alive ? server.slow : "");
    if (server.InMaintenance(now))
      info.set_maintenance_left_ms(Milliseconds(*server.maintenance - now));
    info.set_heartbeat_age_ms(Milliseconds(now - server.last_contact));
    info.mutable_disks()->Add(server.disks.begin(), server.disks.end());
    if (server.pressure && server.alive) *info.mutable_pressure() = *server.pressure;
  }
  std::sort(response.mutable_servers()->begin(), response.mutable_servers()->end(),
            [](const auto& a, const auto& b) { return a.server_id() < b.server_id(); });
  return response;
}

// --- counting chunks ---------------------------------------------------------------------------

StatusReporter::AtRest StatusReporter::CountAtRest() const {
  AtRest count;
  cluster_.mutex.Lock();
  const Spread best_spread = BestSpreadWithSpace();
  const ChunkSummary::Groups& current = cluster_.chunks.UpdateSummary().groups();
  const std::vector<std::pair<SealedChunk, ChunkSummary::Totals>> groups(current.begin(),
                                                                         current.end());
  size_t counted = 0;
  for (const auto& [chunk, totals] : groups) {
    CountGroup(chunk, totals.chunks, best_spread, count);
    count.bytes += totals.bytes;
    if (++counted % kGroupsCountedPerLock != 0) continue;
    cluster_.mutex.Unlock();
    count.exposure.Merge();
    ClusterState::YieldMutex();
    cluster_.mutex.Lock();
  }
  cluster_.mutex.Unlock();
  return count;
}

Spread StatusReporter::BestSpreadWithSpace() const {
  std::vector<PlacementCandidate> with_space = cluster_.servers.Candidates(cluster_.Now());
  std::erase_if(with_space, [&](const PlacementCandidate& server) {
    return server.available_bytes <= cluster_.options().chunk_bytes;
  });
  return BestSpread(with_space);
}

void StatusReporter::CountGroup(const SealedChunk& chunk, uint64_t size, const Spread& best_spread,
                                AtRest& count) const {
  UnhealthyChunkCounts& unhealthy = count.unhealthy;
  size_t good = 0, staying = 0;
  std::array<ServerSlot, SealedChunk::kMaxReplicas> holders;
  for (const SealedChunk::Replica& replica : chunk.replicas()) {
    if (replica.health == ReplicaHealth::kDamaged) unhealthy.damaged += size;
    const ServerState& server = cluster_.servers.AtSlot(replica.server);
    if (!server.alive) continue;
    const bool holds =
        replica.health == ReplicaHealth::kGood || replica.health == ReplicaHealth::kHolder;
    if (holds) holders[good++] = replica.server;
    staying += holds && !server.draining;
  }
  count.exposure.Add(cluster_.servers, {holders.data(), good}, size);
  count.all += size;
  if (chunk.parked()) count.parked += size;
  if (chunk.cold() || (chunk.in_bucket() && good == 0)) return;
  if (good < kReplicationFactor) unhealthy.under_replicated += size;
  if (good == 1 && !chunk.in_bucket()) unhealthy.single_replica += size;
  if (good == 0) unhealthy.unavailable += size;
  if (staying >= kReplicationFactor && SpreadOfStaying(chunk, cluster_.servers) < best_spread)
    unhealthy.misplaced += size;
}

void StatusReporter::CountOpen(UnhealthyChunkCounts& count, ExposureCounter& exposure) const {
  std::vector<ServerSlot> holders;
  cluster_.chunks.ForEachOpen([&](const OpenChunk& chunk) CLUSTER_LOCKED {
    holders.clear();
    for (const OpenChunk::Member& member : chunk.members)
      if (const ServerState* server = cluster_.servers.Find(member.server);
          server && server->alive && !member.lagging)
        holders.push_back(server->slot);
    exposure.Add(cluster_.servers, holders);
    const size_t in_sync = holders.size();
    count.under_replicated += in_sync < kReplicationFactor;
    count.single_replica += in_sync == 1;
    count.unavailable += in_sync == 0;
  });
}

// --- the complete status -------------------------------------------------------------------------

void StatusReporter::Fill(v1::GetStatusResponse& status) const {
  auto [at_rest, parked, stored_bytes, unhealthy, exposure] = CountAtRest();
  absl::MutexLock lock(&cluster_.mutex);
  const Duration now = cluster_.Now();
  CountOpen(unhealthy, exposure);
  exposure.Merge();
  exposure.Fill(cluster_.servers, *status.mutable_copysets());
  status.mutable_copysets()->set_scatter_width(copyset_driver_.scatter_width());
  unhealthy.recovering = recovery_driver_.count();
  unhealthy.stuck = recovery_driver_.CountStuck(now);
  const size_t open = cluster_.chunks.open_count();
  status.set_cluster_uuid(cluster_.uuid());
  status.set_incarnation(cluster_.incarnation());
  status.set_uptime_ms(Milliseconds(now - cluster_.started()));
  status.set_safe_mode(cluster_.safe_mode);
  status.set_chunks(open + at_rest);
  status.set_open_chunks(open - unhealthy.recovering);
  status.set_recovering_chunks(unhealthy.recovering);
  status.set_parked_chunks(parked);
  status.set_under_replicated_chunks(unhealthy.under_replicated);
  status.set_damaged_replicas(unhealthy.damaged);
  status.set_misplaced_chunks(unhealthy.misplaced);
  status.set_at_risk_chunks(unhealthy.single_replica);
  status.set_lost_chunks(unhealthy.unavailable);
  status.set_stuck_recoveries(unhealthy.stuck);
  status.set_repair_byte_rate(repair_driver_.BytesPerSecond(now));
  const Quarantine::Amount quarantined = quarantine_.total();
  status.set_quarantined_replicas(quarantined.replicas);
  status.set_quarantined_bytes(quarantined.bytes);
  AddServers(status);
  const ClusterSpace space = UsableSpace(cluster_.servers, cluster_.options().chunk_bytes);
  status.set_usable_capacity_bytes(space.total_bytes);
  status.set_usable_available_bytes(space.available_bytes);
  if (cluster_.rollback().empty() && cluster_.safe_mode &&
      !cluster_.servers.unregistered().empty() &&
      now - cluster_.started() < cluster_.options().dead_after) {
    // Healthy servers would be reported as down, and their chunks as lost.
    problems::Add(status, problems::kSafeMode,
                  "safe mode: the master has just started, and has not heard from all chunkservers "
                  "yet, so the counts are incomplete: look again in a few seconds");
  } else if (cluster_.rollback().empty()) {
    EvaluateHealth(cluster_.servers, unhealthy, cluster_.options().chunk_bytes, cluster_.safe_mode,
                   now, status);
    if (!cluster_.safe_mode) EvaluateSpace(space, stored_bytes, status);
    AddForeignServers(now, status);
    recovery_driver_.AddProblems(status);
    monitors_.links.AddProblems(status);
    monitors_.clocks.AddProblems(status);
  } else {
    // All other problems follow from this one, and their advice would be wrong.
    status.set_rolled_back(true);
    problems::Add(status, problems::kMetadataRolledBack, cluster_.rollback());
  }
  problems::DeriveHealth(status);
}

void StatusReporter::AddServers(v1::GetStatusResponse& status) const {
  uint64_t capacity = 0, available = 0, append_bytes = 0, compressed = 0, plain = 0;
  double appends = 0;
  for (const ServerState& server : cluster_.servers.all()) {
    if (!server.alive) continue;
    capacity += server.capacity_bytes;
    available += server.available_bytes;
    for (const v1::DiskInfo& disk : server.disks) {
      compressed += disk.compressed_bytes();
      plain += disk.plain_bytes();
    }
    if (!server.pressure) continue;
    appends += server.pressure->append_rate();
    append_bytes += server.pressure->append_byte_rate();
  }
  status.set_servers_alive(static_cast<uint32_t>(cluster_.servers.alive_count()));
  status.set_servers_known(static_cast<uint32_t>(cluster_.servers.known_count()));
  status.set_checked_ns(OldestCheck(cluster_.servers));
  status.set_capacity_bytes(capacity);
  status.set_available_bytes(available);
  status.set_compressed_bytes(compressed);
  status.set_plain_bytes(plain);
  status.set_append_rate(appends);
  status.set_append_byte_rate(append_bytes);
}

void StatusReporter::AddForeignServers(Duration now, v1::GetStatusResponse& status) const {
  const std::string foreign = registry_.foreign_servers().Describe(now);
  if (foreign.empty() || status.chunks() != 0) return;
  problems::Add(status, problems::kMetadataMissing,
                StrCat("this cluster is new and empty, but chunkservers of ", foreign,
                       " are trying to register: is the disk with the master's metadata "
                       "mounted? Stop the master, mount "
                       "it, and start it again"));
}

}  // namespace appendfs
