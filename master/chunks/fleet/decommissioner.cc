#include "master/chunks/fleet/decommissioner.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "common/str_cat.h"
#include "common/util/plural.h"
#include "master/chunks/cluster/chunk_summary.h"
#include "master/chunks/repair/replica_counts.h"

namespace appendfs {
namespace {

// How often drains are checked for completion.
constexpr Duration kDrainCheckInterval = std::chrono::seconds(5);

}  // namespace

std::string Decommissioner::MissingReportsReason() const {
  if (cluster_.safe_mode)
    return "safe mode: the master has just started and is waiting for chunk reports";
  for (const ServerState& server : cluster_.servers.all())
    if (server.alive && !server.report_checked)
      return StrCat(Describe(server), " has just registered and has not reported its chunks yet");
  return "";
}

v1::DrainResponse Decommissioner::StateOf(const ServerState& server) const {
  v1::DrainResponse state;
  state.set_server_id(server.id.value());
  state.set_address(server.address);
  state.set_draining(server.draining);
  uint64_t left = 0, bytes = 0;
  // A server that has not registered with this master could have any chunk.
  const bool unseen = server.registration == 0;
  for (const auto& [chunk, totals] : cluster_.chunks.UpdateSummary().groups()) {
    if (chunk.cold() || chunk.only_in_bucket()) continue;
    const SealedChunk::Replica* replica = chunk.Find(server.slot);
    if (!unseen && (!replica || replica->health == ReplicaHealth::kDamaged)) continue;
    const bool counted =
        replica && server.alive && !server.draining && replica->health == ReplicaHealth::kGood;
    if (CountGood(chunk, cluster_.servers) - counted >= kReplicationFactor) continue;
    left += totals.chunks;
    bytes += totals.bytes;
  }
  cluster_.chunks.ForEachOpen([&](const OpenChunk& chunk) { left += chunk.HasMember(server.id); });
  state.set_chunks_left(left);
  state.set_bytes_left(bytes);
  const std::string unknown = MissingReportsReason();
  state.set_removable(left == 0 && unknown.empty() && (server.draining || !server.alive));
  const size_t others = cluster_.servers.Candidates(cluster_.Now()).size();
  if (!unknown.empty())
    state.set_obstacle(unknown);
  else if (left > 0 && others < kReplicationFactor)
    state.set_obstacle(StrCat("only ", others, " other chunkservers are alive, ",
                              kReplicationFactor, " are needed: start another one"));
  return state;
}

void Decommissioner::Drain(const ServerState& server, v1::DrainRequest::Action action,
                           const std::string& host, FleetControl::Done<v1::DrainResponse> done) {
  const ServerId id = server.id;
  const bool begin = action == v1::DrainRequest::BEGIN;
  if (action == v1::DrainRequest::LOOK || begin == server.draining)
    return cluster_.Answer(std::move(done), StateOf(server));
  const auto staying =
      std::ranges::count_if(cluster_.servers.all(), [&](const ServerState& other) CLUSTER_LOCKED {
        return other.alive && !other.draining && !pending_drains_.contains(other.id) &&
               other.id != id;
      });
  if (begin && staying < kReplicationFactor)
    return cluster_.Answer(
        std::move(done), MakeError(v1::NOT_PERMITTED,
                                   StrCat("without ", Describe(server), " there would be ",
                                          Counted(staying, "chunkserver"), ", ", kReplicationFactor,
                                          " are needed: start another one first")));
  LOG(WARNING) << "audit: drain " << (begin ? "begins" : "is cancelled") << ": server=" << id
               << " by=" << host;
  v1::MetaOp op;
  op.mutable_set_server()->set_server_id(id.value());
  op.mutable_set_server()->set_draining(begin);
  if (begin) pending_drains_.insert(id);
  cluster_.Propose(
      std::move(op), [this, id, begin, host, done = std::move(done)](
                         const absl::StatusOr<v1::MetaResult>& result) CLUSTER_LOCKED mutable {
        if (begin) pending_drains_.erase(pending_drains_.find(id));
        if (!result.ok()) return cluster_.Answer(std::move(done), result.status());
        cluster_.EmitServerEvent(
            begin ? "drain-begun" : "drain-cancelled", ClusterEvent::Level::kInfo, id,
            StrCat(begin ? "is being drained, by " : "is no longer being drained, by ", host));
        cluster_.servers.SetDraining(id, begin);
        repair_.RecheckAll(cluster_.Now());
        cluster_.Answer(std::move(done), StateOf(*cluster_.servers.Find(id)));
      });
}

void Decommissioner::OnTick(Duration now) {
  if (now < next_check_ || cluster_.safe_mode || repair_.waiting() > 0) return;
  next_check_ = now + kDrainCheckInterval;
  std::vector<ServerId> drained;
  for (const ServerState& server : cluster_.servers.all())
    if (server.draining && server.alive && !server.drain_reported && StateOf(server).removable())
      drained.push_back(server.id);
  for (ServerId id : drained) {
    cluster_.servers.SetDrainReported(id);
    cluster_.EmitServerEvent(
        "drain-done", ClusterEvent::Level::kInfo, id,
        StrCat("is drained: stop it, then run 'appendfs admin forget ", id, "'"));
  }
}

absl::Status Decommissioner::CheckCanForget(const ServerState& server, bool lose_data) const {
  if (cluster_.safe_mode)
    return MakeError(v1::NOT_READY,
                     "safe mode: the master has just started and does not know yet what the "
                     "chunkservers have; see 'appendfs admin safe-mode'");
  if (const std::string unknown = MissingReportsReason();
      !unknown.empty() && (server.alive || !lose_data))
    return MakeError(v1::NOT_READY, StrCat(unknown, ": retry in a moment"));
  const std::string server_name = Describe(server);
  const v1::DrainResponse state = StateOf(server);
  if (server.alive && !state.removable())
    return MakeError(
        v1::NOT_PERMITTED,
        StrCat(server_name, " is alive", server.draining ? " and not drained yet: " : ": ",
               server.draining
                   ? StrCat(Counted(state.chunks_left(), "chunk is", "chunks are"), " left")
                   : "drain it first, with 'appendfs admin drain'"));
  if (lose_data) return absl::OkStatus();
  size_t members = 0, lost = 0;
  cluster_.chunks.ForEachOpen(
      [&](const OpenChunk& chunk) { members += chunk.HasMember(server.id); });
  if (members > 0)
    return MakeError(v1::NOT_PERMITTED,
                     StrCat(Counted(members, "chunk is", "chunks are"),
                            " still being recovered from the loss of ", server_name,
                            ": wait, or see 'appendfs admin force-seal'"));
  for (const auto& [chunk, totals] : cluster_.chunks.UpdateSummary().groups())
    if (!chunk.in_bucket() && !HasSource(chunk, cluster_.servers)) lost += totals.chunks;
  if (lost > 0)
    return MakeError(
        v1::NOT_PERMITTED,
        StrCat(
            Counted(lost, "chunk has", "chunks have"), " no live replica, and ", server_name,
            " may have the last replica: start it again, or accept the loss with --yes-lose-data"));
  return absl::OkStatus();
}

void Decommissioner::Forget(const ServerState& server, bool lose_data, const std::string& host,
                            FleetControl::Done<v1::ForgetServerResponse> done) {
  if (const absl::Status may = CheckCanForget(server, lose_data); !may.ok())
    return cluster_.Answer(std::move(done), may);
  v1::ForgetServerResponse response;
  response.set_server_id(server.id.value());
  response.set_address(server.address);
  LOG(WARNING) << "audit: removed from the cluster: server=" << server.id
               << " address=" << server.address << " by=" << host
               << (lose_data ? " with possible data loss" : "");
  v1::MetaOp op;
  op.mutable_forget_server()->set_server_id(server.id.value());
  cluster_.Propose(std::move(op),
                   [this, id = server.id, host, response, lose_data, done = std::move(done)](
                       const absl::StatusOr<v1::MetaResult>& result) CLUSTER_LOCKED mutable {
                     if (!result.ok()) return cluster_.Answer(std::move(done), result.status());
                     cluster_.EmitServerEvent(
                         "server-forgotten", ClusterEvent::Level::kWarning, id,
                         StrCat("was removed from the cluster, by ", host,
                                lose_data ? ", with the loss of any data that only it had" : ""));
                     Remove(id);
                     cluster_.Answer(std::move(done), std::move(response));
                   });
}

void Decommissioner::Remove(ServerId id) {
  const ServerSlot slot = cluster_.servers.SlotOf(id);
  recovery_driver_.OnServerDown(id);
  cluster_.servers.Remove(id);
  const auto is_on_server = [slot](const auto& group) { return group.first.Find(slot) != nullptr; };
  if (std::ranges::any_of(cluster_.chunks.UpdateSummary().groups(), is_on_server))
    cluster_.chunks.ForEachSealed([slot](ChunkHandle, SealedChunk& chunk) { chunk.Drop(slot); });
  repair_.RecheckAll(cluster_.Now());
  gc_driver_.Forget(id);
  quarantine_.ForgetServer(id);
}

}  // namespace appendfs
