#include "master/chunks/status/health.h"

#include <algorithm>
#include <string>
#include <vector>

#include "common/str_cat.h"
#include "common/util/plural.h"
#include "common/util/units.h"
#include "master/base/problems.h"
#include "master/chunks/cluster/placement.h"
#include "master/chunks/cluster/usable_space.h"

namespace appendfs {
namespace {

// How long a cloned server is listed after it was last refused.
constexpr Duration kReportDuplicateFor = std::chrono::minutes(10);

// How long a progress report is shown. A starting server sends one about once a second.
constexpr Duration kReportStartingFor = std::chrono::seconds(10);

bool HasDisk(const ServerState& server) {
  return server.disks.empty() ||
         std::any_of(server.disks.begin(), server.disks.end(),
                     [](const v1::DiskInfo& disk) { return disk.failure().empty(); });
}

void AddDownServer(const ServerState& server, Duration now, v1::GetStatusResponse& status) {
  if (server.starting && now - server.starting->reported_at < kReportStartingFor)
    problems::Add(status, problems::kServerStarting,
                  StrCat(Describe(server), " is starting, ", server.starting->chunks_read, " of ",
                         server.starting->chunks, " chunks read: wait for it"),
                  server.id);
  else if (server.InMaintenance(now))
    problems::Add(status, problems::kServerInMaintenance,
                  StrCat(Describe(server), " is down for maintenance: run 'appendfs admin ",
                         "maintenance ", server.id, " --end' when it is finished"),
                  server.id);
  else if (server.links.responds_to_peers)
    problems::Add(status, problems::kServerCutOff,
                  StrCat(Describe(server),
                         " responds to other chunkservers, but sends no heartbeats: unless its log "
                         "says that the master refuses it, its link to the master is broken; check "
                         "the firewalls and routes"),
                  server.id);
  else
    problems::Add(status, problems::kServerDown,
                  StrCat(Describe(server), " is down: start it again on its machine; if it ",
                         "will not come back, run 'appendfs admin forget ", server.id, "'"),
                  server.id);
}

void AddLiveServerProblems(const ServerState& server, uint64_t chunk_bytes,
                           v1::GetStatusResponse& status) {
  for (const v1::DiskInfo& disk : server.disks)
    if (!disk.failure().empty())
      problems::Add(status, problems::kDiskFailed,
                    StrCat("disk ", disk.directory(), " of ", Describe(server), " is not used: ",
                           disk.failure(), ": replace it, see 'appendfs admin disks'"),
                    server.id);
  if (server.reachability.is_address_taken)
    problems::Add(status, problems::kServerUnreachable,
                  StrCat(Describe(server), " is unreachable from the master, because ",
                         server.reachability.error, ": restart chunkserver ", server.id,
                         " with an address of its own in --advertise, or correct its host name"),
                  server.id);
  else if (!server.reachability.error.empty())
    problems::Add(
        status, problems::kServerUnreachable,
        StrCat(Describe(server), " is unreachable from the master, although its ",
               "heartbeats arrive (", server.reachability.error,
               "): check that its name resolves on the master's machine and its port is open; see ",
               "appendfs-chunkserver --advertise"),
        server.id);
  if (!server.slow.empty()) {
    v1::ServerAddress& slow = *status.add_slow_servers();
    slow.set_server_id(server.id.value());
    slow.set_address(server.address);
    problems::Add(
        status, problems::kServerSlow,
        StrCat(Describe(server), " is slow, and is not used as a primary (", server.slow,
               server.has_slow_disk
                   ? "): check its disks for errors and other load; see 'appendfs admin top'"
                   : "): check its machine for swapping, CPU limits and packet loss"),
        server.id);
  }
  if (server.available_bytes > chunk_bytes || !HasDisk(server)) return;
  if (SpaceOf(server).has_disk_without_inodes)
    problems::Add(status, problems::kServerFull,
                  StrCat(Describe(server), " has no free inodes for another chunk: remove small ",
                         "files and run 'appendfs trash purge --all', or add a disk or a ",
                         "chunkserver; see 'appendfs admin disks'"),
                  server.id);
  else
    problems::Add(status, problems::kServerFull,
                  StrCat(Describe(server), " has no free space for another chunk: ",
                         BytesToString(server.available_bytes), " of ",
                         BytesToString(server.capacity_bytes), " are free, more than ",
                         BytesToString(chunk_bytes), " are needed: remove files, or add a disk ",
                         "or a chunkserver; see 'appendfs admin disks'"),
                  server.id);
}

void AddDuplicate(const ServerState& server, Duration now, v1::GetStatusResponse& status) {
  if (!server.duplicate || !server.duplicate->refused ||
      now - *server.duplicate->refused > kReportDuplicateFor)
    return;
  problems::Add(
      status, problems::kServerCloned,
      StrCat("a copy of ", Describe(server), " was started at ", server.duplicate->address,
             ", and was refused: start the copy with an empty ",
             "--data-dir; see 'appendfs admin events --kind server-cloned'"),
      server.id);
}

// Returns why no new chunk can be placed, or an empty string if one can.
std::string NewChunkError(const ServerTable& servers, uint64_t chunk_bytes, Duration now) {
  std::vector<PlacementCandidate> reached = servers.Candidates(now, /*leaving=*/true);
  std::erase_if(reached, [&](const PlacementCandidate& candidate) {
    return !servers.Find(candidate.server)->reachability.error.empty();
  });
  const absl::Status placed = PlaceChunk(reached, chunk_bytes).status();
  return placed.ok() ? "" : std::string(placed.message());
}

}  // namespace

void EvaluateSpace(const ClusterSpace& space, uint64_t stored_bytes,
                   v1::GetStatusResponse& status) {
  if (!IsSpaceLow(space, stored_bytes)) return;
  problems::Add(
      status, problems::kSpaceLow,
      StrCat("usable space is low, ", BytesToString(space.available_bytes), " of ",
             BytesToString(space.total_bytes), " free",
             space.lacks_inodes ? ", because the chunkservers are running out of inodes" : "",
             ": remove files and run 'appendfs trash purge --all', or add a disk or a chunkserver; "
             "see 'appendfs admin disks'"));
}

void EvaluateHealth(const ServerTable& servers, const UnhealthyChunkCounts& chunks,
                    uint64_t chunk_bytes, bool safe_mode, Duration now,
                    v1::GetStatusResponse& status) {
  const auto add = [&status](const problems::Kind& kind, uint64_t count, std::string_view one,
                             std::string_view many, std::string_view next) {
    if (count != 0) problems::Add(status, kind, StrCat(Counted(count, one, many), ": ", next));
  };
  const std::string new_chunk_error = NewChunkError(servers, chunk_bytes, now);
  if (!new_chunk_error.empty())
    problems::Add(
        status, problems::kNoNewChunks,
        StrCat("new files cannot be written, and open files will fail when their chunk is full (",
               new_chunk_error,
               "): 'appendfs admin servers' shows which chunkservers are down or full"));
  for (const ServerState& server : servers.all()) {
    if (server.alive)
      AddLiveServerProblems(server, chunk_bytes, status);
    else
      AddDownServer(server, now, status);
    AddDuplicate(server, now, status);
  }
  if (safe_mode)
    problems::Add(
        status, problems::kSafeMode,
        "safe mode: the master has just started and is waiting for chunk reports: 'appendfs admin "
        "safe-mode' lists the missing chunkservers");
  if (servers.alive_count() < kReplicationFactor)
    problems::Add(
        status, problems::kTooFewServers,
        StrCat(Counted(servers.alive_count(), "chunkserver is", "chunkservers are"), " alive, ",
               kReplicationFactor,
               " are needed for full replication: start those that are down, or add one"));
  // In safe mode, most such chunks have just not been reported yet.
  problems::Kind unavailable = problems::kChunksUnavailable;
  if (safe_mode) unavailable.severity = problems::kDegraded;
  add(unavailable, chunks.unavailable, "chunk is unavailable (no live replica)",
      "chunks are unavailable (no live replica)",
      "bring back their chunkservers, or remove the files if those are permanently lost; 'appendfs "
      "admin fsck' lists both");
  add(problems::kChunksAtRisk, chunks.single_replica, "chunk has one good replica left",
      "chunks have one good replica left",
      "bring back the chunkservers that are down, and restart no others; 'appendfs admin repair' "
      "shows the progress");
  add(problems::kChunksUnderReplicated, chunks.under_replicated,
      "chunk is under-replicated (fewer than 3 good replicas)",
      "chunks are under-replicated (fewer than 3 good replicas)",
      "repair is automatic if three chunkservers have free space; see 'appendfs admin repair'");
  add(problems::kChunksRecovering, chunks.recovering, "chunk is being recovered",
      "chunks are being recovered", "wait; if it persists, 'appendfs admin events' shows why");
  add(problems::kRecoveriesStuck, chunks.stuck,
      "recovery is stuck, waiting for unreachable chunkservers",
      "recoveries are stuck, waiting for unreachable chunkservers",
      "bring those back; 'appendfs admin events --kind recovery-stuck' lists the files, and the "
      "servers that have lost data");
  add(problems::kChunksMisplaced, chunks.misplaced, "chunk could span more failure domains",
      "chunks could span more failure domains",
      "replicas are moved automatically; 'appendfs admin repair' shows the queue");
  add(problems::kReplicasDamaged, chunks.damaged, "replica is damaged", "replicas are damaged",
      "damaged replicas are replaced automatically; 'appendfs admin scrub' shows their disks");
  problems::DeriveHealth(status);
}

}  // namespace appendfs
