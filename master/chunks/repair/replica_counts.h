#pragma once

#include <optional>
#include <span>
#include <vector>

#include "master/chunks/cluster/chunk_table.h"
#include "master/chunks/cluster/server_table.h"

namespace appendfs {

// A snapshot of the replicas of a sealed or parked chunk: which are live, which will stay (are not
// on a draining server), and which are being created. Points into the chunk and server tables.
struct ReplicaCounts {
  struct Live {
    const SealedChunk::Replica* replica = nullptr;
    const ServerState* server = nullptr;
    bool running = false;  // a repair task is running on the replica

    bool good() const { return replica->health == ReplicaHealth::kGood; }
    bool damaged() const { return replica->health == ReplicaHealth::kDamaged; }
    bool overlong() const { return replica->health == ReplicaHealth::kOverlong; }
    bool stays() const { return !server->draining; }
  };
  // `busy` lists the servers that have a repair task running for the chunk.
  ReplicaCounts(const SealedChunk& chunk, const ServerTable& servers,
                std::span<const ServerId> busy, Duration now);

  std::vector<Live> live;
  std::vector<ServerId> sources;  // live servers that have the chunk's bytes
  std::vector<ServerId> taken;    // servers that have, may have, or are getting a replica
  std::vector<Domain> domains;    // failure domains of the replicas that stay or are being created
  std::vector<ServerId> holders;  // the servers of the replicas in `domains`
  size_t good = 0;                // live replicas that are good and stay
  size_t confirmed = 0;           // good replicas that their server's current report confirms
  size_t staying = 0;             // live replicas that stay, good or not, plus those being created
  size_t running = 0;
  size_t expected = 0;     // replicas on servers that are starting or in maintenance
  Duration expected_by{};  // earliest time by which one of the expected servers should be back
  bool absent = false;     // a server that is down may have another replica

  // Return `domains` and `holders` without the entry for `one`.
  std::vector<Domain> DomainsWithout(const Live& one) const;
  std::vector<ServerId> HoldersWithout(const Live& one) const;
  // Returns true if there are exactly enough replicas, all good, and no task is running.
  bool IsComplete() const { return good == kReplicationFactor && staying == good && running == 0; }
  // Returns true if no live server has the bytes, and no server that is down might have them.
  bool IsLost() const { return sources.empty() && !absent && running == 0; }
};

// The functions below compute single values for scans over all chunks, in a tenth of the time that
// ReplicaCounts takes.
//
// Returns the spread of the live replicas that stay, whatever their health.
Spread SpreadOfStaying(const SealedChunk& chunk, const ServerTable& servers);
// Returns the number of live replicas that are good and stay (ReplicaCounts::good).
size_t CountGood(const SealedChunk& chunk, const ServerTable& servers);
// Returns whether a live server has the chunk's bytes (ReplicaCounts::sources is not empty).
bool HasSource(const SealedChunk& chunk, const ServerTable& servers);

}  // namespace appendfs
