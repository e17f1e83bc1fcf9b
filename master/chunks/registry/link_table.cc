#include "master/chunks/registry/link_table.h"

#include <algorithm>

#include "common/planted.h"

namespace appendfs {
namespace {

// Each server probes one of its next few neighbours in this interval. In a cluster of up to five
// servers that covers every link; in a larger one, the others are tested when they are used.
constexpr Duration kRoutineProbeInterval = std::chrono::seconds(1);
constexpr size_t kProbedNeighbours = 4;
// The interval between probes of a doubtful link. A server runs one probe per peer at a time.
constexpr Duration kDoubtfulProbeInterval = std::chrono::milliseconds(500);
constexpr int kFailedProbesToConfirm = 2;
// Evidence about a link between servers expires unless a probe renews it.
constexpr Duration kPeerEvidenceTtl = std::chrono::seconds(4);
// A client repeats its report about once a second. The report outlasts a short command, so that the
// next one on that host need not wait again.
constexpr Duration kClientReportTtl = std::chrono::seconds(10);

}  // namespace

void LinkTable::OnLagging(ServerId primary, ServerId replica, Duration now) {
  if (primary == replica || !servers_.IsAlive(replica)) return;
  peer_links_[{primary, replica}].expiry = now + kPeerEvidenceTtl;
}

void LinkTable::OnProbe(ServerId from, ServerId to, bool responded, Duration now) {
  const ServerState* server = servers_.Find(to);
  if (!server || !server->known) return;
  if (!server->alive) {
    if (responded)
      silent_but_running_[to] = now + kPeerEvidenceTtl;
    else
      silent_but_running_.erase(to);
  } else if (responded) {
    peer_links_.erase({from, to});
  } else if (servers_.HasSteadyHeartbeats(from, now) && servers_.HasSteadyHeartbeats(to, now)) {
    PeerLink& link = peer_links_[{from, to}];
    // A server that has just crashed fails its probes too, but sends no heartbeat between them.
    if (link.failed_probes == 0 || server->last_contact > link.expiry - kPeerEvidenceTtl)
      link.failed_probes = std::min(link.failed_probes + 1, kFailedProbesToConfirm);
    link.expiry = now + kPeerEvidenceTtl;
  }
}

void LinkTable::OnClientReport(const std::string& host, ServerId server, bool responds,
                               Duration now) {
  if (responds)
    client_links_.erase({host, server});
  else if (servers_.HasSteadyHeartbeats(server, now) &&
           (client_links_.size() < kMaxClientLinks || client_links_.contains({host, server})))
    client_links_[{host, server}] = now + kClientReportTtl;
}

void LinkTable::Forget(ServerId server) {
  absl::erase_if(peer_links_, [server](const auto& link) {
    return link.first.first == server || link.first.second == server;
  });
  absl::erase_if(client_links_, [server](const auto& link) { return link.first.second == server; });
  silent_but_running_.erase(server);
  probers_.erase(server);
}

void LinkTable::Expire(Duration now) {
  absl::erase_if(peer_links_, [now](const auto& link) { return link.second.expiry <= now; });
  absl::erase_if(client_links_, [now](const auto& link) { return link.second <= now; });
  absl::erase_if(silent_but_running_, [now](const auto& server) { return server.second <= now; });
}

std::vector<ServerId> LinkTable::TakeProbes(ServerId from, Duration now) {
  std::vector<ServerId> probes;
  for (auto link = peer_links_.lower_bound({from, ServerId()});
       link != peer_links_.end() && link->first.first == from; ++link) {
    if (now < link->second.next_probe) continue;
    link->second.next_probe = now + kDoubtfulProbeInterval;
    probes.push_back(link->first.second);
  }
  if (Prober& prober = probers_[from]; now >= prober.next_routine_probe) {
    prober.next_routine_probe = now + kRoutineProbeInterval;
    AddRoutineProbes(from, prober.turn++, probes);
  }
  return probes;
}

// Goes through the servers that follow `from`, in a circle. Those that are down before the first
// live one are probed every time, so that each server that is down has one prober.
void LinkTable::AddRoutineProbes(ServerId from, size_t turn, std::vector<ServerId>& probes) const {
  std::vector<ServerId> neighbours;
  const size_t first = servers_.Find(from)->slot, slots = servers_.slot_count();
  for (size_t i = 1; i < slots && neighbours.size() < kProbedNeighbours; ++i) {
    const ServerState& server = servers_.AtSlot(static_cast<ServerSlot>((first + i) % slots));
    if (server.alive)
      neighbours.push_back(server.id);
    else if (server.known && server.declared_dead && neighbours.empty())
      probes.push_back(server.id);
  }
  if (!neighbours.empty()) probes.push_back(neighbours[turn % neighbours.size()]);
}

bool LinkTable::AreRunning(const std::pair<ServerId, ServerId>& link, Duration now) const {
  return servers_.HasRecentHeartbeat(link.first, now) &&
         servers_.HasRecentHeartbeat(link.second, now);
}

absl::btree_map<ServerId, ServerState::Links> LinkTable::Summarize(Duration now) const {
  absl::btree_map<ServerId, ServerState::Links> all;
  for (const auto& [link, evidence] : peer_links_) {
    if (!AreRunning(link, now) || PLANTED(kTrustLagReports)) continue;
    if (all[link.first].IsCutFrom(link.second)) continue;
    all[link.first].cut_from.push_back(link.second);
    all[link.second].cut_from.push_back(link.first);
  }
  for (auto link = client_links_.begin(); link != client_links_.end();) {
    const auto end = std::find_if(link, client_links_.end(), [&](const auto& other) {
      return other.first.first != link->first.first;
    });
    const bool is_credible =
        static_cast<size_t>(std::distance(link, end)) <= kMaxServersAvoidedPerHost;
    for (; link != end; ++link)
      if (is_credible && !PLANTED(kIgnoreClientLinks))
        all[link->first.second].clients_cut_off = true;
  }
  for (const auto& [id, expiry] : silent_but_running_) {
    // A new server may have taken over the address.
    const ServerState& server = *servers_.Find(id);
    auto known = servers_.all();
    if (std::none_of(known.begin(), known.end(), [&](const ServerState& other) {
          return other.alive && other.address == server.address;
        }))
      all[id].responds_to_peers = true;
  }
  return all;
}

std::vector<LinkTable::Broken> LinkTable::ListBroken(Duration now) const {
  std::vector<Broken> broken;
  for (const auto& [link, evidence] : peer_links_)
    if (evidence.failed_probes >= kFailedProbesToConfirm && AreRunning(link, now))
      broken.push_back({"", std::min(link.first, link.second), std::max(link.first, link.second)});
  for (const auto& [link, expiry] : client_links_)
    if (servers_.HasRecentHeartbeat(link.second, now))
      broken.push_back({link.first, ServerId(), link.second});
  std::ranges::sort(broken);
  broken.erase(std::unique(broken.begin(), broken.end()), broken.end());
  return broken;
}

}  // namespace appendfs
