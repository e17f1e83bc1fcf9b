#pragma once

#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/flat_hash_map.h"
#include "common/clock.h"
#include "common/ids.h"
#include "master/chunks/cluster/server_table.h"

namespace appendfs {

// The evidence about links that do not work although both ends are running: between two
// chunkservers, or between a client's host and a chunkserver (docs/design/faults.md#links). It also
// decides which links the chunkservers probe.
//
// A pure state machine over the server table, which it only reads. Not thread-safe.
class LinkTable {
 public:
  // A host that cannot reach more servers than this is itself the problem, so its reports do not
  // affect the choice of primaries.
  static constexpr size_t kMaxServersAvoidedPerHost = 2;
  static constexpr size_t kMaxClientLinks = 1000;

  explicit LinkTable(const ServerTable& servers) : servers_(servers) {}

  // Called when a primary reports a replica as lagging. The cause may be at either end, or between
  // them, so the link is in doubt until a probe has tested it.
  void OnLagging(ServerId primary, ServerId replica, Duration now);
  void OnProbe(ServerId from, ServerId to, bool responded, Duration now);
  void OnClientReport(const std::string& host, ServerId server, bool responds, Duration now);
  // Drops the evidence about a server's links, because it has registered or was removed.
  void Forget(ServerId server);
  void Expire(Duration now);

  // Returns the servers that `from` should probe now.
  std::vector<ServerId> TakeProbes(ServerId from, Duration now);

  // Returns the state of every server that has something to note about its links.
  absl::btree_map<ServerId, ServerState::Links> Summarize(Duration now) const;

  // A link that probes have confirmed as broken. Either `host` or `from` is set.
  struct Broken {
    std::string host;
    ServerId from, to;
    auto operator<=>(const Broken&) const = default;
  };
  // Returns the broken links, sorted. One between two servers is listed once.
  std::vector<Broken> ListBroken(Duration now) const;

 private:
  struct PeerLink {
    int failed_probes = 0;  // in a row
    Duration next_probe{};
    Duration expiry{};
  };
  struct Prober {
    Duration next_routine_probe{};
    size_t turn = 0;
  };

  bool AreRunning(const std::pair<ServerId, ServerId>& link, Duration now) const;
  void AddRoutineProbes(ServerId from, size_t turn, std::vector<ServerId>& probes) const;

  const ServerTable& servers_;
  absl::btree_map<std::pair<ServerId, ServerId>, PeerLink> peer_links_;  // by sender and receiver
  // When each report of a client expires.
  absl::btree_map<std::pair<std::string, ServerId>, Duration> client_links_;
  // The servers that send no heartbeats but respond to probes, and when that knowledge expires.
  absl::btree_map<ServerId, Duration> silent_but_running_;
  absl::flat_hash_map<ServerId, Prober> probers_;
};

}  // namespace appendfs
