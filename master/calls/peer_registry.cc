#include "master/calls/peer_registry.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "common/str_cat.h"
#include "common/util/units.h"
#include "master/sessions/client_list.h"

namespace appendfs {
namespace {

// Every live client has called a new leader within this time, because clients call every few
// seconds. The session of a dead client can last for minutes.
constexpr Duration kReconnectWindow = std::chrono::seconds(20);

std::string DescribeIdleClient(Duration idle_time, Duration session_timeout) {
  const auto text = [](Duration time) {
    return DurationToString(static_cast<uint64_t>(time / std::chrono::seconds(1)) * 1000);
  };
  return StrCat("no contact for ", text(idle_time), ": if it has exited, its session expires in ",
                text(std::max(session_timeout - idle_time, Duration::zero())));
}

}  // namespace

void PeerRegistry::Record(ClientId client, const Caller& caller, uint64_t state_number) {
  absl::MutexLock lock(&mutex_);
  Seen& seen = clients_[client];
  seen.caller = caller;
  seen.state_number = state_number;
}

void PeerRegistry::Record(ServerId server, const Caller& caller, uint64_t state_number,
                          uint64_t grant_key) {
  absl::MutexLock lock(&mutex_);
  servers_[server] = {caller, state_number, grant_key};
}

void PeerRegistry::Remove(ClientId client) {
  absl::MutexLock lock(&mutex_);
  clients_.erase(client);
}

std::vector<ConnectedPeer> PeerRegistry::List() const {
  std::vector<ConnectedPeer> all;
  AddMasters(all);
  AddServers(all);
  AddClients(all);
  return all;
}

std::vector<uint64_t> PeerRegistry::ListSilent() const {
  std::vector<uint64_t> identities;
  for (const ClientId spool : context_.sessions.ListUndelivered(SIZE_MAX))
    if (context_.sessions.IsSilentSpool(spool))
      identities.push_back(context_.sessions.IdentityOf(spool));
  return identities;
}

// Adds the other masters. This master is left out, because IdentityBinder takes its identity from
// the local credentials.
void PeerRegistry::AddMasters(std::vector<ConnectedPeer>& all) const {
  const v1::ListMastersResponse list = context_.masters.List();
  for (const v1::MasterState& master : list.masters())
    if (master.member().member_id() != list.self() && master.reachable())
      all.push_back({.role = v1::ROLE_MASTER,
                     .description = master.member().address(),
                     .identity = master.identity()});
}

void PeerRegistry::AddServers(std::vector<ConnectedPeer>& all) const {
  const v1::ListServersResponse servers = context_.chunks.ListServers();
  absl::MutexLock lock(&mutex_);
  for (const v1::ServerInfo& server : servers.servers()) {
    if (!server.alive()) continue;
    ConnectedPeer& peer = all.emplace_back();
    peer.role = v1::ROLE_SERVER;
    peer.description = server.address();
    peer.server_id = server.server_id();
    if (const auto seen = servers_.find(ServerId(server.server_id())); seen != servers_.end()) {
      peer.identity = seen->second.caller.identity;
      peer.key = seen->second.caller.key;
      peer.state_number = seen->second.state_number;
      peer.grant_key = seen->second.grant_key;
    }
  }
}

std::optional<std::string> PeerRegistry::DescriptionOf(ClientId client) const {
  if (!context_.sessions.IsLive(client)) return std::nullopt;
  {
    absl::MutexLock lock(&mutex_);
    if (const auto seen = clients_.find(client); seen != clients_.end() && seen->second.description)
      return seen->second.description;
  }
  const auto found =
      FindClients(*context_.log.Snapshot(), context_.sessions, context_.open_inodes, {client});
  // A metadata read error also fails the log, which stops this master, so it is not reported here.
  if (!found.ok() || found->empty()) return std::nullopt;
  absl::MutexLock lock(&mutex_);
  if (const auto seen = clients_.find(client); seen != clients_.end())
    seen->second.description = found->front().description;
  return found->front().description;
}

void PeerRegistry::AddClients(std::vector<ConnectedPeer>& all) const {
  const bool all_have_called = context_.clock.Monotonic() - leader_since_ > kReconnectWindow;
  for (const ClientId client : context_.sessions.clients()) {
    std::optional<std::string> description = DescriptionOf(client);
    if (!description) continue;
    const Duration idle_time = context_.sessions.IdleTime(client);
    absl::MutexLock lock(&mutex_);
    const auto seen = clients_.find(client);
    if (seen == clients_.end() && all_have_called) continue;
    ConnectedPeer& peer = all.emplace_back();
    peer.role = v1::ROLE_MOUNT;
    peer.description = *std::move(description);
    if (seen == clients_.end()) continue;
    peer.identity = seen->second.caller.identity;
    peer.key = seen->second.caller.key;
    peer.state_number = seen->second.state_number;
    if (peer.identity == 0 && idle_time > kReconnectWindow)
      peer.join_blocker = DescribeIdleClient(idle_time, context_.sessions.timeout());
  }
}

}  // namespace appendfs
