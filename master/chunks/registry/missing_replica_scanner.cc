#include "master/chunks/registry/missing_replica_scanner.h"

#include <glog/logging.h>

#include <utility>

#include "master/chunks/cluster/chunk_summary.h"

namespace appendfs {
namespace {

constexpr size_t kChunksScannedPerBatch = 20'000;

}  // namespace

void MissingReplicaScanner::OnReported(ServerId server, Duration now) {
  const ServerState& state = *servers_.Find(server);
  waiting_[state.slot] = {state.registration};
  if (in_pass_.empty()) OnTick(now);
}

void MissingReplicaScanner::OnTick(Duration now) {
  if (in_pass_.empty()) in_pass_.swap(waiting_);
  if (in_pass_.empty()) return;
  if (next_ == ChunkHandle() && !MayAnyBeMissing()) return FinishPass();
  const std::optional<ChunkHandle> next = chunks_.ForSomeSealed(
      next_, kChunksScannedPerBatch,
      [&](ChunkHandle handle, SealedChunk& chunk) { DropMissing(handle, chunk, now); });
  next_ = next.value_or(ChunkHandle());
  if (!next) FinishPass();
}

bool MissingReplicaScanner::MayAnyBeMissing() {
  const ChunkSummary::Groups& groups = chunks_.UpdateSummary().groups();
  if (groups.size() > kChunksScannedPerBatch) return true;
  for (const auto& [chunk, totals] : groups)
    for (const SealedChunk::Replica& replica : chunk.replicas())
      if (!replica.confirmed(servers_.AtSlot(replica.server)) && in_pass_.contains(replica.server))
        return true;
  return false;
}

void MissingReplicaScanner::DropMissing(ChunkHandle handle, SealedChunk& chunk, Duration now) {
  ++scanned_chunks_;
  // Iterate backwards, because Drop moves the last replica into the gap.
  for (size_t i = chunk.replicas().size(); i-- > 0;) {
    const ServerState& server = servers_.AtSlot(chunk.replicas()[i].server);
    if (chunk.replicas()[i].confirmed(server)) continue;
    // If the server has registered again, its new report may still confirm the replica.
    const auto report = in_pass_.find(server.slot);
    if (report == in_pass_.end() || !servers_.IsCurrent(server.id, report->second.registration))
      continue;
    chunk.Drop(server.slot);
    repair_.Recheck(handle, now);
    ++report->second.missing;
  }
}

void MissingReplicaScanner::FinishPass() {
  for (const auto& [slot, report] : std::exchange(in_pass_, {})) {
    const ServerId server = servers_.AtSlot(slot).id;
    if (!servers_.IsCurrent(server, report.registration)) continue;
    servers_.SetReportChecked(server);
    LOG(INFO) << "report complete: server=" << server << " missing=" << report.missing;
  }
}

}  // namespace appendfs
