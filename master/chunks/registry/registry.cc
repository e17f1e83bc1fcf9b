#include "master/chunks/registry/registry.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "common/planted.h"
#include "common/str_cat.h"
#include "common/util/failure_domain.h"
#include "master/chunks/registry/superseded_error.h"
#include "master/tables/layout.h"
#include "master/tables/records.h"
#include "master/tables/restore_keys.h"
#include "proto/backup.pb.h"

namespace appendfs {
namespace {

constexpr Duration kDuplicateProbeTimeout = std::chrono::seconds(1);
// How long a registration attempt is remembered. This is longer than a server's retry interval,
// even if systemd restarts the server between attempts.
constexpr Duration kRememberedFor = std::chrono::seconds(30);
constexpr size_t kMaxServers = 100;

// Returns whether the tables were restored from a backup, and the server may have joined after that
// backup was taken.
bool MayHaveJoinedSince(const KeyValueReader& tables, uint64_t server_id) {
  const auto restored = GetRecord<v1::RestoreRecord>(tables, Table::kMeta, kRestoredKey);
  return restored.ok() && *restored && server_id >= (*restored)->joined_from() &&
         server_id < (*restored)->joined_below();
}

}  // namespace

bool ForeignServers::Record(const std::string& address, const std::string& cluster_uuid,
                            Duration now) {
  std::erase_if(attempts_,
                [&](const auto& attempt) { return now - attempt.second.last > kRememberedFor; });
  const auto known = attempts_.find(address);
  const bool is_new = known == attempts_.end() || known->second.cluster_uuid != cluster_uuid;
  if (known == attempts_.end() && attempts_.size() >= kMaxServers) return false;
  attempts_[address] = {cluster_uuid, now};
  return is_new;
}

std::string ForeignServers::Describe(Duration now) const {
  std::map<std::string, std::string> addresses;  // the servers' addresses, by cluster UUID
  for (const auto& [address, attempt] : attempts_) {
    if (now - attempt.last > kRememberedFor) continue;
    std::string& list = addresses[attempt.cluster_uuid];
    list += StrCat(list.empty() ? "" : ", ", address);
  }
  std::string text;
  for (const auto& [cluster, list] : addresses)
    text += StrCat(text.empty() ? "" : " and ", "cluster ", cluster, " (", list, ")");
  return text;
}

absl::Status Registry::Load(const KeyValueReader& tables) {
  APPENDFS_ASSIGN_OR_RETURN(servers_end_, GetNumber(tables, layout::kNextServerKey));
  return absl::OkStatus();
}

// --- admission -----------------------------------------------------------------------------

absl::Status Registry::Admit(const v1::RegisterRequest& request) const {
  if (request.address().empty()) return MakeError(v1::INVALID, "registration without an address");
  if (!request.domain().empty()) APPENDFS_RETURN_IF_ERROR(ParseDomain(request.domain()).status());
  if (!request.cluster_uuid().empty() && request.cluster_uuid() != cluster_.uuid())
    return MakeError(
        v1::WRONG_CLUSTER,
        StrCat("chunkserver ", request.address(), ": its data directory belongs to cluster ",
               request.cluster_uuid(), ", this master serves cluster ", cluster_.uuid(),
               "; start it with the right --master, or with another --data-dir"));
  if (request.generation() > cluster_.options().generation)
    return SupersededError(request.address(), request.generation(), cluster_.options().generation);
  if (request.server_id() != 0 && request.server_id() < servers_end_ &&
      !IsMember(request.server_id()))
    return MakeError(v1::WRONG_SERVER,
                     StrCat("chunkserver ", request.address(), ": server ", request.server_id(),
                            " was permanently removed from the cluster; to add this machine again, "
                            "start it with an empty --data-dir"));
  return absl::OkStatus();
}

bool Registry::IsMember(uint64_t server_id) const {
  const ServerState* server = cluster_.servers.Find(ServerId(server_id));
  return (server && server->known) || MayHaveJoinedSince(*cluster_.Snapshot(), server_id);
}

absl::Status Registry::CheckHistory(const v1::RegisterRequest& request) {
  APPENDFS_RETURN_IF_ERROR(rollback_.CheckServer(request.address(), request.position()));
  // A server's position may be behind or lost. Its numbers still reveal some rollbacks.
  if (request.highest_handle() >= handle_allocator_.end() && request.highest_handle() != 0)
    return MakeError(
        v1::INVALID,
        StrCat("chunkserver ", request.address(), ": it has held chunk ", request.highest_handle(),
               ", but this master has allocated none above ", handle_allocator_.end() - 1,
               ": the master's data directory is older than the cluster; start it with the "
               "newest one, or see appendfs-master --restore"));
  if (request.server_id() == 0 || IsMember(request.server_id())) return absl::OkStatus();
  return MakeError(v1::INVALID,
                   StrCat("chunkserver ", request.address(),
                          ": this master has never assigned server id ", request.server_id(),
                          ": the master's data directory is older than the cluster; start it "
                          "with the newest one, or see appendfs-master --restore"));
}

void Registry::RecordForeignServer(const v1::RegisterRequest& request) {
  if (!foreign_servers_.Record(request.address(), request.cluster_uuid(), cluster_.Now())) return;
  cluster_.events().Emit({"server-refused", ClusterEvent::Level::kWarning,
                          StrCat("chunkserver ", request.address(), " belongs to cluster ",
                                 request.cluster_uuid(), " and was refused"),
                          ServerId(), ChunkHandle()});
}

void Registry::ProbeDuplicate(const v1::RegisterRequest& request, ChunkManager::RegisterDone done) {
  const std::string& address = cluster_.servers.Find(ServerId(request.server_id()))->address;
  auto answered = [this, request,
                   done = std::move(done)](absl::StatusOr<v1::PresenceResponse> presence) mutable {
    absl::MutexLock lock(&cluster_.mutex);
    const bool is_another = presence.ok() && presence->cluster_uuid() == cluster_.uuid() &&
                            presence->server_id() == request.server_id() &&
                            presence->start_id() != request.start_id();
    const absl::Status refused = is_another ? RefuseDuplicate(request) : Admit(request);
    if (refused.ok()) return Enroll(request, std::move(done));
    cluster_.Answer(std::move(done), refused);
  };
  cluster_.Post([this, address, answered = std::move(answered)]() mutable {
    // Do not reuse a connection to an earlier process at that address.
    cluster_.client().Reconnect(address);
    cluster_.client().Call(address, v1::PresenceRequest(), kDuplicateProbeTimeout,
                           std::move(answered));
  });
}

absl::Status Registry::RefuseDuplicate(const v1::RegisterRequest& request) {
  const ServerId id(request.server_id());
  const ServerTable::Verdict verdict = cluster_.servers.OnDuplicate(request, cluster_.Now());
  const ServerState& running = *cluster_.servers.Find(id);
  if (verdict == ServerTable::Verdict::kWait)
    return MakeError(v1::NOT_READY,
                     StrCat(Describe(running), " is still running: waiting for it to exit"));
  LOG(ERROR) << "registration refused: server=" << id << " address=" << request.address()
             << ": another process has this server id, at " << running.address;
  if (verdict == ServerTable::Verdict::kRefuse)
    cluster_.EmitServerEvent(
        "server-cloned", ClusterEvent::Level::kError, id,
        StrCat("is running, and another process at ", request.address(),
               " claims the same server id: its data directory is a copy. It was "
               "refused; start it with an empty --data-dir"));
  return MakeError(v1::WRONG_SERVER,
                   StrCat("chunkserver ", request.address(), ": ", Describe(running),
                          " is running with the same data directory, so this one is a copy: start "
                          "this machine with an empty --data-dir, or stop that server first if it "
                          "has moved here"));
}

// --- registration ---------------------------------------------------------------------------

void Registry::Register(const v1::RegisterRequest& request, ChunkManager::RegisterDone done) {
  if (const absl::Status refused = Admit(request); !refused.ok()) {
    LOG(ERROR) << "registration refused: " << refused.message();
    if (HasReason(refused, v1::WRONG_CLUSTER)) RecordForeignServer(request);
    if (HasReason(refused, v1::STALE_COMMAND)) cluster_.OnSuperseded(refused);
    return cluster_.Answer(std::move(done), refused);
  }
  if (cluster_.servers.MayBeDuplicate(request)) return ProbeDuplicate(request, std::move(done));
  Enroll(request, std::move(done));
}

void Registry::Enroll(const v1::RegisterRequest& request, ChunkManager::RegisterDone done) {
  // This comes after the check for a duplicate: the clone of a running server must not halt the
  // cluster.
  if (const absl::Status refused = CheckHistory(request); !refused.ok()) {
    LOG_IF(ERROR, HasReason(refused, v1::INVALID)) << "registration refused: " << refused.message();
    return cluster_.Answer(std::move(done), refused);
  }
  if (monitors_.lost_writes.HasLostWrites(request))
    return monitors_.lost_writes.LogLostWrites(
        request,
        [this, request, done = std::move(done)](const absl::Status& logged) CLUSTER_LOCKED mutable {
          if (!logged.ok()) return cluster_.Answer(std::move(done), logged);
          Register(request, std::move(done));
        });
  const ServerId id(request.server_id());
  if (!id) {
    const auto [new_server, is_first] =
        new_servers_.try_emplace({request.start_id(), request.address()});
    if (!is_first && new_server->second)
      return cluster_.Answer(std::move(done), CompleteRegistration(new_server->second, request));
    if (!is_first)
      return cluster_.Answer(std::move(done),
                             MakeError(v1::NOT_READY, "this server is being added: retry"));
  }
  const ServerState* known = cluster_.servers.Find(id);
  if (known && known->address == request.address() && known->domain == request.domain())
    return cluster_.Answer(std::move(done), CompleteRegistration(id, request));
  v1::MetaOp op;
  op.mutable_add_server()->set_server_id(request.server_id());
  op.mutable_add_server()->set_address(request.address());
  op.mutable_add_server()->set_domain(request.domain());
  op.mutable_add_server()->set_start_id(request.start_id());
  op.mutable_add_server()->set_joined_since_backup(
      !known && MayHaveJoinedSince(*cluster_.Snapshot(), request.server_id()));
  cluster_.Propose(
      std::move(op), [this, request, done = std::move(done)](
                         const absl::StatusOr<v1::MetaResult>& result) CLUSTER_LOCKED mutable {
        if (!result.ok()) {
          new_servers_.erase({request.start_id(), request.address()});
          return cluster_.Answer(std::move(done), result.status());
        }
        if (const auto new_server = new_servers_.find({request.start_id(), request.address()});
            new_server != new_servers_.end())
          new_server->second = ServerId(result->id());
        servers_end_ = std::max(servers_end_, result->id() + 1);
        cluster_.Answer(std::move(done), CompleteRegistration(ServerId(result->id()), request));
      });
}

v1::RegisterResponse Registry::CompleteRegistration(ServerId id,
                                                    const v1::RegisterRequest& request) {
  const Duration now = cluster_.Now();
  const ServerState* before = cluster_.servers.Find(id);
  const bool is_new = !before, was_lost = before && before->declared_dead;
  const ServerTable::Registration registration = cluster_.servers.Register(id, request, now);
  LOG(INFO) << "registered: server=" << id << " address=" << request.address()
            << " domain=" << request.domain() << " registration=" << registration.number
            << (registration.restarted ? " (restarted)" : "");
  if (is_new)
    cluster_.EmitServerEvent("server-joined", ClusterEvent::Level::kInfo, id, "is new");
  else if (was_lost)
    cluster_.EmitServerEvent("server-back", ClusterEvent::Level::kInfo, id, "is back");
  else if (registration.restarted)
    cluster_.EmitServerEvent("server-restarted", ClusterEvent::Level::kInfo, id, "has restarted");
  cluster_.Reconnect(id, request.address(), registration.restarted);
  monitors_.links.OnRegistered(id);
  Unconfirm(id, registration);
  recovery_driver_.OnServerUp(id, registration.restarted);
  repair_.RecheckAll(now);
  quarantine_.ForgetServer(id);  // the server's chunk report will show what it still has
  rollback_.Update(now);

  v1::RegisterResponse response;
  response.set_cluster_uuid(cluster_.uuid());
  response.set_server_id(id.value());
  response.set_incarnation(cluster_.incarnation());
  response.set_registration(registration.number);
  response.set_generation(cluster_.options().generation);
  cluster_.AddPosition(response);
  monitors_.lost_writes.AddSkips(request, response);
  monitors_.clocks.OnRegistered(id, response);
  response.set_heartbeat_interval_ms(static_cast<uint32_t>(
      std::chrono::duration_cast<std::chrono::milliseconds>(cluster_.options().heartbeat_interval)
          .count()));
  return response;
}

void Registry::Unconfirm(ServerId id, const ServerTable::Registration& registration) {
  if (registration.marks_reused)
    cluster_.chunks.ForEachSealed([slot = cluster_.servers.SlotOf(id)](
                                      ChunkHandle, SealedChunk& chunk) { chunk.Unconfirm(slot); });
  std::vector<ChunkHandle> leaderless;
  cluster_.chunks.ForEachOpenOn(id, [&](OpenChunk& chunk) {
    for (OpenChunk::Member& member : chunk.members)
      if (member.server == id) member.confirmed = false;
    if (registration.restarted && chunk.primary() == id && !PLANTED(kResumePrimary))
      leaderless.push_back(chunk.handle());
  });
  for (ChunkHandle handle : leaderless)
    recovery_driver_.Recover(*cluster_.chunks.FindOpen(handle), "its primary has restarted",
                             ChunkUse::kNone);
}

}  // namespace appendfs
