#include "master/chunks/registry/heartbeat_monitor.h"

#include <glog/logging.h>

#include <algorithm>
#include <string>
#include <utility>

#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr Duration kProbeTimeout = std::chrono::seconds(1);

}  // namespace

v1::HeartbeatResponse HeartbeatMonitor::OnHeartbeat(const v1::HeartbeatRequest& request) {
  const ServerId id(request.server_id());
  const Duration now = cluster_.Now();
  v1::HeartbeatResponse response;
  if (const ServerState* server = cluster_.servers.Find(id)) ReportDiskChanges(*server, request);
  if (request.starting().cluster_uuid() == cluster_.uuid())
    cluster_.servers.SetStarting(id, request.starting(), now);
  // A master that resumes from a memory snapshot still has its registrations, so heartbeats are
  // checked, too.
  if (!cluster_.servers.Heartbeat(request, now) ||
      !rollback_.CheckServer(cluster_.servers.Find(id)->address, request.position()).ok()) {
    response.set_register_again(true);
    return response;
  }
  cluster_.AddPosition(response);
  slow_servers_.OnHeartbeat(*cluster_.servers.Find(id), now);
  // A server reports only its traffic as primary. It receives about twice as much again as a
  // replica.
  repair_.throttle().SetAppendRate(id, kReplicationFactor * request.pressure().append_byte_rate());
  for (const v1::ServerEvent& event : request.events()) report_processor_.OnEvent(id, event, now);
  monitors_.lost_writes.OnHeartbeat(request);
  monitors_.links.OnHeartbeat(request, response);
  monitors_.clocks.OnHeartbeat(request, response);
  for (uint64_t disk : cluster_.servers.Find(id)->drained_disks) response.add_drained_disks(disk);
  misplaced_chunks_.AddEndingChunks(id, response);
  return response;
}

void HeartbeatMonitor::ReportDiskChanges(const ServerState& server,
                                         const v1::HeartbeatRequest& request) {
  for (const v1::DiskInfo& disk : request.disks()) {
    const auto before =
        std::find_if(server.disks.begin(), server.disks.end(),
                     [&](const auto& one) { return one.directory() == disk.directory(); });
    if (before != server.disks.end() && disk.draining() && disk.chunks() == 0 &&
        (before->chunks() > 0 || !before->draining()))
      cluster_.EmitServerEvent("drain-done", ClusterEvent::Level::kInfo, server.id,
                               StrCat("has drained ", disk.directory(), ": it may be removed"));
    if (disk.failure().empty()) continue;
    if (before == server.disks.end() || before->failure().empty())
      cluster_.EmitServerEvent(
          "disk-failed", ClusterEvent::Level::kWarning, server.id,
          StrCat(disk.chunks() > 0 ? "is waiting for disk " : "has stopped using disk ",
                 disk.directory(), ": ", disk.failure()));
  }
}

void HeartbeatMonitor::OnTick(Duration now) {
  // After a rollback the master refuses all servers, so their silence does not mean that they are
  // dead.
  if (!cluster_.rollback().empty()) return;
  for (ServerId server : cluster_.servers.Tick(now)) DeclareDead(server, now);
  for (ServerId server : cluster_.servers.TakeDueProbes(now)) Probe(server);
  monitors_.lost_writes.OnTick(now);
  monitors_.links.OnTick(now);
  monitors_.clocks.OnTick(now);
  slow_servers_.OnTick(now);
}

void HeartbeatMonitor::DeclareDead(ServerId server, Duration now) {
  const ServerState& state = *cluster_.servers.Find(server);
  LOG(WARNING) << "lost: server=" << server << " address=" << state.address << ": no heartbeat";
  cluster_.EmitServerEvent("server-lost", ClusterEvent::Level::kWarning, server,
                           state.registration == 0 ? "has not registered since the master started"
                                                   : "is down: no heartbeat");
  recovery_driver_.OnServerDown(server);
  recovery_driver_.RecoverAllWithout(server, StrCat("server ", server, " is lost"));
  repair_.RecheckAll(now);
}

absl::Status HeartbeatMonitor::CheckResponder(ServerId server,
                                              const v1::PresenceResponse& presence) {
  const ServerId responder(presence.server_id());
  const bool is_ours = presence.cluster_uuid() == cluster_.uuid();
  // A new server does not know its id until the response to its registration has arrived.
  if (!responder || (is_ours && responder == server)) return absl::OkStatus();
  // The connection may stem from an outdated DNS record, and would outlive its correction. If both
  // servers advertise the same text, they share the connection, and the responder needs it.
  const std::string& address = cluster_.servers.Find(server)->address;
  const ServerState* const other = is_ours ? cluster_.servers.Find(responder) : nullptr;
  if (!address.empty() && (other == nullptr || other->address != address))
    cluster_.Post([this, address] { cluster_.client().Reconnect(address); });
  return MakeError(v1::WRONG_SERVER,
                   StrCat("chunkserver ", responder, is_ours ? "" : " of another cluster",
                          " responds at that address"));
}

void HeartbeatMonitor::Probe(ServerId server) {
  const ServerState& state = *cluster_.servers.Find(server);
  auto answered = [this, server, registration = state.registration](
                      const absl::StatusOr<v1::PresenceResponse>& presence) {
    absl::MutexLock lock(&cluster_.mutex);
    const absl::Status result =
        presence.ok() ? CheckResponder(server, *presence) : presence.status();
    if (!cluster_.servers.OnProbeResult(server, registration, result, cluster_.Now())) return;
    const std::string& why = cluster_.servers.Find(server)->reachability.error;
    if (why.empty())
      cluster_.EmitServerEvent("server-reached", ClusterEvent::Level::kInfo, server,
                               "is reachable from the master again");
    else
      cluster_.EmitServerEvent(
          "server-unreachable", ClusterEvent::Level::kWarning, server,
          StrCat("is unreachable from the master, although its heartbeats arrive: ", why));
  };
  cluster_.Post([this, address = state.address, answered = std::move(answered)]() mutable {
    cluster_.client().Call(address, v1::PresenceRequest(), kProbeTimeout, std::move(answered));
  });
}

}  // namespace appendfs
