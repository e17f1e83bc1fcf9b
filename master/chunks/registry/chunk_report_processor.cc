#include "master/chunks/registry/chunk_report_processor.h"

#include <glog/logging.h>

#include <vector>

#include "common/planted.h"
#include "common/str_cat.h"

namespace appendfs {

// --- full chunk reports -----------------------------------------------------------------------

absl::Status ChunkReportProcessor::CheckCurrent(const v1::ReportChunksRequest& request) const {
  if (cluster_.servers.IsCurrent(ServerId(request.server_id()), request.registration()))
    return absl::OkStatus();
  return MakeError(v1::STALE_COMMAND,
                   StrCat("server ", request.server_id(), ": registration ", request.registration(),
                          " is outdated; register again"));
}

// A server sends no heartbeats during its report. If it timed out now, it would start the report
// again, and might never finish.
absl::Status ChunkReportProcessor::CheckAndMarkAlive(const v1::ReportChunksRequest& request) {
  APPENDFS_RETURN_IF_ERROR(CheckCurrent(request));
  cluster_.servers.MarkAlive(ServerId(request.server_id()), cluster_.Now());
  return absl::OkStatus();
}

absl::Status ChunkReportProcessor::Process(const v1::ReportChunksRequest& request) {
  const ServerId id(request.server_id());
  absl::MutexLock lock(&cluster_.mutex);
  APPENDFS_RETURN_IF_ERROR(CheckAndMarkAlive(request));
  const ServerState server = *cluster_.servers.Find(id);
  const Duration now = cluster_.Now();
  for (const v1::ReplicaReport& report : request.replicas()) {
    ProcessReplica(server, report, now);
    cluster_.chunks.UpdateSummary();  // cheapest while the chunk is in the CPU's cache
  }
  if (request.last()) OnComplete(id);
  return absl::OkStatus();
}

void ChunkReportProcessor::ProcessReplica(const ServerState& server,
                                          const v1::ReplicaReport& report, Duration now) {
  const ChunkHandle handle(report.handle());
  if (OpenChunk* open = cluster_.chunks.FindOpen(handle))
    return ProcessOpenReplica(*open, server.id, report);
  SealedChunk* sealed = cluster_.chunks.FindSealed(handle);
  if (!sealed) return quarantine_.OnUnknown(server.id, report);
  ReplicaHealth health = ClassifyReport(*sealed, report);
  // A recovery has verified this replica's bytes, which the report of an unsealed replica cannot
  // do. Keep that knowledge.
  const SealedChunk::Replica* before = sealed->Find(server.slot);
  if (health == ReplicaHealth::kStray && before && before->health == ReplicaHealth::kHolder &&
      report.length() == sealed->length())
    health = ReplicaHealth::kHolder;
  if (repair_.MayBeDeleted(handle, server.id)) health = ReplicaHealth::kStray;
  repair_.SetReplica(handle, *sealed, server.slot, health);
  repair_.RecheckIfUnhealthy(handle, *sealed, now, cluster_.safe_mode);
}

void ChunkReportProcessor::ProcessOpenReplica(OpenChunk& chunk, ServerId server,
                                              const v1::ReplicaReport& report) {
  bool is_member = false;
  for (OpenChunk::Member& member : chunk.members) {
    if (member.server != server) continue;
    member.confirmed = true;
    is_member = true;
  }
  if (!is_member) {
    if (report.sealed() && !report.damaged())
      recovery_driver_.OnSealedElsewhere(chunk.handle(), server);  // this call may destroy `chunk`
    return;
  }
  if (recovery_driver_.Find(chunk.handle())) return;
  const bool demoted = chunk.primary() == server && !report.primary();
  if (report.damaged())
    recovery_driver_.OnReplicaLost(chunk, server, StrCat("server ", server, " reports it damaged"),
                                   ChunkUse::kAppended);
  else if (report.sealed() || report.epoch() != chunk.record.epoch())
    recovery_driver_.Recover(
        chunk, StrCat("server ", server, " holds it in epoch ", report.epoch()), ChunkUse::kNone);
  else if (PLANTED(kResumePrimary) && demoted)
    recovery_driver_.Resume(chunk, report.length());
  else if (demoted)
    recovery_driver_.Recover(chunk, StrCat("server ", server, " is no longer the primary"),
                             ChunkUse::kNone);
  // Lagging replicas need no handling here: the primary reports them once a second.
}

void ChunkReportProcessor::OnComplete(ServerId server) {
  cluster_.servers.SetReported(server);
  repair_.OnReported(server);
  std::vector<ChunkHandle> lost;
  cluster_.chunks.ForEachOpenOn(server, [&](const OpenChunk& chunk) {
    for (const OpenChunk::Member& member : chunk.members)
      if (member.server == server && !member.confirmed) lost.push_back(chunk.handle());
  });
  for (ChunkHandle handle : lost)
    recovery_driver_.OnReplicaLost(*cluster_.chunks.FindOpen(handle), server,
                                   StrCat("server ", server, " does not have it"), ChunkUse::kNone);
  missing_replicas_.OnReported(server, cluster_.Now());
}

// --- reports about single replicas --------------------------------------------------------------

void ChunkReportProcessor::OnEvent(ServerId from, const v1::ServerEvent& event, Duration now) {
  const ChunkHandle handle(event.handle());
  OpenChunk* open = cluster_.chunks.FindOpen(handle);
  const bool present = open && open->epoch() == Epoch(event.epoch());
  switch (event.kind()) {
    case v1::ServerEvent::REPLICA_LAGGING: return OnLagging(from, event, now);
    case v1::ServerEvent::CHUNK_IS_FULL:
      if (present) tail_driver_.OnFull(*open, event);
      return;
    case v1::ServerEvent::CHUNK_IS_IDLE:
      if (present) recovery_driver_.Park(*open);
      return;
    case v1::ServerEvent::REPLICA_BAD:
      return OnBadReplica(handle, from, false, "its server found it damaged", now);
    case v1::ServerEvent::REPLICA_GONE:
      return OnBadReplica(handle, from, true, "its server has lost it", now);
    case v1::ServerEvent::REPLICA_MUST_MOVE:
      if (open)
        return recovery_driver_.Recover(*open, "a disk it is on is being drained",
                                        ChunkUse::kFinished);
      quarantine_.OnMustMove(from, handle);
      return repair_.Seal(handle, now);
    default: LOG(WARNING) << "server=" << from << ": unknown event " << event.kind();
  }
}

void ChunkReportProcessor::OnLagging(ServerId primary, const v1::ServerEvent& event, Duration now) {
  const ChunkHandle handle(event.handle());
  const ServerId about(event.about_server());
  const OpenChunk* open = cluster_.chunks.FindOpen(handle);
  // A client's report may have started the recovery first. It still needs to know about the links.
  if (open && recovery_driver_.Find(handle)) return links_.OnLagging(primary, about);
  if (!open || open->epoch() != Epoch(event.epoch()) || open->IsLagging(about)) return;
  cluster_.servers.Suspect(about, now, false);
  cluster_.servers.RecordLag(about, now);
  links_.OnLagging(primary, about);
  recovery_driver_.OnReplicaLost(*cluster_.chunks.FindOpen(handle), about,
                                 StrCat("server ", about, " is lagging"), ChunkUse::kAppended);
}

bool ChunkReportProcessor::HasOtherReadableReplica(const SealedChunk& chunk,
                                                   const ServerState& server) const {
  for (const SealedChunk::Replica& replica : chunk.replicas()) {
    const ServerState& other = cluster_.servers.AtSlot(replica.server);
    const bool is_readable =
        replica.health == ReplicaHealth::kGood || replica.health == ReplicaHealth::kHolder;
    if (other.id != server.id && other.alive && is_readable) return true;
  }
  return false;
}

// Acts only on errors that the server cannot detect itself. The repair verifies a reported replica
// before replacing it, but clients do not read it until then. So the last readable replica is never
// marked: a client with faulty RAM would report all of them as damaged.
void ChunkReportProcessor::OnClientReport(const v1::ReportReplicaRequest& report) {
  const ServerState* server = cluster_.servers.Find(ServerId(report.server_id()));
  if (!server || !server->alive) return;
  const ChunkHandle handle(report.handle());
  const SealedChunk* sealed = cluster_.chunks.FindSealed(handle);
  bool bad = report.reason() == v1::CHECKSUM_MISMATCH || report.reason() == v1::REPLICA_DAMAGED;
  if (report.reason() == v1::UNKNOWN_CHUNK) bad = sealed && sealed->Find(server->slot);
  if (bad && sealed && !HasOtherReadableReplica(*sealed, *server)) {
    LOG(WARNING) << "chunk=" << handle << " server=" << server->id
                 << ": a client reports the last live replica: " << ReasonName(report.reason());
    return;
  }
  if (bad)
    OnBadReplica(handle, server->id, false,
                 StrCat("a client reports: ", ReasonName(report.reason())), cluster_.Now());
}

void ChunkReportProcessor::OnBadReplica(ChunkHandle handle, ServerId server, bool gone,
                                        std::string_view why, Duration now) {
  if (OpenChunk* open = cluster_.chunks.FindOpen(handle)) {
    if (open->HasMember(server) || recovery_driver_.Find(handle))
      recovery_driver_.OnReplicaLost(*open, server, StrCat("replica on server ", server, ": ", why),
                                     ChunkUse::kAppended);
    return;
  }
  SealedChunk* sealed = cluster_.chunks.FindSealed(handle);
  const ServerState* state = cluster_.servers.Find(server);
  if (!sealed || !state) return;
  LOG(WARNING) << "bad replica: chunk=" << handle << " server=" << server << ": " << why;
  cluster_.events().Emit({gone ? "replica-lost" : "replica-damaged", ClusterEvent::Level::kWarning,
                          StrCat("the replica of chunk ", handle, " on ", Describe(*state),
                                 " is being replaced: ", why),
                          server, handle});
  if (gone)
    sealed->Drop(state->slot);
  else
    repair_.SetReplica(handle, state->slot, ReplicaHealth::kDamaged);
  repair_.Recheck(handle, now);
}

}  // namespace appendfs
